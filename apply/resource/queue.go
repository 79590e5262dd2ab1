package resource

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

var queueNotVisible = NotVisibleYet("the new queue")

// queues returns the handler for SQS queues. A queue's ID is its ARN, which event rules use as their target. SQS calls take the
// queue's URL, which is resolved from its name.
func (e env) queues() kindHandler {
	q := queues{e}
	return newKindHandler(handler[topology.Queue]{
		create:     q.ensureQueue,
		updateTags: q.updateTags,
		updaters: []fieldUpdater[topology.Queue]{
			{
				fields: []string{"retention", "policy"},
				update: q.updateAttributes,
			},
		},
		remove:   q.remove,
		notReady: queueNotVisible,
		inUse:    usedBy("another resource"),
	})
}

type queues struct{ env }

// ensureQueue creates the queue if it does not exist, sets its attributes, and returns its ARN. The policy is set in a second
// call, because it depends on the ARN. If that call fails, the ARN is returned with the error.
//
// Ownership is checked first, because CreateQueue also succeeds for an unrelated queue with the same name and attributes.
func (q queues) ensureQueue(ctx context.Context, t task[topology.Queue]) (string, error) {
	url, err := q.findOwnedURL(ctx, t.want)
	if err != nil {
		return "", err
	}
	if url == "" {
		url, err = q.createQueue(ctx, t.want)
		if err != nil {
			return "", err
		}
	}

	out, err := q.clients.SQS.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{
		QueueUrl:       &url,
		AttributeNames: []sqstypes.QueueAttributeName{sqstypes.QueueAttributeNameQueueArn},
	})
	if err != nil {
		return "", fmt.Errorf("read the queue's ARN: %w", err)
	}

	arn := out.Attributes[string(sqstypes.QueueAttributeNameQueueArn)]
	err = q.setAttributes(ctx, t.want, url, arn)
	return arn, err
}

// findOwnedURL returns the URL of the queue, or "" if it does not exist. It fails if the cluster does not own the queue.
func (q queues) findOwnedURL(ctx context.Context, want topology.Queue) (url string, err error) {
	url, err = q.getURL(ctx, want.Name)
	if awscall.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("check whether the name is taken: %w", err)
	}

	tags, err := q.clients.SQS.ListQueueTags(ctx, &sqs.ListQueueTagsInput{QueueUrl: &url})
	if err != nil {
		return "", fmt.Errorf("check who owns the existing queue: %w", err)
	}
	if tags.Tags[topology.OwnershipTag(q.cluster)] != string(topology.Owned) {
		return "", foreignNameError(want.Ref(), errors.New("SQS has a queue of that name"))
	}
	return url, nil
}

func (q queues) createQueue(ctx context.Context, want topology.Queue) (url string, err error) {
	out, err := q.clients.SQS.CreateQueue(ctx, &sqs.CreateQueueInput{
		QueueName:  &want.Name,
		Attributes: map[string]string{retentionAttribute: strconv.Itoa(want.Retention)},
		Tags:       want.Tags,
	})
	if awscall.IsAlreadyExists(err) {
		return "", condition.Wait(NotVisibleYet("the queue"))
	}
	if err != nil {
		return "", RequeueIfBusy(err, BusyWith("the deletion of a queue of the same name"))
	}
	return aws.ToString(out.QueueUrl), nil
}

// The names of the queue attributes that Quorate sets.
const (
	retentionAttribute = string(sqstypes.QueueAttributeNameMessageRetentionPeriod)
	policyAttribute    = string(sqstypes.QueueAttributeNamePolicy)
)

func (q queues) getURL(ctx context.Context, name string) (string, error) {
	out, err := q.clients.SQS.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: &name})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.QueueUrl), nil
}

func (q queues) updateAttributes(ctx context.Context, t task[topology.Queue]) error {
	url, err := q.getURL(ctx, t.want.Name)
	if err != nil {
		return fmt.Errorf("find the queue to update: %w", err)
	}
	return q.setAttributes(ctx, t.want, url, t.id)
}

func (q queues) setAttributes(ctx context.Context, want topology.Queue, url, arn string) error {
	_, err := q.clients.SQS.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{
		QueueUrl: &url,
		Attributes: map[string]string{
			retentionAttribute: strconv.Itoa(want.Retention),
			policyAttribute:    want.PolicyForAccount(topology.AccountOf(arn)),
		},
	})
	return err
}

func (q queues) updateTags(ctx context.Context, arn string, tags tagChange) error {
	url, err := q.getURL(ctx, lastARNField(arn))
	if err != nil {
		return fmt.Errorf("find the queue to tag: %w", err)
	}

	_, err = q.clients.SQS.TagQueue(ctx, &sqs.TagQueueInput{QueueUrl: &url, Tags: tags.set})
	return err
}

func (q queues) remove(ctx context.Context, t task[topology.Queue]) error {
	url, err := q.getURL(ctx, t.have.Name)
	if err != nil {
		return fmt.Errorf("find the queue to delete: %w", err)
	}

	_, err = q.clients.SQS.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: &url})
	return err
}
