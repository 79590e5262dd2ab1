package discovery_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	ebtypes "github.com/aws/aws-sdk-go-v2/service/eventbridge/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

const queueName = "ha-example-com-nth"

func (w *world) createQueue(name string, tags topology.Tags) (arn string) {
	w.t.Helper()
	arn = "arn:aws:sqs:us-east-1:123456789012:" + name
	must[*sqs.CreateQueueOutput](w)(w.SQS.CreateQueue(w.t.Context(), &sqs.CreateQueueInput{QueueName: &name, Tags: tags, Attributes: map[string]string{
		"MessageRetentionPeriod": "300",
		"Policy": `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":["sqs.amazonaws.com","events.amazonaws.com"]},` +
			`"Action":["sqs:SendMessage"],"Resource":"` + arn + `"}]}`,
	}}))
	return arn
}

// createEventRule creates an EventBridge rule for instance terminations, as kops does. If target is empty, the rule has no
// target.
func (w *world) createEventRule(name, target string, tags topology.Tags) {
	w.t.Helper()
	var list []ebtypes.Tag
	for k, v := range tags {
		list = append(list, ebtypes.Tag{Key: &k, Value: &v})
	}
	must[*eventbridge.PutRuleOutput](w)(w.EventBridge.PutRule(w.t.Context(), &eventbridge.PutRuleInput{Name: &name, Tags: list,
		EventPattern: aws.String("{\"source\": [\"aws.autoscaling\"],\n\"detail-type\": [\"EC2 Instance-terminate Lifecycle Action\"]}\n")}))
	if target == "" {
		return
	}
	must[*eventbridge.PutTargetsOutput](w)(w.EventBridge.PutTargets(w.t.Context(), &eventbridge.PutTargetsInput{
		Rule: &name, Targets: []ebtypes.Target{{Id: aws.String("1"), Arn: &target}},
	}))
}

func (w *world) createLifecycleHook(group, name string) {
	w.t.Helper()
	must[*autoscaling.PutLifecycleHookOutput](w)(w.AutoScaling.PutLifecycleHook(w.t.Context(), &autoscaling.PutLifecycleHookInput{
		AutoScalingGroupName: &group, LifecycleHookName: &name, LifecycleTransition: aws.String(topology.Terminating),
		DefaultResult: aws.String("CONTINUE"), HeartbeatTimeout: aws.Int32(300),
	}))
}

// createNTHResources creates the queue, event rules and lifecycle hooks that kops sets up for the Node Termination Handler.
func (w *world) createNTHResources() {
	w.t.Helper()
	arn := w.createQueue(queueName, baseTags(queueName))
	for _, event := range []string{"ASGLifecycle", "InstanceScheduledChange", "InstanceStateChange", "SpotInterruption"} {
		w.createEventRule(cluster+"-"+event, arn, baseTags(cluster+"-"+event))
	}
	for _, zone := range zones {
		w.createLifecycleHook("master-"+zone+".masters."+cluster, "master-"+zone+"-NTHLifecycleHook")
		w.createLifecycleHook("nodes-"+zone+"."+cluster, "nodes-"+zone+"-NTHLifecycleHook")
	}
}

func TestEventRuleHasNoTargetUnlessItTargetsClusterQueue(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		w.createQueue(queueName, baseTags(queueName))
		w.createEventRule(cluster+"-a", "", baseTags(cluster+"-a"))
		w.createEventRule(cluster+"-b", w.createQueue("another", nil), baseTags(cluster+"-b"))
		must[*eventbridge.DisableRuleOutput](w)(w.EventBridge.DisableRule(t.Context(), &eventbridge.DisableRuleInput{Name: aws.String(cluster + "-b")}))
		rules := topology.Of[topology.EventRule](w.observe().Topology)
		if len(rules) != 2 || !rules[0].Target.IsZero() || !rules[1].Target.IsZero() || !rules[0].Enabled || rules[1].Enabled {
			t.Errorf("rules = %+v, want two without a target, of which only the first is enabled", rules)
		}
	})
}

// Queues and event rules can be looked up only by name, and a resource with a matching name may have another owner.
func TestForeignQueueAndEventRulesAreNotAdopted(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		w.createEventRule(cluster+"-of-another", w.createQueue(queueName, topology.Tags{"team": "red"}), topology.BaseTags(cluster+"-of-another", "x"))
		state := w.observe()
		if state.Topology.Len() > 0 {
			t.Errorf("topology = %v, want it empty", state.Topology)
		}
		if len(state.Leftovers) != 1 || state.Leftovers[0].Kind != topology.KindQueue {
			t.Errorf("leftovers = %+v, want only the queue", state.Leftovers)
		}
	})
}

func TestForeignLifecycleHooksAreIgnored(t *testing.T) {
	w := newSimulatorWorld(t)
	w.createHACluster()
	w.settle()
	group := "nodes-us-east-1a." + cluster
	w.createLifecycleHook(group, "nodes-us-east-1b-NTHLifecycleHook")
	w.createLifecycleHook(group, "backup-before-end")
	hooks := topology.Of[topology.LifecycleHook](w.observe().Topology)
	var names []string
	for _, h := range hooks {
		if h.Group.Name == group {
			names = append(names, h.Name)
		}
	}
	if len(hooks) != 6 || !slices.Equal(names, []string{"nodes-us-east-1a-NTHLifecycleHook"}) {
		t.Errorf("hooks = %+v, want only the 6 that kops creates", hooks)
	}
}

// A resource that is deleted between two rounds of calls is omitted, and does not cause an error.
func TestResourceDeletedDuringObservationIsOmitted(t *testing.T) {
	for call, vanish := range map[string]func(*world){
		"GetQueueAttributes": func(w *world) {
			must[*sqs.DeleteQueueOutput](w)(w.SQS.DeleteQueue(w.t.Context(), &sqs.DeleteQueueInput{QueueUrl: aws.String(queueName)}))
		},
		"ListTagsForResource": func(w *world) {
			name := aws.String(cluster + "-ASGLifecycle")
			must[*eventbridge.RemoveTargetsOutput](w)(w.EventBridge.RemoveTargets(w.t.Context(), &eventbridge.RemoveTargetsInput{Rule: name, Ids: []string{"1"}}))
			must[*eventbridge.DeleteRuleOutput](w)(w.EventBridge.DeleteRule(w.t.Context(), &eventbridge.DeleteRuleInput{Name: name}))
		},
		"DescribeLifecycleHooks": func(w *world) {
			must[*autoscaling.DeleteAutoScalingGroupOutput](w)(w.AutoScaling.DeleteAutoScalingGroup(w.t.Context(), &autoscaling.DeleteAutoScalingGroupInput{
				AutoScalingGroupName: aws.String("nodes-us-east-1a." + cluster), ForceDelete: aws.Bool(true),
			}))
			w.settle()
		},
	} {
		t.Run(call, func(t *testing.T) {
			w := newSimulatorWorld(t)
			w.createHACluster()
			w.settle()
			before := w.observe().Topology.Len()
			var once sync.Once
			w.region.SetIntercept(func(c awssim.Call) awssim.Outcome {
				if c.Operation == call {
					once.Do(func() { vanish(w) })
				}
				return awssim.Proceed
			})
			if after := w.observe().Topology.Len(); after >= before {
				t.Errorf("got %d resources before the deletion and %d after it, want fewer after", before, after)
			}
		})
	}
}

func TestQueueIsObservedInCanonicalForm(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		arn := w.createQueue(queueName, baseTags(queueName))
		state := w.observe()
		want := topology.Queue{Name: queueName, Retention: 300, Tags: baseTags(queueName), Ownership: topology.Owned,
			Policy: `{"Statement":[{"Action":"sqs:SendMessage","Effect":"Allow","Principal":{"Service":["events.amazonaws.com","sqs.amazonaws.com"]},` +
				`"Resource":"arn:aws:sqs:us-east-1::ha-example-com-nth"}],"Version":"2012-10-17"}`}
		got, _ := topology.Find[topology.Queue](state.Topology, want.Ref())
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		if state.Bindings[want.Ref()] != arn {
			t.Errorf("the queue is bound to %s, want its ARN", state.Bindings[want.Ref()])
		}
	})
}

func TestARuleOnAScheduleIsObservedLikeAnyOther(t *testing.T) {
	w := newSimulatorWorld(t)
	tags := topology.BaseTags(cluster, "any")
	w.createQueue(queueName, tags)

	name := topology.EventRuleName(cluster, "Nightly")
	w.createEventRule(name, "", tags)
	must[*eventbridge.PutRuleOutput](w)(w.EventBridge.PutRule(t.Context(), &eventbridge.PutRuleInput{Name: &name, ScheduleExpression: aws.String("rate(1 day)")}))

	if rules := topology.Of[topology.EventRule](w.observe().Topology); len(rules) != 1 {
		t.Errorf("got the rules %v, want the one on a schedule", rules)
	}
}
