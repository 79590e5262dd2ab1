package restore

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/topology"
)

func topologyOf(t *testing.T, resources ...topology.Resource) topology.Topology {
	t.Helper()
	all, err := topology.New(resources...)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// A situation is a restore of three members in some phase, with what was read for it.
type situation struct {
	Input
	record Restore
}

func newSituation(t *testing.T, phase Phase) *situation {
	t.Helper()
	s := &situation{}
	s.At = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	s.Topology = topologyOf(t, topology.AutoScalingGroup{Name: "a", Role: topology.ControlPlane})
	s.BackupFiles = map[string]int{"main": 2}
	s.record = Restore{
		Phase:        phase,
		Confirmation: confirm.Scope{}.RequestAt(s.At, confirm.Restore, "").ID,
		Started:      s.At,
		Stopped:      s.At,
		Backups:      []Backup{{Etcd: "main"}},
		Groups:       map[string]Group{"a": {Min: 1}},
	}
	for _, member := range []string{"a", "b", "c"} {
		s.record.Volumes = append(s.record.Volumes, topology.Volume{Name: member, EtcdCluster: "main", Member: member, Zone: member})
	}
	return s
}

// hasVolumes makes AWS show the first n volumes, and no group.
func (s *situation) hasVolumes(t *testing.T, n int) {
	t.Helper()
	var volumes []topology.Resource
	s.Bindings = topology.Bindings{}
	for _, v := range s.record.Volumes[:n] {
		volumes = append(volumes, v)
		s.Bindings[v.Ref()] = "vol-" + v.Name
	}
	s.Topology = topologyOf(t, volumes...)
}

// hasSpares makes AWS show a spare for each of the first volumes, a minute after they were requested. A state is "available",
// "creating" or "error".
func (s *situation) hasSpares(states ...string) {
	s.record.Reserved = s.At.Add(-time.Minute)
	for i, state := range states {
		name := s.record.Volumes[i].Name
		s.Facts.SpareVolumes = append(s.Facts.SpareVolumes, topology.SpareVolume{
			ID: "vol-new-" + name, Name: name, Restore: s.record.Confirmation, IsAvailable: state == "available", HasFailed: state == "error",
		})
	}
}

func hasQuorum(s *situation) {
	report := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: "main"}, ClusterID: 7, Listed: []string{"a", "b", "c"}}
	for _, name := range report.Listed {
		report.Members = append(report.Members, topology.EtcdMember{Name: name, Health: topology.MemberHealthy})
		member := health.Member{Etcd: "main", Name: name, Health: topology.MemberHealthy}
		s.Current.Nodes = append(s.Current.Nodes, health.Node{Group: topology.Ref{Name: name}, Instance: "i-" + name, Launched: s.At, Members: []health.Member{member}})
		s.APIServers = append(s.APIServers, topology.Instance{ID: "i-" + name, Role: topology.ControlPlane})
	}
	s.Current.Etcd = []etcdstatus.Report{report}
}

func TestNext(t *testing.T) {
	type change = func(*situation)
	after := func(d time.Duration) change { return func(s *situation) { s.At = s.At.Add(d) } }
	volumes := func(n int) change { return func(s *situation) { s.hasVolumes(t, n) } }
	instance := func(state string) change {
		return func(s *situation) { s.APIServers = []topology.Instance{{ID: "i-a", State: state}} }
	}
	pauseCheck := func(code condition.MessageID) change { return func(s *situation) { s.PauseCheck.MessageID = code } }
	fenced := func(id string) change {
		return func(s *situation) { s.record.Fence = Fence{At: s.At, Instances: []string{id}} }
	}
	const ready, creating, failed = "available", "creating", "error"
	spares := func(states ...string) change { return func(s *situation) { s.hasSpares(states...) } }
	justReserved := func(s *situation) { s.record.Reserved = s.At }
	oneZone := func(s *situation) { s.record.Volumes[2].Zone = "a" }
	otherRestore := func(s *situation) { s.record.Confirmation = confirm.Scope{}.RequestAt(s.At, confirm.Overwrite, "").ID }
	recorded := func(s *situation) { s.record.Spares = map[string]string{"a": "vol-new-a"} }
	backupGone := func(s *situation) { s.BackupFiles["main"] = 1 }
	launching := func(s *situation) { s.ActiveGroups = []string{"a"} }
	unlisted := func(s *situation) { s.UsableVolumes = []string{"vol-a"} }
	snapshotted := func(s *situation) { s.Snapshots = actual.Snapshots{{Volume: "vol-a", Time: s.At}} }
	pending := func(s *situation) { s.PendingCommands = []string{"main"} }
	attached := func(s *situation) { s.Facts.AttachedTo = map[topology.Ref]string{s.record.Volumes[0].Ref(): "i-a"} }
	joining := func(s *situation) { s.Current.Nodes[2].Members[0].Health = topology.MemberUnknown }
	for name, c := range map[string]struct {
		phase   Phase
		changes []change
		want    string
	}{
		"the backup store is tried first":       {Queued, nil, "PutObject CreateVolume? CreateVolume? CreateVolume? wait:RestorePreparing save:Queued"}, //nolint:dupword // one action each
		"then the volumes are created":          {Queued, []change{spares(ready, creating)}, "CreateVolume wait:RestorePreparing"},
		"a key may still fail":                  {Queued, []change{spares(ready, ready, ready), justReserved}, "wait:RestorePreparing"},
		"those of another restore do not count": {Queued, []change{spares(ready, ready, ready), otherRestore}, "CreateVolume CreateVolume CreateVolume wait:RestorePreparing"}, //nolint:dupword // one action each
		"one zone may be down":                  {Queued, []change{spares(ready, ready), after(2 * time.Minute)}, "save:Stopping"},
		"a zone that is up must deliver":        {Queued, []change{spares(ready, ready), oneZone, after(2 * time.Minute)}, "DeleteSpareVolume? DeleteSpareVolume? wait:RestoreLacksVolumes save:Canceled"}, //nolint:dupword // one action each
		"the volumes disappear":                 {Queued, []change{spares(), after(2 * time.Minute)}, "wait:RestoreLacksVolumes save:Canceled"},
		"most volumes fail":                     {Queued, []change{spares(ready, failed, failed)}, "DeleteSpareVolume? DeleteSpareVolume? DeleteSpareVolume? wait:RestoreLacksVolumes save:Canceled"}, //nolint:dupword // one action each
		"a canceled restore leaves no volume":   {Queued, []change{spares(ready), hasQuorum}, "DeleteSpareVolume? wait:RestoreExpired save:Canceled"},
		"only unused spares are deleted":        {Stopping, []change{spares(ready, ready), recorded}, "ScaleToZero PutObject DeleteSpareVolume? wait:RestoreStarting save:Restoring"},

		"the phase is saved before anything is terminated": {Queued, []change{spares(ready, ready, ready)}, "save:Stopping"},
		"etcd has recovered":     {Queued, []change{hasQuorum}, "wait:RestoreExpired save:Canceled"},
		"it was queued long ago": {Queued, []change{after(16 * time.Minute)}, "wait:RestoreExpired save:Canceled"},
		"the cluster is paused":  {Queued, []change{pauseCheck(condition.Paused)}, "wait:RestoreExpired save:Canceled"},
		"the pause is unknown":   {Queued, []change{pauseCheck(condition.StateUnreadable)}, "wait:StateUnreadable"},
		"the backup is gone":     {Queued, []change{backupGone}, "wait:RestoreBackupGone"},

		"nothing is terminated without the backup": {Stopping, []change{instance("running"), backupGone}, "wait:RestoreBackupGone"},
		"groups stop before instances":             {Stopping, []change{instance("running")}, "ScaleToZero Terminate wait:RestoreStopping"},
		"a group may still launch":                 {Stopping, []change{launching}, "ScaleToZero wait:RestoreStopping"},
		"volumes wait for instances":               {Stopping, []change{volumes(1), instance("shutting-down")}, "wait:RestoreStopping"},
		"but not in a dead zone":                   {Stopping, []change{volumes(1), instance("shutting-down"), after(5 * time.Minute)}, "Snapshot RetireVolume wait:RestoreStopping"},
		"one snapshot is enough":                   {Stopping, []change{volumes(1), snapshotted}, "RetireVolume wait:RestoreStopping"},
		"a snapshot may fail later":                {Stopping, []change{volumes(1), after(9 * time.Minute)}, "Snapshot? RetireVolume wait:RestoreStopping"},
		"AWS omits a volume":                       {Stopping, []change{unlisted}, "ScaleToZero wait:RestoreStopping"},
		"an operator is called":                    {Stopping, []change{unlisted, after(31 * time.Minute)}, "ScaleToZero wait:RestoreOverdue"},
		"the commands are written last":            {Stopping, nil, "ScaleToZero PutObject wait:RestoreStarting save:Restoring"},

		"the first member starts alone": {Restoring, []change{pending}, "CreateVolume StartGroup wait:RestoreStarting"},
		"the others wait for it":        {Restoring, []change{pending, volumes(1)}, "wait:RestoreStarting"},
		"and follow":                    {Restoring, []change{pending, volumes(1), attached}, "CreateVolume CreateVolume wait:RestoreStarting"}, //nolint:dupword // one action each
		"etcd-manager works":            {Restoring, []change{pending, volumes(3), hasQuorum}, "wait:RestoreRunning"},
		"the fence needs quorum":        {Restoring, []change{volumes(3)}, "wait:RestoreNoQuorum"},
		"and waits for a new node":      {Restoring, []change{volumes(3), hasQuorum, joining}, "wait:RestoreFencing"},
		"it is saved before it acts":    {Restoring, []change{volumes(3), hasQuorum}, "save:Restoring i-b"},
		"it terminates only its own":    {Restoring, []change{hasQuorum, fenced("i-b")}, "Terminate wait:RestoreFencing"},
		"the check needs quorum again":  {Restoring, []change{fenced("i-gone")}, "wait:RestoreNoQuorum"},
		"the data is checked last":      {Restoring, []change{hasQuorum, fenced("i-gone")}, "verify"},
	} {
		s := newSituation(t, c.phase)
		for _, change := range c.changes {
			change(s)
		}
		d := Next(s.Input, s.record)
		got := d.String()
		if d.Record.Phase != "" {
			got += " save:" + string(d.Record.Phase) + " " + strings.Join(d.Record.Fence.Instances, " ")
		}
		if d.Verify {
			got += " verify"
		}
		if got = strings.TrimSpace(got); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
