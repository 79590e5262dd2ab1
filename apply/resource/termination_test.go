package resource

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	ebtypes "github.com/aws/aws-sdk-go-v2/service/eventbridge/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

func aQueue() topology.Queue {
	const name = "ha-example-com-nth"
	return topology.Queue{Name: name, Retention: 300, Policy: queuePolicyFor("events.amazonaws.com"), Tags: baseTags(name), Ownership: topology.Owned}
}

// queuePolicyFor returns a policy that allows a service to send messages to the queue.
func queuePolicyFor(service string) string {
	return `{"Statement":[{"Action":"sqs:SendMessage","Effect":"Allow","Principal":{"Service":"` + service + `"},` +
		`"Resource":"arn:aws:sqs:us-east-1::ha-example-com-nth"}],"Version":"2012-10-17"}`
}

func anEventRule() topology.EventRule {
	name := testCluster + "-ASGLifecycle"
	return topology.EventRule{
		Name: name, Pattern: `{"source":["aws.autoscaling"]}`, Enabled: true, Target: aQueue().Ref(), Tags: baseTags(name), Ownership: topology.Owned,
	}
}

func TestQueueIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aQueue()
		w.create(t, want)
		wantQueue(t, w, want)

		w.forgetID(want)
		w.create(t, want) // a retry, as after a lost response
		wantQueue(t, w, want)

		want.Retention, want.Policy, want.Tags = 600, queuePolicyFor("sns.amazonaws.com"), want.Tags.With(blueTeamTag)
		w.update(t, want)
		wantQueue(t, w, want)

		w.remove(t, want)
		if urls := w.queueURLs(t); len(urls) > 0 {
			t.Errorf("still present after deletion: %v", urls)
		}
	})
}

func TestQueueWithOtherAttributesIsRepaired(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := aQueue()
		outdated := want
		outdated.Retention = 60
		w.create(t, outdated)
		w.create(t, want)
		wantQueue(t, w, want)
	})
}

func TestForeignQueueIsNotAdopted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		if _, err := w.env.clients.SQS.CreateQueue(t.Context(), &sqs.CreateQueueInput{
			QueueName: aws.String(aQueue().Name), Attributes: map[string]string{"MessageRetentionPeriod": "300"},
		}); err != nil {
			t.Fatal(err)
		}
		if err := w.tryCreate(t, aQueue()); err == nil {
			t.Error("create adopted a foreign queue, want an error")
		}
		if got := w.queueAttributes(t)["Policy"]; got != "" {
			t.Errorf("the foreign queue has policy %s, want none", got)
		}
	})
}

func TestNewQueueWaitsForTheNameOfADeletedOne(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	w.create(t, aQueue())
	w.remove(t, aQueue())
	if _, waits := errors.AsType[*condition.WaitError](w.tryCreate(t, aQueue())); !waits {
		t.Error("recreating a queue that was just deleted did not return a wait error")
	}
	w.advance(time.Minute)
	w.create(t, aQueue())
	wantQueue(t, w, aQueue())
}

func TestEventRuleIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := anEventRule()
		w.create(t, aQueue(), want)
		wantEventRule(t, w, want)

		w.forgetID(want)
		w.create(t, want) // a retry, as after a lost response
		wantEventRule(t, w, want)

		withoutTarget := want
		withoutTarget.Target, withoutTarget.Enabled, withoutTarget.Pattern = topology.Ref{}, false, `{"source":["aws.ec2"]}`
		w.have[want.Ref()] = withoutTarget
		want.Tags = want.Tags.With(blueTeamTag)
		w.update(t, want)
		wantEventRule(t, w, want)

		w.remove(t, want)
		w.remove(t, aQueue())
		if rules := w.eventRules(t); len(rules) > 0 {
			t.Errorf("still present after deletion: %v", rules)
		}
	})
}

func TestForeignEventRuleIsNotAdopted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.create(t, aQueue())
		api, name, pattern := w.env.clients.EventBridge, aws.String(anEventRule().Name), aws.String(`{"source":["mine"]}`)
		if _, err := api.PutRule(t.Context(), &eventbridge.PutRuleInput{Name: name, EventPattern: pattern}); err != nil {
			t.Fatal(err)
		}
		if err := w.tryCreate(t, anEventRule()); err == nil {
			t.Error("create adopted a foreign rule, want an error")
		}
		if rules := w.eventRules(t); len(rules) != 1 || *rules[0].EventPattern != *pattern {
			t.Errorf("rules = %v, want only the foreign rule, unchanged", rules)
		}
	})
}

func TestEventRuleWithForeignTargetsIsDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		want := anEventRule()
		w.create(t, aQueue(), want)
		if _, err := w.env.clients.EventBridge.PutTargets(t.Context(), &eventbridge.PutTargetsInput{Rule: aws.String(want.Name),
			Targets: []ebtypes.Target{{Id: aws.String("by-hand"), Arn: aws.String("arn:aws:sqs:us-east-1:123456789012:other")}}}); err != nil {
			t.Fatal(err)
		}
		w.remove(t, want)
		if rules := w.eventRules(t); len(rules) > 0 {
			t.Errorf("still present after deletion: %v", rules)
		}
	})
}

func TestLifecycleHookIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		subnet, security := w.createPrerequisites(t)
		template := aLaunchTemplate(security)
		group := aGroup(template, subnet)
		w.create(t, template, group)
		want := topology.LifecycleHook{Name: "a-NTHLifecycleHook", Group: group.Ref(), Transition: topology.Terminating, DefaultResult: "CONTINUE", Heartbeat: 300, Ownership: topology.Owned}
		w.create(t, want)
		wantHook(t, w, want)
		w.create(t, want) // a retry, as after a lost response
		wantHook(t, w, want)

		want.DefaultResult, want.Heartbeat = "ABANDON", 600
		w.update(t, want)
		wantHook(t, w, want)

		w.remove(t, want)
		if hooks := w.hooks(t, group.Name); len(hooks) > 0 {
			t.Errorf("still present after deletion: %v", hooks)
		}
	})
}

func TestDeletingTheHookOfADeletedGroupSucceeds(t *testing.T) {
	w := simulatedWorld(t, testRegion)
	hook := topology.LifecycleHook{Name: "a", Group: ref(topology.KindAutoScalingGroup, "gone"), Ownership: topology.Owned}
	w.ids[hook.Ref()] = hook.Ref().Name
	w.remove(t, hook)
}

func (w *world) queueURLs(t *testing.T) []string {
	t.Helper()
	out, err := w.env.clients.SQS.ListQueues(t.Context(), &sqs.ListQueuesInput{})
	if err != nil {
		t.Fatal(err)
	}
	return out.QueueUrls
}

func (w *world) queueAttributes(t *testing.T) map[string]string {
	t.Helper()
	urls := w.queueURLs(t)
	if len(urls) != 1 {
		t.Fatalf("queues = %v, want exactly one", urls)
	}
	out, err := w.env.clients.SQS.GetQueueAttributes(t.Context(), &sqs.GetQueueAttributesInput{QueueUrl: &urls[0], AttributeNames: []sqstypes.QueueAttributeName{"All"}})
	if err != nil {
		t.Fatal(err)
	}
	return out.Attributes
}

func wantQueue(t *testing.T, w *world, want topology.Queue) {
	t.Helper()
	attributes := w.queueAttributes(t)
	arn := w.ids[want.Ref()]
	policy, err := topology.CanonicalPolicy(topology.PolicyWithoutAccount(attributes["Policy"], want.Name, topology.AccountOf(arn)))
	if err != nil {
		t.Fatal(err)
	}
	if attributes["QueueArn"] != arn || policy != want.Policy || attributes["MessageRetentionPeriod"] != strconv.Itoa(want.Retention) {
		t.Errorf("queue %s: %v; want %+v", arn, attributes, want)
	}
	tags, err := w.env.clients.SQS.ListQueueTags(t.Context(), &sqs.ListQueueTagsInput{QueueUrl: &w.queueURLs(t)[0]})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want.Tags, topology.Tags(tags.Tags)); diff != "" {
		t.Error(diff)
	}
}

func (w *world) eventRules(t *testing.T) []ebtypes.Rule {
	t.Helper()
	out, err := w.env.clients.EventBridge.ListRules(t.Context(), &eventbridge.ListRulesInput{})
	if err != nil {
		t.Fatal(err)
	}
	return out.Rules
}

func wantEventRule(t *testing.T, w *world, want topology.EventRule) {
	t.Helper()
	api, rules := w.env.clients.EventBridge, w.eventRules(t)
	if len(rules) != 1 {
		t.Fatalf("rules = %v, want exactly one", rules)
	}
	targets, err := api.ListTargetsByRule(t.Context(), &eventbridge.ListTargetsByRuleInput{Rule: &want.Name})
	if err != nil || len(targets.Targets) != 1 {
		t.Fatalf("targets = %v (error %v), want exactly one", targets, err)
	}
	tags, err := api.ListTagsForResource(t.Context(), &eventbridge.ListTagsForResourceInput{ResourceARN: rules[0].Arn})
	if err != nil {
		t.Fatal(err)
	}
	got := topology.EventRule{
		Name: *rules[0].Name, Pattern: *rules[0].EventPattern, Enabled: rules[0].State == ebtypes.RuleStateEnabled,
		Target: w.refs()[*targets.Targets[0].Arn], Tags: topology.Tags{}, Ownership: topology.Owned,
	}
	for _, tag := range tags.Tags {
		got.Tags[*tag.Key] = *tag.Value
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func (w *world) hooks(t *testing.T, group string) []topology.LifecycleHook {
	t.Helper()
	out, err := w.env.clients.AutoScaling.DescribeLifecycleHooks(t.Context(), &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: &group})
	if err != nil {
		t.Fatal(err)
	}
	var hooks []topology.LifecycleHook
	for _, h := range out.LifecycleHooks {
		hooks = append(hooks, topology.LifecycleHook{
			Name: *h.LifecycleHookName, Group: ref(topology.KindAutoScalingGroup, *h.AutoScalingGroupName), Transition: *h.LifecycleTransition,
			DefaultResult: *h.DefaultResult, Heartbeat: int(*h.HeartbeatTimeout), Ownership: topology.Owned,
		})
	}
	return hooks
}

func wantHook(t *testing.T, w *world, want topology.LifecycleHook) {
	t.Helper()
	if diff := cmp.Diff([]topology.LifecycleHook{want}, w.hooks(t, want.Group.Name)); diff != "" {
		t.Error(diff)
	}
}
