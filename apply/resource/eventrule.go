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
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// eventRules returns the handler for EventBridge rules. A rule's ID is its ARN.
func (e env) eventRules() kindHandler {
	r := eventRules{e}
	return newKindHandler(handler[topology.EventRule]{
		create:     r.create,
		updateTags: r.updateTags,
		updaters: []fieldUpdater[topology.EventRule]{
			{
				fields: []string{"pattern", "enabled"},
				update: r.updateRule,
			},
			{
				fields:      []string{"target"},
				update:      r.putTarget,
				afterCreate: true,
			},
		},
		remove:   r.remove,
		notReady: NotVisibleYet("the new rule"),
		inUse:    ruleBusy,
	})
}

type eventRules struct{ env }

// ruleTargetID is the ID that kops gives to a rule's only target.
const ruleTargetID = "1"

var ruleBusy = BusyWith("the rule")

func (r eventRules) create(ctx context.Context, t task[topology.EventRule]) (string, error) {
	// PutRule would overwrite a rule that the cluster does not own.
	if err := r.checkNameAvailable(ctx, t.want); err != nil {
		return "", err
	}
	return r.putRule(ctx, t.want, t.want.Tags)
}

func (r eventRules) updateRule(ctx context.Context, t task[topology.EventRule]) error {
	_, err := r.putRule(ctx, t.want, nil)
	return err
}

func (r eventRules) updateTags(ctx context.Context, arn string, tags tagChange) error {
	_, err := r.clients.EventBridge.TagResource(ctx, &eventbridge.TagResourceInput{ResourceARN: &arn, Tags: eventTags(tags.set)})
	return err
}

// checkNameAvailable returns an error if a rule with the desired name exists without the cluster's ownership tag.
func (r eventRules) checkNameAvailable(ctx context.Context, want topology.EventRule) error {
	rule, err := r.clients.EventBridge.DescribeRule(ctx, &eventbridge.DescribeRuleInput{Name: &want.Name})
	if awscall.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("check whether the name is taken: %w", err)
	}

	tags, err := r.clients.EventBridge.ListTagsForResource(ctx, &eventbridge.ListTagsForResourceInput{ResourceARN: rule.Arn})
	if err != nil {
		return fmt.Errorf("check who owns the existing rule: %w", err)
	}
	if !slices.ContainsFunc(tags.Tags, func(t ebtypes.Tag) bool { return isOwnershipTag(r.cluster, t.Key, t.Value) }) {
		return foreignNameError(want.Ref(), errors.New("EventBridge has a rule of that name"))
	}
	return nil
}

// putRule creates or overwrites the rule, and returns its ARN. AWS applies the tags only to a new rule.
func (r eventRules) putRule(ctx context.Context, want topology.EventRule, tags topology.Tags) (arn string, err error) {
	state := ebtypes.RuleStateEnabled
	if !want.Enabled {
		state = ebtypes.RuleStateDisabled
	}

	out, err := r.clients.EventBridge.PutRule(ctx, &eventbridge.PutRuleInput{
		Name:         &want.Name,
		EventPattern: &want.Pattern,
		State:        state,
		Tags:         eventTags(tags),
	})
	if err != nil {
		return "", RequeueIfBusy(err, ruleBusy)
	}
	return aws.ToString(out.RuleArn), nil
}

// putTarget sets the rule's target. PutTargets reports failures in its response rather than as an error.
func (r eventRules) putTarget(ctx context.Context, t task[topology.EventRule]) error {
	out, err := r.clients.EventBridge.PutTargets(ctx, &eventbridge.PutTargetsInput{
		Rule:    &t.want.Name,
		Targets: []ebtypes.Target{{Id: aws.String(ruleTargetID), Arn: t.idOf(t.want.Target)}},
	})
	if err != nil {
		return err
	}
	if len(out.FailedEntries) > 0 {
		return targetRefusedError(out.FailedEntries[0].ErrorCode, out.FailedEntries[0].ErrorMessage)
	}
	return nil
}

func targetRefusedError(code, message *string) error {
	return fmt.Errorf("EventBridge refused the target: %s: %s", aws.ToString(code), aws.ToString(message))
}

// remove removes the rule's targets and then deletes it. AWS refuses to delete a rule that has targets.
func (r eventRules) remove(ctx context.Context, t task[topology.EventRule]) error {
	if err := r.removeTargets(ctx, t.have.Name); err != nil {
		return fmt.Errorf("remove the rule's targets: %w", err)
	}

	_, err := r.clients.EventBridge.DeleteRule(ctx, &eventbridge.DeleteRuleInput{Name: &t.have.Name})
	return err
}

func (r eventRules) removeTargets(ctx context.Context, rule string) error {
	listed, err := r.clients.EventBridge.ListTargetsByRule(ctx, &eventbridge.ListTargetsByRuleInput{Rule: &rule})
	if err != nil {
		return err
	}
	if len(listed.Targets) == 0 {
		return nil
	}

	ids := awsapi.MapToStrings(listed.Targets, func(target ebtypes.Target) *string { return target.Id })
	removal, err := r.clients.EventBridge.RemoveTargets(ctx, &eventbridge.RemoveTargetsInput{Rule: &rule, Ids: ids})
	if err != nil {
		return err
	}
	if len(removal.FailedEntries) > 0 {
		return targetRefusedError(removal.FailedEntries[0].ErrorCode, removal.FailedEntries[0].ErrorMessage)
	}
	return nil
}

func eventTags(tags topology.Tags) []ebtypes.Tag {
	return awsapi.TagList(tags, func(key, value *string) ebtypes.Tag { return ebtypes.Tag{Key: key, Value: value} })
}
