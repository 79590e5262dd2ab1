package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	ebtypes "github.com/aws/aws-sdk-go-v2/service/eventbridge/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Event rules are bound to their ARNs.
func (e env) eventRules() row {
	r := eventRules{e}
	return handled(handler[topology.EventRule]{
		// It checks first, because PutRule would take over a stranger's rule.
		make: func(ctx context.Context, t task[topology.EventRule]) (string, error) {
			if err := r.free(ctx, t.want); err != nil {
				return "", err
			}
			return r.put(ctx, t.want, t.want.Tags)
		},
		tag: func(ctx context.Context, arn string, tags tagChange) error {
			_, err := r.clients.EventBridge.TagResource(ctx, &eventbridge.TagResourceInput{ResourceARN: &arn, Tags: eventTags(tags.set)})
			return err
		},
		fields: []field[topology.EventRule]{
			{"pattern enabled", func(ctx context.Context, t task[topology.EventRule]) error {
				_, err := r.put(ctx, t.want, nil)
				return err
			}, later},
			{"target", r.aim, always},
		},
		remove: r.remove,
		late:   NotShown("the new rule"), inUse: ruleBusy,
	})
}

type eventRules struct{ env }

// ruleTarget is the id that kops gives to the one target of a rule.
const ruleTarget = "1"

var ruleBusy = BusyWith("the rule")

// free checks that no foreign rule has the name.
func (r eventRules) free(ctx context.Context, want topology.EventRule) error {
	rule, err := r.clients.EventBridge.DescribeRule(ctx, &eventbridge.DescribeRuleInput{Name: &want.Name})
	if awsapi.NotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	tags, err := r.clients.EventBridge.ListTagsForResource(ctx, &eventbridge.ListTagsForResourceInput{ResourceARN: rule.Arn})
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(tags.Tags, func(t ebtypes.Tag) bool { return owns(r.cluster, t.Key, t.Value) }) {
		return foreignNameError(want.Ref(), errors.New("EventBridge has a rule of that name"))
	}
	return nil
}

// put writes the rule; AWS takes the tags for a new one only.
func (r eventRules) put(ctx context.Context, want topology.EventRule, tags topology.Tags) (arn string, err error) {
	state := ebtypes.RuleStateEnabled
	if !want.Enabled {
		state = ebtypes.RuleStateDisabled
	}
	in := &eventbridge.PutRuleInput{Name: &want.Name, EventPattern: &want.Pattern, State: state, Tags: eventTags(tags)}
	arn, err = idFrom(ctx, r.clients.EventBridge.PutRule, in, func(out *eventbridge.PutRuleOutput) *string { return out.RuleArn })
	return arn, WaitIfBusy(err, ruleBusy)
}

// aim sets the rule's target. AWS takes the call and says in its answer what failed.
func (r eventRules) aim(ctx context.Context, t task[topology.EventRule]) error {
	out, err := r.clients.EventBridge.PutTargets(ctx, &eventbridge.PutTargetsInput{
		Rule: &t.want.Name, Targets: []ebtypes.Target{{Id: aws.String(ruleTarget), Arn: t.idOf(t.want.Target)}},
	})
	if err == nil && len(out.FailedEntries) > 0 {
		err = refusedTarget(out.FailedEntries[0].ErrorCode, out.FailedEntries[0].ErrorMessage)
	}
	return err
}

func refusedTarget(code, message *string) error {
	return fmt.Errorf("EventBridge refused the target: %s: %s", aws.ToString(code), aws.ToString(message))
}

// remove takes all targets away first, or AWS refuses.
func (r eventRules) remove(ctx context.Context, t task[topology.EventRule]) error {
	out, err := r.clients.EventBridge.ListTargetsByRule(ctx, &eventbridge.ListTargetsByRuleInput{Rule: &t.have.Name})
	if err != nil {
		return err
	}
	if targets := awsapi.Texts(out.Targets, func(target ebtypes.Target) *string { return target.Id }); len(targets) > 0 {
		gone, err := r.clients.EventBridge.RemoveTargets(ctx, &eventbridge.RemoveTargetsInput{Rule: &t.have.Name, Ids: targets})
		if err == nil && len(gone.FailedEntries) > 0 {
			err = refusedTarget(gone.FailedEntries[0].ErrorCode, gone.FailedEntries[0].ErrorMessage)
		}
		if err != nil {
			return err
		}
	}
	_, err = r.clients.EventBridge.DeleteRule(ctx, &eventbridge.DeleteRuleInput{Name: &t.have.Name})
	return err
}

func eventTags(tags topology.Tags) []ebtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) ebtypes.Tag { return ebtypes.Tag{Key: key, Value: value} })
}
