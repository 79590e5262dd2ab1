package etcd

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

const mib = 1 << 20

// threeMembers returns a healthy etcd main with a quota of 100 MiB, whose leader is a.
func threeMembers(fileMiB, usedMiB int64) (s health.ControlPlane) {
	main := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: "main"}, Leader: "a", Sizes: map[string]etcdstatus.Size{}}
	for _, name := range []string{"a", "b", "c"} {
		main.Members = append(main.Members, topology.EtcdMember{Name: name, Zone: name, Health: topology.MemberHealthy})
		main.Sizes[name] = etcdstatus.Size{File: fileMiB * mib, InUse: usedMiB * mib, Quota: 100 * mib}
		s.Nodes = append(s.Nodes, health.Node{Group: topology.Ref{Name: name}, Zone: name, Members: []health.Member{{Etcd: "main", Name: name}}})
	}
	s.Etcd = []etcdstatus.Report{main}
	return s
}

// The sizes stay the same here, so each case also shows that no task is repeated.
func TestNext(t *testing.T) {
	type change = func(*Input)
	alarm := func(in *Input) { in.Current.Etcd[0].NoSpace = []uint64{1} }
	down := func(in *Input) { in.Current.Etcd[0].Members[2].Health = topology.MemberUnhealthy }
	unknown := func(in *Input) { in.Current.Etcd[0].Members[2].Health = topology.MemberUnknown }
	frozen := func(in *Input) { in.Policy.Blocker.MessageID = condition.EnvironmentFrozen }
	for name, c := range map[string]struct {
		file, used int64
		changes    []change
		want       string
	}{
		"nothing is due":             {40, 10, nil, ""},
		"the leader is last":         {60, 10, nil, "defragment b, defragment c, move leader a, defragment a"},
		"history is near the quota":  {85, 85, nil, "compact"},
		"outside a window":           {60, 10, []change{frozen}, "EnvironmentFrozen"},
		"a member is down":           {60, 10, []change{down}, "EtcdDefragWaits"},
		"NOSPACE needs no window":    {100, 10, []change{alarm, frozen}, "compact, defragment b, defragment c, move leader a, defragment a, EtcdNoSpace"},
		"but it needs quorum":        {100, 10, []change{alarm, down}, "compact, EtcdDefragWaits"},
		"the data is too large":      {100, 100, []change{alarm}, "compact, EtcdFull"},
		"space has been freed":       {10, 10, []change{alarm}, "disarm, EtcdDisarmed"},
		"a member may still be full": {10, 10, []change{alarm, unknown}, "EtcdNoSpace"},
	} {
		in := Input{Current: threeMembers(c.file, c.used), Policy: MaintenancePolicy{Threshold: 50, Quotas: map[string]int64{"main": 100 * mib}}}
		for _, change := range c.changes {
			change(&in)
		}
		done := Progress{HadAlarm: in.Current.ReadOnly()}
		var got []string
		task := Next(in, "main", done)
		for ; task.Operation != "" && len(got) < 10; task = Next(in, "main", done) {
			got = append(got, strings.TrimSpace(task.Operation+" "+task.Member))
			done.Tried = append(done.Tried, task)
		}
		if task.Reason.IsSet() {
			got = append(got, string(task.Reason.MessageID))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMemberReplacement(t *testing.T) {
	group := topology.AutoScalingGroup{Name: "a", Zones: []string{"a"}}
	same := diff.MemberReplacement{From: group, To: group}
	renamed, moved, running := same, same, same
	renamed.To.Name = "d"
	moved.To.Subnets = []topology.Ref{{Kind: topology.KindSubnet, Name: "d"}}
	running.From.Min = 1
	volume := topology.Volume{EtcdCluster: "main", SizeGiB: 2}
	plan := diff.Plan{Changes: []diff.Change{{Effect: diff.Replace, Member: &same, Have: volume, Want: volume, Fields: []diff.FieldChange{{Path: "sizeGiB"}}}}}
	upgrading := threeMembers(10, 10)
	upgrading.Etcd[0].Versions = []string{"3.5.1", "3.6.1"}
	stopped := actual.Group{Instances: []actual.GroupInstance{{ID: "i-1"}}}
	for name, c := range map[string]struct {
		got  action.Decision
		want string
	}{
		"it needs the newest commit":     {AdmitReplacement(plan, threeMembers(10, 10), group.Ref()), "ConfirmCommit"},
		"etcd is being upgraded":         {AdmitReplacement(plan, upgrading, group.Ref()), "wait:EtcdUpgrades"},
		"two copies do not fit":          {AdmitReplacement(plan, threeMembers(1000, 10), group.Ref()), "fail:VolumeTooSmall"},
		"a working member must end":      {TerminateMembers(stopped, false), "Terminate"},
		"one in a dead zone need not":    {TerminateMembers(stopped, true), "Terminate?"},
		"the group starts again":         {AddMembers(plan, same, nil), "Create StartGroup wait:MemberRejoins"},
		"another group takes over":       {AddMembers(plan, renamed, nil), "Create Create wait:MemberRejoins"}, //nolint:dupword // one action each
		"the new subnet is not there":    {AddMembers(plan, moved, nil), "Create wait:NotShownYet"},
		"the gate has closed meanwhile":  {RestartIfNeeded(same, &quorum.Verdict{Answer: quorum.Wait}), "StartGroup"},
		"the gate is still open":         {RestartIfNeeded(same, &quorum.Verdict{Answer: quorum.Proceed}), ""},
		"the group has not been stopped": {RestartIfNeeded(running, &quorum.Verdict{Answer: quorum.Wait}), ""},
	} {
		if c.got.String() != c.want {
			t.Errorf("%s: got %q, want %q", name, c.got, c.want)
		}
	}
}

func TestOnlyTheInstancesOfRetiredVolumesAreStale(t *testing.T) {
	var in input.Cluster
	in.Facts.RetiredVolumes = []topology.RetiredVolume{{Instance: "i-10 i-2"}}
	in.Instances = []topology.Instance{{ID: "i-1"}, {ID: "i-10"}, {ID: "i-2", State: "shutting-down"}}
	if got := ListStaleInstances(in); len(got) != 1 || got[0].Terminate.Instance != "i-10" {
		t.Errorf("got %+v, want only i-10", got)
	}
}
