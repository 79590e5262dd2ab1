//go:build integration

package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// A guardedAction is an action that needs a confirmation.
type guardedAction struct {
	action confirm.Action
	// manifest is the initial manifest. request creates the need for the action, and returns the manifest to commit.
	manifest string
	request  func(n *scenario, manifest string) string
	// change alters the situation while the confirmation is pending, and returns the manifest to use from then on.
	change func(n *scenario, requested string) string
	// repeat recreates the same situation after the action has finished.
	repeat func(n *scenario, confirmed string)
	// effect returns something that the action changes.
	effect func(n *scenario) string
}

func setMax(size int32) func(*scenario, string) string {
	return func(n *scenario, manifest string) string {
		n.updateWorkerGroup(func(in *autoscaling.UpdateAutoScalingGroupInput) { in.MaxSize = &size })
		return manifest
	}
}

func maxOfWorkers(n *scenario) string { return fmt.Sprint(*n.group(workers).MaxSize) }

func etcdVolumes(n *scenario) string {
	out, err := n.EC2.DescribeVolumes(n.Context(), &ec2.DescribeVolumesInput{Filters: []ec2types.Filter{{Name: new("tag-key"), Values: []string{"k8s.io/etcd/main", "k8s.io/etcd/events"}}}})
	n.must(err)
	var ids []string
	for _, v := range out.Volumes {
		ids = append(ids, *v.VolumeId)
	}
	return fmt.Sprint(slices.Sorted(slices.Values(ids)))
}

func (n *scenario) loseVolume(name string) {
	n.reconcile()
	n.sim.region.LoseVolume(n.last.Planned.State.Bindings[topology.Ref{Kind: topology.KindVolume, Name: name + ".ha.example.com"}])
}

func (n *scenario) haltAt(manifest string) string {
	n.commitManifest(manifest, "does not boot")
	n.until("the rollout halts and rolls back", 2*time.Hour, n.isHalted)
	return manifest
}

var guardedActions = []guardedAction{{
	action:   confirm.FirstPlan,
	manifest: withDriftPolicy("report"),
	request: func(n *scenario, manifest string) string {
		n.deleteOwnState()
		for _, group := range topology.Of[topology.SecurityGroup](n.last.Planned.State.Topology) {
			n.mustCall(n.EC2.DeleteTags(n.Context(), &ec2.DeleteTagsInput{Resources: []string{n.id(group.Ref().String())}, Tags: []ec2types.Tag{{Key: new(topology.TagApplied)}}}))
		}
		return setMax(40)(n, manifest)
	},
	change: setMax(41),
	repeat: func(n *scenario, manifest string) { setMax(41)(n, manifest) },
	effect: maxOfWorkers,
}, {
	action:   confirm.CorrectDrift,
	manifest: withDriftPolicy("report"),
	request:  setMax(40),
	change:   setMax(41),
	repeat:   func(n *scenario, manifest string) { setMax(41)(n, manifest) },
	effect:   maxOfWorkers,
}, {
	action:   confirm.Preflight,
	manifest: small,
	request: func(n *scenario, manifest string) string {
		n.process.rewriteResponse = strings.NewReplacer("<EvalDecision>allowed<", "<EvalDecision>explicitDeny<").Replace // only the policy simulation is denied; the real calls succeed
		return strings.Replace(manifest, "maxSize: 6", "maxSize: 7", 1)
	},
	change: func(_ *scenario, manifest string) string {
		return strings.Replace(manifest, "maxSize: 7", "maxSize: 8", 1)
	},
	repeat: func(n *scenario, manifest string) { setMax(6)(n, manifest) },
	effect: maxOfWorkers,
}, {
	action:   confirm.GiveUpLost,
	manifest: small,
	request: func(n *scenario, manifest string) string {
		for _, etcd := range []string{"main", "events"} {
			n.putObject(n.backupKey(etcd, "control/etcd-cluster-created"), nil)
		}
		n.loseVolume("a.etcd-main")
		n.terminate(n.instanceOf(controlPlaneGroupA))
		return manifest
	},
	change: func(n *scenario, manifest string) string { n.loseVolume("a.etcd-events"); return manifest },
	repeat: func(n *scenario, _ string) { n.loseVolume("a.etcd-main") },
	effect: etcdVolumes,
}, {
	action:   confirm.Retry,
	manifest: small,
	request: func(n *scenario, manifest string) string {
		n.sim.region.SetBootHook(func(l awssim.Launch) bool { return l.Version == 1 })
		return n.haltAt(strings.ReplaceAll(manifest, "server-20251001", "server-20260601"))
	},
	change: func(n *scenario, _ string) string { return n.haltAt(newestImage) },
	repeat: func(*scenario, string) {}, // the retry has halted again
	effect: func(n *scenario) string { return n.sim.describeLosses() },
}, {
	action:   confirm.Restore,
	manifest: small,
	request: func(n *scenario, manifest string) string {
		n.takeBackup()
		n.loseQuorum()
		return withRestoreRequest(manifest)
	},
	change: func(n *scenario, manifest string) string { n.regainQuorum(); n.loseQuorum(); return manifest },
	repeat: func(n *scenario, _ string) { n.loseQuorum() },
	effect: etcdVolumes,
}, {
	action:   confirm.Overwrite,
	manifest: small,
	request:  func(n *scenario, manifest string) string { n.takeBackup(); return withRestoreRequest(manifest) },
	change:   func(n *scenario, manifest string) string { n.loseVolume("c.etcd-events"); return manifest },
	repeat:   func(*scenario, string) {},
	effect:   etcdVolumes,
}, {
	action:   confirm.AcceptData,
	manifest: small,
	request:  func(n *scenario, manifest string) string { n.replaceEtcdData(); return setMax(40)(n, manifest) },
	change:   func(n *scenario, manifest string) string { n.replaceEtcdData(); return manifest },
	repeat:   func(n *scenario, manifest string) { n.replaceEtcdData(); setMax(40)(n, manifest) },
	effect:   maxOfWorkers,
}}

func (n *scenario) replaceEtcdData() {
	n.sim.clusterID++
	n.reconcile()
}

// wantNoAction commits the manifests in turn, and fails if the action happens or counts as confirmed.
func (a guardedAction) wantNoAction(n *scenario, situation string, manifests ...string) {
	n.Helper()
	before := a.effect(n)
	for _, manifest := range manifests {
		n.commitManifest(manifest, situation)
		for range 3 {
			n.reconcileForMinutes(1)
			if slices.ContainsFunc(n.last.Planned.Confirmations.Requests(), func(r confirm.Request) bool { return r.Confirmed }) {
				n.Fatalf("%s: want no confirmed request, got %+v", situation, n.last.Planned.Confirmations.Requests())
			}
		}
	}
	if after := a.effect(n); after != before {
		n.Fatalf("%s: the action happened without a confirmation: %s became %s", situation, before, after)
	}
}

func TestNoActionHappensWithoutAConfirmationThatMatches(t *testing.T) {
	t.Parallel()
	for _, a := range guardedActions {
		t.Run(string(a.action), func(t *testing.T) {
			t.Parallel()
			var first string
			simulate(t, func(t *testing.T) { first = a.checkConfirmationLifecycle(newDriftScenario(t, a.manifest)) })
			simulate(t, func(t *testing.T) {
				// This cluster differs only in its state store: the region gives it the same IDs.
				other := strings.Replace(a.manifest, stateBucket+"/", stateBucket+"/other/", 1)
				n := newDriftScenario(t, other)
				a.wantNoAction(n, "the annotation is copied to another cluster", withConfirmation(a.request(n, other), first))
				n.awaitRequest(a.action)
			})
		})
	}
}

// checkConfirmationLifecycle checks that only a matching confirmation triggers the action, and only once. It returns the first
// confirmation ID that was requested.
func (a guardedAction) checkConfirmationLifecycle(n *scenario) (first string) {
	n.Helper()
	requested := a.request(n, a.manifest)
	a.wantNoAction(n, "there is no confirmation", requested)
	first = n.awaitRequest(a.action)

	requested = a.change(n, requested)
	a.wantNoAction(n, "the resources changed while it waited", withConfirmation(requested, first))

	before := a.effect(n)
	confirmed := withConfirmation(requested, n.awaitRequest(a.action))
	n.commitManifest(confirmed, "confirm")
	n.until("the action has finished", 3*time.Hour, func() bool { return a.effect(n) != before && (n.isApplied() || n.isHalted()) })
	n.reconcileForMinutes(2)

	a.repeat(n, confirmed)
	a.wantNoAction(n, "it has finished, and the annotation stays", confirmed)
	a.wantNoAction(n, "the commit is reverted and applied again", requested, confirmed)
	n.deleteOwnState()
	if a.action == confirm.AcceptData {
		setMax(6)(n, confirmed) // only the deleted record had the previous cluster ID, so nothing blocks the plan any more
	}
	a.wantNoAction(n, ".quorate/ is deleted", confirmed)
	return first
}
