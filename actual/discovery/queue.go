package discovery

import (
	"context"
	"fmt"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// queueResponses describes the cluster's only queue, that of the node termination handler. It is read by name, because SQS cannot
// filter by tag.
type queueResponses struct {
	url        string // empty if there is none
	attributes map[string]string
	tags       map[string]string
}

func observeQueues(ctx context.Context, o *discovery) error {
	name := topology.TerminationQueueName(o.scope.Cluster)
	out, err := o.clients.SQS.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: &name})
	if awscall.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("find queue %s: %w", name, err)
	}

	o.queues.url = aws.ToString(out.QueueUrl)
	return nil
}

// observeQueueAttributes reads the queue's attributes and tags. It is not an error if the queue was deleted since its URL was
// read.
func observeQueueAttributes(ctx context.Context, o *discovery) error {
	if o.queues.url == "" {
		return nil
	}

	err := awsapi.RunConcurrently(
		func() error { return o.queues.readAttributes(ctx, o.clients.SQS) },
		func() error { return o.queues.readTags(ctx, o.clients.SQS) },
	)
	if awscall.IsNotFound(err) {
		return nil
	}
	return err
}

func (q *queueResponses) readAttributes(ctx context.Context, api *sqs.Client) error {
	out, err := api.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{
		QueueUrl: &q.url,
		AttributeNames: []sqstypes.QueueAttributeName{
			sqstypes.QueueAttributeNameQueueArn,
			sqstypes.QueueAttributeNameMessageRetentionPeriod,
			sqstypes.QueueAttributeNamePolicy,
		},
	})
	if err != nil {
		return fmt.Errorf("read the attributes of queue %s: %w", q.url, err)
	}

	q.attributes = out.Attributes
	return nil
}

func (q *queueResponses) readTags(ctx context.Context, api *sqs.Client) error {
	out, err := api.ListQueueTags(ctx, &sqs.ListQueueTagsInput{QueueUrl: &q.url})
	if err != nil {
		return fmt.Errorf("read the tags of queue %s: %w", q.url, err)
	}

	q.tags = out.Tags
	return nil
}

// queueARN returns the ARN of the cluster's queue, or "" if there is none.
func (o *discovery) queueARN() string {
	return o.queues.attributes[string(sqstypes.QueueAttributeNameQueueArn)]
}

// convertQueues adds the queue to the observed resources, or reports it as unmanaged if it lacks the cluster's tags.
func convertQueues(o *discovery) {
	arn := o.queueARN()
	if arn == "" {
		return
	}

	name := topology.TerminationQueueName(o.scope.Cluster)
	tags := sqsTags(o.queues.tags)
	if !o.hasOwnershipTags(tags) {
		o.addLeftover(candidate{kind: topology.KindQueue, id: arn, tags: tags}, reasonUntagged)
		return
	}

	retention, err := strconv.Atoi(o.queues.attributes[string(sqstypes.QueueAttributeNameMessageRetentionPeriod)])
	if err != nil {
		o.addParseError("the retention of queue "+name, err)
		return
	}

	policy, err := queuePolicy(o.queues.attributes[string(sqstypes.QueueAttributeNamePolicy)], name, topology.AccountOf(arn))
	if err != nil {
		o.addParseError("the policy of queue "+name, err)
		return
	}

	o.addResource(arn, topology.Queue{
		Name:      name,
		Retention: retention,
		Policy:    policy,
		Tags:      tags,
		Ownership: topology.Owned,
	})
}

// queuePolicy returns a queue's policy in canonical form without the account ID, or "" if the queue has no policy.
func queuePolicy(policy, queue, account string) (string, error) {
	if policy == "" {
		return "", nil
	}
	return topology.CanonicalPolicy(topology.PolicyWithoutAccount(policy, queue, account))
}
