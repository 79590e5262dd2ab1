package actual

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	ebtypes "github.com/aws/aws-sdk-go-v2/service/eventbridge/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

type eventRuleResponses struct {
	found []ebtypes.Rule
	tags  []topology.Tags // tags[i] belongs to found[i]
	// targetingQueue has the names of the rules that send events to the cluster's queue.
	targetingQueue []string
}

// observeEventRules finds rules by kops's name prefix, because EventBridge cannot filter by tag. It skips the call if the cluster
// has no SQS queue for the node termination handler, because the rules are created after the queue and deleted before it.
func observeEventRules(ctx context.Context, o *discovery) error {
	if o.queues.url == "" {
		return nil
	}

	in := &eventbridge.ListRulesInput{NamePrefix: aws.String(topology.EventRuleName(o.scope.Cluster, ""))}
	for {
		out, err := o.clients.EventBridge.ListRules(ctx, in)
		if err != nil {
			return err
		}

		o.eventRules.found = append(o.eventRules.found, out.Rules...)
		in.NextToken = out.NextToken
		if in.NextToken == nil {
			return nil
		}
	}
}

// observeEventRuleDetails reads the tags and targets of the rules concurrently.
func observeEventRuleDetails(ctx context.Context, o *discovery) error {
	return awsapi.RunConcurrently(
		func() error { return observeEventRuleTags(ctx, o) },
		func() error { return observeEventRuleTargets(ctx, o) },
	)
}

func observeEventRuleTags(ctx context.Context, o *discovery) (err error) {
	o.eventRules.tags, err = awsapi.MapConcurrently(ctx, o.eventRules.found,
		awsapi.IgnoreNotFound(func(ctx context.Context, r ebtypes.Rule) (topology.Tags, error) {
			out, err := o.clients.EventBridge.ListTagsForResource(ctx, &eventbridge.ListTagsForResourceInput{ResourceARN: r.Arn})
			if err != nil {
				return nil, err
			}
			return convertTags(out.Tags, func(t ebtypes.Tag) (*string, *string) { return t.Key, t.Value }), nil
		}))
	return err
}

// observeEventRuleTargets lists the rules that target the cluster's queue. That is all a plan needs, and it avoids one call per
// rule.
func observeEventRuleTargets(ctx context.Context, o *discovery) error {
	if o.queueARN() == "" || len(o.eventRules.found) == 0 {
		return nil
	}

	in := &eventbridge.ListRuleNamesByTargetInput{TargetArn: aws.String(o.queueARN())}
	for {
		out, err := o.clients.EventBridge.ListRuleNamesByTarget(ctx, in)
		if err != nil {
			return err
		}

		o.eventRules.targetingQueue = append(o.eventRules.targetingQueue, out.RuleNames...)
		in.NextToken = out.NextToken
		if in.NextToken == nil {
			return nil
		}
	}
}

// convertEventRules adds the cluster's EventBridge rules to the observed resources. It skips rules without the cluster's tags,
// because another cluster's name may start with the same prefix.
func convertEventRules(o *discovery) {
	for i, r := range o.eventRules.found {
		name := aws.ToString(r.Name)
		tags := o.eventRules.tags[i]
		if !o.hasOwnershipTags(tags) {
			continue
		}

		pattern, err := topology.CanonicalPattern(aws.ToString(r.EventPattern))
		o.recordParseError("event rule "+name, err)
		rule := topology.EventRule{
			Name:      name,
			Pattern:   pattern,
			Enabled:   r.State != ebtypes.RuleStateDisabled,
			Tags:      tags,
			Ownership: topology.Owned,
		}
		if slices.Contains(o.eventRules.targetingQueue, name) {
			arn := o.queueARN()
			rule.Target = o.refByID(&arn)
		}
		o.addResource(aws.ToString(r.Arn), rule)
	}
}
