package resource

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

var queueNew = NotShown("the new queue")

// Queues are bound to their ARNs, which is what rules send to. SQS's own calls take
// URLs, which follow from the name.
func (e env) queues() row {
	q := queues{e}
	return handled(handler[topology.Queue]{
		make: q.make, tag: q.tag,
		fields: []field[topology.Queue]{{"retention policy", func(ctx context.Context, t task[topology.Queue]) error {
			url, err := q.url(ctx, t.want.Name)
			if err != nil {
				return err
			}
			return q.set(ctx, t.want, url, t.id)
		}, later}},
		remove: func(ctx context.Context, t task[topology.Queue]) error {
			url, err := q.url(ctx, t.have.Name)
			if err == nil {
				_, err = q.clients.SQS.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: &url})
			}
			return err
		},
		late: queueNew, inUse: usedBy("something"),
	})
}

type queues struct{ env }

// make makes the queue and then writes its policy, which needs the queue's ARN. It
// checks first, because SQS answers a creating call with a stranger's queue, too, if
// that has the same attributes. A queue of ours gets what it lacks.
func (q queues) make(ctx context.Context, t task[topology.Queue]) (string, error) {
	url, err := q.find(ctx, t.want)
	if err == nil && url == "" {
		url, err = q.create(ctx, t.want)
	}
	if err != nil {
		return "", err
	}
	out, err := q.clients.SQS.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{
		QueueUrl: &url, AttributeNames: []sqstypes.QueueAttributeName{sqstypes.QueueAttributeNameQueueArn},
	})
	if err != nil {
		return "", err
	}
	arn := out.Attributes[string(sqstypes.QueueAttributeNameQueueArn)]
	return arn, q.set(ctx, t.want, url, arn)
}

// find is the URL of our queue of that name; empty if there is none.
func (q queues) find(ctx context.Context, want topology.Queue) (url string, err error) {
	url, err = q.url(ctx, want.Name)
	if awsapi.NotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	tags, err := q.clients.SQS.ListQueueTags(ctx, &sqs.ListQueueTagsInput{QueueUrl: &url})
	if err != nil {
		return "", err
	}
	if tags.Tags[topology.OwnershipTag(q.cluster)] != string(topology.Owned) {
		return "", foreignNameError(want.Ref(), errors.New("SQS has a queue of that name"))
	}
	return url, nil
}

func (q queues) create(ctx context.Context, want topology.Queue) (url string, err error) {
	out, err := q.clients.SQS.CreateQueue(ctx, &sqs.CreateQueueInput{
		QueueName:  &want.Name,
		Attributes: map[string]string{retentionOf: strconv.Itoa(want.Retention)}, Tags: want.Tags,
	})
	switch {
	case err != nil && awsapi.AlreadyExists(err):
		return "", condition.Wait(NotShown("the queue"))
	case err != nil:
		return "", WaitIfBusy(err, BusyWith("the deletion of a queue of the same name"))
	}
	return aws.ToString(out.QueueUrl), nil
}

// SQS's names of the attributes that are written.
const (
	retentionOf = string(sqstypes.QueueAttributeNameMessageRetentionPeriod)
	policyOf    = string(sqstypes.QueueAttributeNamePolicy)
)

func (q queues) url(ctx context.Context, name string) (string, error) {
	return idFrom(ctx, q.clients.SQS.GetQueueUrl, &sqs.GetQueueUrlInput{QueueName: &name}, func(out *sqs.GetQueueUrlOutput) *string { return out.QueueUrl })
}

func (q queues) set(ctx context.Context, want topology.Queue, url, arn string) error {
	_, err := q.clients.SQS.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{QueueUrl: &url, Attributes: map[string]string{
		retentionOf: strconv.Itoa(want.Retention), policyOf: want.PolicyIn(topology.AccountOf(arn)),
	}})
	return err
}

func (q queues) tag(ctx context.Context, arn string, tags tagChange) error {
	url, err := q.url(ctx, arn[strings.LastIndex(arn, ":")+1:])
	if err == nil {
		_, err = q.clients.SQS.TagQueue(ctx, &sqs.TagQueueInput{QueueUrl: &url, Tags: tags.set})
	}
	return err
}
