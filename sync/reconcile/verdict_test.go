package reconcile_test

import (
	"log/slog"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/quorate/quorate/sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

// beside is the control-plane node of another zone than that of an instance.
func (n *scenario) beside(instance string) string {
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

// TestAThrottledVerdictIsNotCarriedOutLater lets a zone fail while AWS throttles the end of another one's control-plane node.
func TestAThrottledVerdictIsNotCarriedOutLater(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commits(large, "large")
		var once gosync.Once
		n.sim.region.SetIntercept(func(c awssim.Call) (fate awssim.Fate) {
			if c.Operation == "TerminateInstanceInAutoScalingGroup" {
				once.Do(func() {
					_, instance, _ := strings.Cut(string(c.Body), "InstanceId=")
					instance, _, _ = strings.Cut(instance, "&")
					n.sim.region.KillInstance(n.beside(instance))
					fate = awssim.Throttle
				})
			}
			return fate
		})
		n.until("the one that failed is repaired, and the roll is done", 4*time.Hour, n.well)
		n.wantQuorum()
		n.wantHeard("AWS is throttling our calls")
	})
}

// TestTheOthersAreCheckedRightBeforeAControlPlaneNodeEnds lets a zone fail after a reconcile has found that a control-plane node may go.
func TestTheOthersAreCheckedRightBeforeAControlPlaneNodeEnds(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		n.commits(large, "large")
		n.sim.between = func() { n.sim.region.KillInstance(n.instanceOf(masterIn("c"))) }
		n.until("the one that failed is repaired, and the roll is done", 4*time.Hour, n.well)
		n.wantQuorum()
		if n.sim.between != nil {
			t.Error("no leadership was handed over")
		}
	})
}

// cutOff keeps the service, and nobody else, from the members of a zone.
func (n *scenario) cutOff(zones ...string) {
	n.sim.mu.Lock()
	defer n.sim.mu.Unlock()
	n.sim.cut = map[string]bool{}
	for _, zone := range zones {
		n.sim.cut["us-east-1"+zone] = true
	}
}

// TestADayCutOffFromAControlPlaneNodeEndsNoInstance cuts the service off for far longer than a control-plane node may be away.
func TestADayCutOffFromAControlPlaneNodeEndsNoInstance(t *testing.T) {
	behindDNS := strings.Replace(small, "  api:\n    loadBalancer:\n      class: Network\n      type: Public\n", "  api: {dns: {}}\n", 1)
	for _, c := range []struct {
		name     string
		manifest string
		outside  bool
		zone     string
		says     string
	}{
		{"its load balancer vouches for it", small, true, "b", "the control-plane node i-…in us-east-1b may be unhealthy…no route to host…but it is healthy at target-group/…One failed check is not enough to replace it"},
		{"its node does", behindDNS, false, "b", "may be unhealthy…but its node is ready"},
		{"nobody does", behindDNS, true, "b", "may be unhealthy…no other check confirms it"},
		{"it is the only one, and may be away", whereDowntimeIsAllowed(single(behindDNS)), true, "a", "the control plane cannot be observed…no route to host"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, c.manifest)
				n.outside = c.outside
				instance := n.instanceOf(masterIn(c.zone))
				n.cutOff(c.zone)
				for range 60 {
					n.minute()
					n.reconcile()
				}
				if now := n.instanceOf(masterIn(c.zone)); now != instance || n.tagsOf(instance)[topology.TagLeaving] != "" {
					t.Errorf("%s was ended, or taken out of service", instance)
				}
				n.wantHeard(c.says)
				n.cutOff()
				n.until("all is well when it is reached again", time.Hour, n.well)
				n.reconcile() // which sees what the one before did
				if marks := n.groupMarks(); n.instanceOf(masterIn(c.zone)) != instance || len(marks) != 0 {
					t.Errorf("%s was replaced, or marks are left: %v", instance, marks)
				}
			})
		})
	}
}

// TestABrokenControlPlaneNodeIsEndedByTheStepsOfARoll checks one that hangs when it is told to end.
func TestABrokenControlPlaneNodeIsEndedByTheStepsOfARoll(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		instance := n.instanceOf(masterIn("b"))
		n.sim.region.KillInstance(instance)
		n.until("it is told to end", time.Hour, func() bool {
			for _, i := range n.group(masterIn("b")).Instances {
				if aws.ToString(i.InstanceId) == instance {
					return strings.HasPrefix(string(i.LifecycleState), "Terminat")
				}
			}
			return true
		})
		if n.tagsOf(instance)[topology.TagLeaving] == "" {
			t.Error("it bears no mark of an instance that goes")
		}
		for _, etcd := range []string{"main", "events"} {
			all := n.snapshots(etcd)
			if len(all) != 1 || all[0].State != ec2types.SnapshotStateCompleted || !strings.Contains(aws.ToString(all[0].Description), "before an instance was replaced") {
				t.Errorf("the snapshots of etcd %s are %v", etcd, all)
			}
		}
		n.until("its successor has recovered", time.Hour, n.well)
		n.wantQuorum()
	})
}

func TestAServiceThatOnlyPlansReportsQuorumAndItsLoss(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		service, err := sync.New(sync.Config{PlanOnly: true, StateDir: t.TempDir(), Access: n.life.access(&n.life.world), Log: slog.New(slog.DiscardHandler)})
		n.must(err)
		planning, err := service.OpenSession(t.Context(), n.want)
		n.must(err)
		if r := planning.Reconcile(t.Context(), n.want, n.commit, repository{}).Report; len(r.Etcd) != 2 || r.Etcd[0].Margin.HealthyNow != 3 || len(r.Status.Nodes) != 3 {
			t.Errorf("a healthy cluster is reported as %+v", r)
		}
		n.cutOff("a", "b", "c")
		if r := planning.Reconcile(t.Context(), n.want, n.commit, repository{}).Report; len(r.Etcd) != 2 || r.Etcd[0].Margin.HealthyNow != 0 {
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
		n.commits(withWorkerSpec(twoAtOnce, "rootVolumeSize: 200"), "bigger")
		isNew := func(id string) bool { return !slices.Contains(first, id) }
		n.until("the first worker is ended", time.Hour, func() bool { return len(slices.DeleteFunc(serving(), isNew)) == 2 })
		for range 10 {
			n.minute()
		}
		old, successor := slices.DeleteFunc(serving(), isNew), serving()[slices.IndexFunc(serving(), isNew)]
		n.sim.change(func() { n.sim.draining[old[0]], n.sim.lostInDrain = time.Now(), successor })
		if n.reconcile(); !slices.Contains(serving(), old[1]) {
			t.Errorf("the last worker with a ready node was ended: %s", n.last.Status.SyncReason().String())
		}
	})
}

func TestAWorkerThatJoinsAfterItWasJudgedStays(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		worker := n.instanceOf(workers)
		n.sim.change(func() { n.sim.nodeless = worker })
		advance(20 * time.Minute)
		n.life.answer = func(body string) string { // the judgement asks Kubernetes first, and then AWS for this group alone
			if strings.Count(body, "<AutoScalingGroupARN>") == 1 && strings.Contains(body, worker) {
				n.sim.change(func() { n.sim.nodeless = "" })
			}
			return checksFail(body)
		}
		n.reconcile()
		n.wantHeard("the instance has recovered")
		if zones := n.zones(); len(zones) != 3 {
			t.Errorf("in service: %v", zones)
		}
	})
}
