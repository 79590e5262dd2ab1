package quorum_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/testsize"
)

type observed struct{ actual.ControlPlane }

func (s observed) assess() health.ControlPlane { return health.AssessControlPlane(s.ControlPlane, nil) }

// healthyStatus returns a control plane with one ready node for each of the zones.
func healthyStatus(zones ...string) (s observed) {
	s.At = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	s.AWS = actual.Resources{Groups: map[string]actual.Group{}, Instances: map[string]actual.Instance{}, Volumes: map[topology.Ref]actual.Volume{}}
	s.KubeNodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}
	for _, etcd := range []string{"events", "main"} {
		s.Reports = append(s.Reports, etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: etcd}})
	}
	for i, zone := range zones {
		name := string(rune('a' + i))
		id := "i-" + name
		host := actual.Host{Group: topology.AutoScalingGroup{Name: "master-" + name, Zones: []string{zone}}}
		s.AWS.Groups[host.Group.Name] = actual.Group{Instances: []actual.GroupInstance{{ID: id, Lifecycle: "InService", Health: "Healthy"}}}
		s.AWS.Instances[id] = actual.Instance{ID: id}
		s.KubeNodes.ByInstance[id] = kube.Node{Name: name, Ready: true}
		for j, r := range s.Reports {
			v := topology.Volume{Name: name + ".etcd-" + r.Name, EtcdCluster: r.Name, Member: name}
			s.AWS.Volumes[v.Ref()] = actual.Volume{ID: "vol-" + v.Name, Attachments: []actual.Attachment{{Instance: id, State: "attached"}}}
			host.Volumes = append(host.Volumes, v)
			s.Reports[j].Members = append(r.Members, topology.EtcdMember{Name: name, Zone: zone, Health: topology.MemberHealthy})
		}
		s.Hosts = append(s.Hosts, host)
	}
	return s
}

// withHealth sets the health of a member of one etcd cluster: 0 is events, and 1 is main.
func (s observed) withHealth(etcd int, member string, h topology.MemberHealth) observed {
	s.Reports[etcd].Members[member[0]-'a'].Health = h
	return s
}

// withEtcdUpgrade returns a control plane whose first node was launched d ago, and whose main etcd runs two versions.
func (s observed) withEtcdUpgrade(d time.Duration) observed {
	s.AWS.Instances["i-a"] = actual.Instance{ID: "i-a", Launched: s.At.Add(-d)}
	s.Reports[1].Versions = []string{"3.5.31", "3.6.12"}
	return s
}

func (s observed) withProblem(member string, p problem) observed {
	switch id := "i-" + member; p {
	case volumeDetached:
		s.AWS.Volumes[topology.Volume{Name: member + ".etcd-main"}.Ref()] = actual.Volume{ID: "vol-1"}
	case leavingService:
		s.AWS.Instances[id] = actual.Instance{ID: id, Leaving: s.At}
	case nodeNotReady:
		s.KubeNodes.ByInstance[id] = kube.Node{Name: member}
	case noProblem, numProblems:
	}
	return s
}

// A problem is a reason for a node not to be ready, other than its etcd members.
type problem int

const (
	noProblem problem = iota
	volumeDetached
	leavingService // the node is being taken out of service
	nodeNotReady
	numProblems // the number of values above
)

func TestCheckRemoval(t *testing.T) {
	cases := []struct {
		name       string
		status     observed
		group      string
		answer     quorum.Answer
		wantReason string
	}{
		{"three healthy zones let one go", healthyStatus("1a", "1b", "1c"), "a", quorum.Proceed, ""},
		{"a zone whose volume is still elsewhere stops the next", healthyStatus("1a", "1b", "1c").withProblem("a", volumeDetached), "b", quorum.Wait, "volume/a.etcd-main is not attached"},
		{"its own missing things do not stop a repair", healthyStatus("1a", "1b", "1c").withProblem("a", volumeDetached), "a", quorum.Proceed, ""},
		{"events alone may say no", healthyStatus("1a", "1b", "1c").withHealth(0, "c", topology.MemberUnhealthy), "b", quorum.Wait, "events"},
		{"main alone may say no", healthyStatus("1a", "1b", "1c").withHealth(1, "c", topology.MemberUnhealthy), "b", quorum.Wait, "main"},
		{"the member that is down may be repaired", healthyStatus("1a", "1b", "1c").withHealth(1, "c", topology.MemberUnhealthy), "c", quorum.Proceed, ""},
		{"unknown is never healthy", healthyStatus("1a", "1b", "1c").withHealth(1, "b", topology.MemberUnknown), "a", quorum.Wait, "unknown"},
		{"the member that leaves may be unknown", healthyStatus("1a", "1b", "1c").withHealth(1, "b", topology.MemberUnknown), "b", quorum.Proceed, ""},
		{"also beside a node that is not ready", healthyStatus("1a", "1b", "1c").withProblem("a", nodeNotReady).withHealth(0, "b", topology.MemberUnknown), "b", quorum.Proceed, ""},
		{"but not while etcd-manager may be restarting it", healthyStatus("1a", "1b", "1c").withEtcdUpgrade(time.Minute).withHealth(1, "b", topology.MemberUnknown), "b", quorum.Wait, "versions 3.5.31 and 3.6.12"},
		{"a single control-plane node is never taken out", healthyStatus("1a"), "a", quorum.Refuse, "quorum takes"},
		{"an instance that is being taken out stops the next zone", healthyStatus("1a", "1b", "1c").withProblem("b", leavingService), "a", quorum.Wait, "i-b is being taken out of service"},
		{"even the repair of another one", healthyStatus("1a", "1b", "1c").withProblem("b", leavingService).withHealth(1, "a", topology.MemberUnhealthy), "a", quorum.Wait, "i-b is being taken out of service"},
		{"a node that is not ready keeps a healthy control-plane node where it is", healthyStatus("1a", "1b", "1c").withProblem("b", nodeNotReady), "a", quorum.Wait, "node b is not ready"},
		{"but not the repair of an unhealthy one, which may be why", healthyStatus("1a", "1b", "1c").withProblem("b", nodeNotReady).withHealth(1, "a", topology.MemberUnhealthy), "a", quorum.Proceed, ""},
		{"etcd-manager may restart any member while versions differ", healthyStatus("1a", "1b", "1c").withEtcdUpgrade(14 * time.Minute), "b", quorum.Wait, "versions 3.5.31 and 3.6.12"},
		{"it does not while one is down, which may be repaired", healthyStatus("1a", "1b", "1c").withEtcdUpgrade(time.Minute).withHealth(1, "b", topology.MemberUnhealthy), "b", quorum.Proceed, ""},
		{"an upgrade that is stuck needs the next node", healthyStatus("1a", "1b", "1c").withEtcdUpgrade(16 * time.Minute), "b", quorum.Proceed, ""},
		{"the other control-plane node of the same zone counts as in progress too", healthyStatus("1a", "1a", "1b", "1c", "1c").withProblem("b", volumeDetached), "a", quorum.Wait, "not attached to instance i-b"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			group := topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "master-" + tc.group}
			s := tc.status.assess()
			for _, order := range []string{"from the first zone", "from the last"} {
				got := quorum.CheckRemoval(s, group)
				if got.Answer != tc.answer || !strings.Contains(got.Reason.String(), tc.wantReason) {
					t.Errorf("%s: %s: %s; want %s with %q", order, got.Answer, got.Reason, tc.answer, tc.wantReason)
				}
				slices.Reverse(s.Nodes)
			}
		})
	}
}

// This test enumerates every status of a three-zone control plane: each node with each problem, and each member healthy,
// unhealthy or unknown. If the gate allows a removal, the other zones must have no problem. The test decides that from its own
// inputs, and not from the readiness that the gate derives. There is one exception: another Kubernetes node may be not ready if
// the node to remove is broken, or has a silent member.
func TestGateAllowsOneZoneAtATimeForEveryStatus(t *testing.T) {
	testsize.Large(t)
	healths := []topology.MemberHealth{topology.MemberUnknown, topology.MemberHealthy, topology.MemberUnhealthy}
	names := []string{"a", "b", "c"}
	tried, allowed := 0, 0
	for states := range int(numProblems*numProblems*numProblems) * 729 {
		s, rest := healthyStatus("1a", "1b", "1c"), states
		problems, members := [3]problem{}, [3][2]topology.MemberHealth{}
		for i, name := range names {
			problems[i] = problem(rest) % numProblems
			rest /= int(numProblems)
			s.withProblem(name, problems[i])
			for etcd := range 2 {
				members[i][etcd] = healths[rest%3]
				rest /= 3
				s.withHealth(etcd, name, members[i][etcd])
			}
		}
		assessed := s.assess()
		for i, name := range names {
			tried++
			if quorum.CheckRemoval(assessed, assessed.Nodes[i].Group).Answer != quorum.Proceed {
				continue
			}
			allowed++
			broken := problems[i] == volumeDetached || problems[i] == nodeNotReady || members[i][0] != topology.MemberHealthy || members[i][1] != topology.MemberHealthy
			for j := range names {
				healthy := members[j] == [2]topology.MemberHealth{topology.MemberHealthy, topology.MemberHealthy} && (problems[j] == noProblem || problems[j] == nodeNotReady && broken)
				if j != i && !healthy {
					t.Fatalf("the gate allows removing %s (problem %v, members %v), although %s has problem %v and members %v", name, problems[i], members[i], names[j], problems[j], members[j])
				}
			}
		}
	}
	if allowed == 0 {
		t.Fatal("the gate allowed no removal, want at least one")
	}
	t.Logf("%d questions, %d of them answered with proceed", tried, allowed)
}

func TestSingleControlPlaneNodeIsRemovedOnlyIfDowntimeIsAllowed(t *testing.T) {
	for name, c := range map[string]struct {
		status     observed
		allowed    bool
		answer     quorum.Answer
		wantReason string
	}{
		"it is refused, and told how":                 {healthyStatus("1a"), false, quorum.Refuse, "quorate.dev/allow-downtime"},
		"it goes if that is allowed":                  {healthyStatus("1a"), true, quorum.Proceed, "the manifest allows downtime"},
		"even if nobody knows how it is":              {healthyStatus("1a").withHealth(0, "a", topology.MemberUnknown), true, quorum.Proceed, "the manifest allows downtime"},
		"three control-plane nodes are not overruled": {healthyStatus("1a", "1b", "1c").withHealth(1, "b", topology.MemberUnhealthy), true, quorum.Wait, "main"},
		"nor are two": {healthyStatus("1a", "1b"), true, quorum.Refuse, "quorum takes"},
	} {
		t.Run(name, func(t *testing.T) {
			s := c.status.assess()
			group := s.Nodes[0].Group
			s.Rolling = map[topology.Ref]topology.RollingUpdate{group: {AllowDowntime: c.allowed}}
			if got := quorum.CheckRemoval(s, group); got.Answer != c.answer || !strings.Contains(got.Reason.String(), c.wantReason) {
				t.Errorf("CheckRemoval() returned an unexpected verdict: %s: %s", got.Answer, got.Reason)
			}
		})
	}
}

func TestSnapshotSourceSelection(t *testing.T) {
	withLeader := func(s observed, member string) observed { s.Reports[1].Leader = member; return s }
	for name, c := range map[string]struct {
		status   observed
		replaced int
		want     string
	}{
		"one that stays":                       {healthyStatus("1a", "1b", "1c"), 0, "b"},
		"and follows":                          {withLeader(healthyStatus("1a", "1b", "1c"), "b"), 0, "c"},
		"a healthy one":                        {healthyStatus("1a", "1b", "1c").withHealth(1, "b", topology.MemberUnhealthy), 0, "c"},
		"not one of which nothing is known":    {healthyStatus("1a", "1b", "1c").withHealth(1, "b", topology.MemberUnknown).withHealth(1, "c", topology.MemberUnknown), 0, "a"},
		"nobody, if nobody is healthy":         {healthyStatus("1a", "1b", "1c").withHealth(1, "a", topology.MemberUnknown).withHealth(1, "b", topology.MemberUnknown).withHealth(1, "c", topology.MemberUnhealthy), 0, ""},
		"the only one, whatever is the matter": {healthyStatus("1a").withHealth(1, "a", topology.MemberUnknown), 0, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			if got, _ := c.status.assess().FindSnapshotSource("main", c.status.assess().Nodes[c.replaced]); got.Name != c.want {
				t.Errorf("snapshot source = %q, want %q", got.Name, c.want)
			}
		})
	}
}

func TestRemovalOfANodeWithoutEtcdMembersIsRefused(t *testing.T) {
	s := healthyStatus("1a", "1b", "1c")
	s.Hosts[0].Volumes = nil
	if got := quorum.CheckRemoval(s.assess(), s.Hosts[0].Group.Ref()); got.Answer != quorum.Refuse {
		t.Errorf("CheckRemoval() = %s: %s, want refuse", got.Answer, got.Reason)
	}
}

func TestStatusReportsEachNodeWithItsMembers(t *testing.T) {
	seen := healthyStatus("1a", "1b", "1c")
	seen.Reports[1].Leader = "a"
	seen.Reports[1].Reasons, seen.Reports[1].RaftLag = map[string]string{"b": "it is 900 log entries behind"}, map[string]uint64{"b": 900}
	seen.Reports[0].Leader = "c"
	s := seen.withHealth(1, "b", topology.MemberUnhealthy).withProblem("c", volumeDetached).assess()

	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	if !a.Ready() || !slices.Equal(a.LedEtcdClusters(), []string{"main"}) {
		t.Errorf("node a: ready = %v, leads %v; want it ready and leading main", a.Ready(), a.LedEtcdClusters())
	}
	if b.Ready() || len(b.FailedChecks) > 0 || !strings.Contains(b.NotReady[0].String(), "900 log entries") || b.Members[1].Reason != "it is 900 log entries behind" || b.Members[1].RaftLag != 900 {
		t.Errorf("node b = %+v, want it not ready only because its member of main lags", b)
	}
	if c.Ready() || !reflect.DeepEqual(c.FailedChecks, c.NotReady) || !slices.Equal(c.LedEtcdClusters(), []string{"events"}) {
		t.Errorf("node c = %+v, want it not ready because of its volume, and leading events", c)
	}
	if answer := quorum.CheckRemoval(s, a.Group).Answer; answer != quorum.Wait {
		t.Errorf("CheckRemoval(a) = %s, want wait", answer)
	}
}
