//go:build integration

package scenario

import (
	"net/http"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// otherControlPlaneNode returns a running control-plane instance other than the given one.
func (n *scenario) otherControlPlaneNode(instance string) string {
	for _, zone := range []string{"a", "b", "c"} {
		for _, i := range n.sim.region.Instances() {
			if i.Up && strings.HasPrefix(i.Tags["Name"], "master-us-east-1"+zone) && i.ID != instance {
				return i.ID
			}
		}
	}
	n.Fatal("there is no other control-plane node")
	return ""
}

// TestThrottledTerminationIsNotRetriedWithoutANewSafetyCheck fails a zone while AWS throttles the termination of another zone's control-plane
// node.
func TestThrottledTerminationIsNotRetriedWithoutANewSafetyCheck(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(large, "large")
		var once gosync.Once
		n.sim.region.SetIntercept(func(c awssim.Call) (fate awssim.Outcome) {
			if c.Operation == "TerminateInstanceInAutoScalingGroup" {
				once.Do(func() {
					_, instance, _ := strings.Cut(string(c.Body), "InstanceId=")
					instance, _, _ = strings.Cut(instance, "&")
					n.sim.region.KillInstance(n.otherControlPlaneNode(instance))
					fate = awssim.Throttle
				})
			}
			return fate
		})
		n.until("the one that failed is repaired, and the roll is done", 4*time.Hour, n.isConverged)
		n.wantQuorum()
		n.wantReported("AWS is throttling our calls")
	})
}

// TestOtherZonesAreCheckedRightBeforeATermination fails a zone after a reconcile has decided that another zone's
// control-plane node may be terminated.
func TestOtherZonesAreCheckedRightBeforeATermination(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commitManifest(large, "large")
		n.sim.onLeaderTransfer = func() { n.sim.region.KillInstance(n.instanceOf(controlPlaneGroup("c"))) }
		n.until("the one that failed is repaired, and the roll is done", 4*time.Hour, n.isConverged)
		n.wantQuorum()
		if n.sim.onLeaderTransfer != nil {
			t.Error("TransferLeadership was never called")
		}
	})
}

// setUnreachableZones makes the etcd members of exactly these zones unreachable, for the service only.
func (n *scenario) setUnreachableZones(zones ...string) {
	n.sim.mu.Lock()
	defer n.sim.mu.Unlock()
	n.sim.unreachableZones = map[string]bool{}
	for _, zone := range zones {
		n.sim.unreachableZones["us-east-1"+zone] = true
	}
}

// TestUnreachableControlPlaneNodeIsNotTerminated keeps a control-plane node unreachable for far longer than it has to recover.
func TestUnreachableControlPlaneNodeIsNotTerminated(t *testing.T) {
	t.Parallel()
	behindDNS := strings.Replace(small, "  api:\n    loadBalancer:\n      class: Network\n      type: Public\n", "  api: {dns: {}}\n", 1)
	for _, c := range []struct {
		name         string
		manifest     string
		noKubernetes bool
		zone         string
		wantReason   string
	}{
		{"its load balancer vouches for it", small, true, "b", "the control-plane node i-…in us-east-1b may be unhealthy…no route to host…but it is healthy at target-group/…One failed check is not enough to replace it"},
		{"its node does", behindDNS, false, "b", "may be unhealthy…but its node is ready"},
		{"nobody does", behindDNS, true, "b", "may be unhealthy…no other check confirms it"},
		{"it is the only one, and may be away", withAllowDowntime(withSingleControlPlaneNode(behindDNS)), true, "a", "the control plane cannot be observed…no route to host"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, c.manifest)
				n.noKubernetes = c.noKubernetes
				instance := n.instanceOf(controlPlaneGroup(c.zone))
				n.setUnreachableZones(c.zone)
				for range 60 {
					n.advanceMinute()
					n.reconcile()
				}
				if now := n.instanceOf(controlPlaneGroup(c.zone)); now != instance || n.tagsOf(instance)[topology.TagLeaving] != "" {
					t.Errorf("%s was terminated, or taken out of service", instance)
				}
				n.wantReported(c.wantReason)
				n.setUnreachableZones()
				n.until("all is well when it is reached again", time.Hour, n.isConverged)
				n.reconcile() // observe the changes of the previous reconcile
				if marks := n.groupMarks(); n.instanceOf(controlPlaneGroup(c.zone)) != instance || len(marks) != 0 {
					t.Errorf("%s was replaced, or marker tags are left: %v", instance, marks)
				}
			})
		})
	}
}

// TestRepairTagsAndSnapshotsANodeLikeARollout checks the leaving tag and the snapshots when a hung node is terminated.
func TestRepairTagsAndSnapshotsANodeLikeARollout(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(controlPlaneGroup("b"))
		n.sim.region.KillInstance(instance)
		n.until("it is told to end", time.Hour, func() bool {
			for _, i := range n.group(controlPlaneGroup("b")).Instances {
				if aws.ToString(i.InstanceId) == instance {
					return strings.HasPrefix(string(i.LifecycleState), "Terminat")
				}
			}
			return true
		})
		if n.tagsOf(instance)[topology.TagLeaving] == "" {
			t.Error("the terminated instance does not have the leaving tag")
		}
		for _, etcd := range []string{"main", "events"} {
			all := n.snapshots(etcd)
			if len(all) != 1 || all[0].State != ec2types.SnapshotStateCompleted || !strings.Contains(aws.ToString(all[0].Description), "before an instance was replaced") {
				t.Errorf("snapshots of etcd %s = %v, want one that completed before the replacement", etcd, all)
			}
		}
		n.until("its successor has recovered", time.Hour, n.isConverged)
		n.wantQuorum()
	})
}

func TestAServiceThatOnlyPlansReportsQuorumAndItsLoss(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.process = &serviceProcess{region: n.sim.region, planOnly: true}
		n.reconcile()
		if r := n.last.Health; len(r.Etcd) != 2 || r.Etcd[0].Healthy != 3 || len(n.last.Report.ControlPlane.Nodes) != 3 {
			t.Errorf("a healthy cluster is reported as %+v", r)
		}
		n.setUnreachableZones("a", "b", "c")
		n.reconcile()
		if r := n.last.Health; len(r.Etcd) != 2 || r.Etcd[0].Healthy != 0 {
			t.Errorf("a cluster without a healthy member is reported as %+v", r)
		}
	})
}

func TestAWorkerThatFailsDuringADrainKeepsTheNextOneInService(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		twoAtOnce := withWorkerSpec(small, "rollingUpdate: {maxSurge: 0, maxUnavailable: 2}")
		n := newScenario(t, twoAtOnce)
		serving := func() (ids []string) {
			for _, i := range n.group("nodes.ha.example.com").Instances {
				if i.LifecycleState == "InService" {
					ids = append(ids, aws.ToString(i.InstanceId))
				}
			}
			return ids
		}
		first := serving()
		n.commitManifest(withWorkerSpec(twoAtOnce, "rootVolumeSize: 200"), "bigger")
		isNew := func(id string) bool { return !slices.Contains(first, id) }
		n.until("the first worker is ended", time.Hour, func() bool { return len(slices.DeleteFunc(serving(), isNew)) == 2 })
		for range 10 {
			n.advanceMinute()
		}
		old, successor := slices.DeleteFunc(serving(), isNew), serving()[slices.IndexFunc(serving(), isNew)]
		n.cordon(old[0])
		n.sim.onKubernetesRequest = func(r *http.Request) {
			if r.FormValue("fieldSelector") == "spec.nodeName="+old[0] { // its drain lists the pods
				n.sim.kubernetes.DeleteNode(successor)
			}
		}
		if n.reconcile(); !slices.Contains(serving(), old[1]) {
			t.Errorf("the last worker with a ready node was terminated: %s", n.last.Status.SyncReason().String())
		}
	})
}

func TestWorkerThatJoinsRightBeforeItsRepairIsKept(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		worker := n.instanceOf(workers)
		n.sim.kubernetes.DeleteNode(worker)
		advance(20 * time.Minute)
		n.process.rewriteResponse = func(body string) string { // the check queries Kubernetes first, and then AWS for this group alone
			if strings.Count(body, "<AutoScalingGroupARN>") == 1 && strings.Contains(body, worker) {
				n.sim.registerNodes()
			}
			return failStatusChecks(body)
		}
		n.reconcile()
		n.wantReported("the instance has recovered")
		if zones := n.workersByZone(); len(zones) != 3 {
			t.Errorf("workers in service by zone = %v, want three zones", zones)
		}
	})
}
