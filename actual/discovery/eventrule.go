package discovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	ebtypes "github.com/aws/aws-sdk-go-v2/service/eventbridge/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

type eventRuleResponses struct {
	found []ebtypes.Rule
	tags  map[string]topology.Tags // by ARN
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
			return fmt.Errorf("list the cluster's event rules: %w", err)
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
	arns := awsapi.MapToStrings(o.eventRules.found, func(rule ebtypes.Rule) *string { return rule.Arn })
	o.eventRules.tags, err = fetchByKey(ctx, arns, awsapi.IgnoreNotFound(o.readEventRuleTags))
	return err
}

func (o *discovery) readEventRuleTags(ctx context.Context, arn string) (topology.Tags, error) {
	out, err := o.clients.EventBridge.ListTagsForResource(ctx, &eventbridge.ListTagsForResourceInput{ResourceARN: &arn})
	if err != nil {
		return nil, fmt.Errorf("read the tags of %s: %w", arn, err)
	}
	return convertTags(out.Tags, func(tag ebtypes.Tag) (*string, *string) { return tag.Key, tag.Value }), nil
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
			return fmt.Errorf("list the event rules that target %s: %w", o.queueARN(), err)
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
	for _, found := range o.eventRules.found {
		name := aws.ToString(found.Name)
		arn := aws.ToString(found.Arn)
		tags := o.eventRules.tags[arn]
		if !o.hasOwnershipTags(tags) {
			continue
		}

		// A rule that runs on a schedule has no pattern.
		pattern, err := topology.CanonicalPattern(cmp.Or(aws.ToString(found.EventPattern), "{}"))
		if err != nil {
			o.addParseError("the pattern of event rule "+name, err)
			continue
		}
		rule := topology.EventRule{
			Name:      name,
			Pattern:   pattern,
			Enabled:   found.State != ebtypes.RuleStateDisabled,
			Tags:      tags,
			Ownership: topology.Owned,
		}
		if slices.Contains(o.eventRules.targetingQueue, name) {
			rule.Target = o.refByID(new(o.queueARN()))
		}
		o.addResource(arn, rule)
	}
}
