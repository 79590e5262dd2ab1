package controlplane

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A world is an in-memory cluster with three control-plane nodes. It fakes AWS, etcd and Kubernetes, and records the safety
// invariants that each termination violates. Its clock advances between reconciles.
type world struct {
	want  topology.Topology
	now   time.Time
	zones map[string]*zoneState
	// goodVersions are the launch template versions whose instances become healthy.
	goodVersions map[string]bool
	leader       string
	// keepsLeading prevents the election that follows when the leader is down.
	keepsLeading bool
	backups      map[string]time.Time
	launches     int
	// changesLeft is how many more changes the process makes before it is killed. If negative, the process is never killed.
	changesLeft int
	terminated  []string
	violations  []string
	// intercept, if set, wraps each change. It can reject the change, lose the response, or inject a fault right afterwards.
	intercept func(change func()) error
}

// A zoneState is the Auto Scaling group of one zone, and its instance.
type zoneState struct {
	pinned string
	marks  topology.Tags
	instance
}

type instance struct {
	id, version         string
	launched            time.Time
	dead, deregistered  bool
	leaving, readyAfter string // tags
	etcdVersions        string
	transfers           string
	drained             bool
}

var (
	noon        = time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	zoneLetters = []string{"a", "b", "c"}
	api         = topology.Ref{Kind: topology.KindTargetGroup, Name: "api"}
)

func groupIn(letter string) topology.Ref {
	return topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "master-" + letter}
}

func letterOf(name string) string { return name[len(name)-1:] }

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{now: noon, zones: map[string]*zoneState{}, goodVersions: map[string]bool{"1": true, "2": true}, leader: "c", backups: map[string]time.Time{}, changesLeft: -1}
	var resources []topology.Resource
	for _, l := range zoneLetters {
		w.zones[l] = &zoneState{pinned: "1", marks: topology.Tags{}}
		w.launch(l)
		resources = append(resources, topology.AutoScalingGroup{Name: groupIn(l).Name, Role: topology.ControlPlane, Zones: []string{"1" + l}, TargetGroups: []topology.Ref{api}})
		for _, etcd := range []string{"events", "main"} {
			resources = append(resources, topology.Volume{Name: l + ".etcd-" + etcd, EtcdCluster: etcd, Member: l, Zone: "1" + l})
		}
	}
	var err error
	if w.want, err = topology.New(append(resources, topology.TargetGroup{Name: api.Name})...); err != nil {
		t.Fatal(err)
	}
	w.now = noon.Add(time.Hour)
	return w
}

// launch replaces the instance of a zone, as an Auto Scaling group does after a termination.
func (w *world) launch(letter string) {
	w.launches++
	s := w.zones[letter]
	s.instance = instance{id: fmt.Sprintf("i-%d%s", w.launches, letter), version: s.pinned, launched: w.now}
}

func (w *world) isUp(letter string) bool {
	i := w.zones[letter].instance
	return w.goodVersions[i.version] && !i.dead && w.now.Sub(i.launched) >= 3*time.Minute
}

// ready reports whether all control-plane nodes are up and in service.
func (w *world) ready() bool {
	return !slices.ContainsFunc(zoneLetters, func(l string) bool { return !w.isUp(l) || w.zones[l].deregistered || w.zones[l].leaving != "" })
}

// checkTermination records the invariants that are violated if the instance of the zone is terminated now.
func (w *world) checkTermination(letter string) {
	require := func(ok bool, what string) {
		if !ok {
			w.violations = append(w.violations, fmt.Sprintf("%s ends %s", w.zones[letter].id, what))
		}
	}
	for _, other := range zoneLetters {
		require(other == letter || w.isUp(other) && !w.zones[other].deregistered, "while "+other+" is away")
	}
	require(w.zones[letter].deregistered || !w.isUp(letter), "while clients are sent to it")
	require(w.zones[letter].drained || !w.isUp(letter), "with its pods")
	require(w.leader != letter, "and leads")
	for _, etcd := range []string{"events", "main"} {
		age := w.now.Sub(w.backups[etcd])
		require(age >= time.Minute && age <= topology.DefaultSnapshotMaxAge, "without a fresh snapshot of "+etcd)
	}
}

// newRun advances the clock by a minute, and returns the Run of the next reconcile. Its plan rolls every group to the version.
func (w *world) newRun(version string, change ...func(*Run)) *Run {
	w.now = w.now.Add(time.Minute)
	if !w.isUp(w.leader) && !w.keepsLeading { // etcd elects a new leader
		if i := slices.IndexFunc(zoneLetters, w.isUp); i >= 0 {
			w.leader = zoneLetters[i]
		}
	}
	r := &Run{
		Validator: noWorkloads{},
		Observer:  Observer{Cluster: "c.example.com", Reader: w, Etcd: w, Nodes: w, Now: func() time.Time { return w.now }},
		Input:     Input{Want: w.want, Have: w.want, Digest: "d", Marks: map[topology.Ref]topology.Tags{}},
		Writer:    w, Remover: w, Leadership: w, CheckPause: func(context.Context) error { return nil },
	}
	for _, l := range zoneLetters {
		s := w.zones[l]
		r.Marks[groupIn(l)] = maps.Clone(s.marks)
		if s.version != version {
			old := diff.OldInstance{Instance: topology.Instance{ID: s.id, Group: groupIn(l), Zone: "1" + l}}
			group, _ := w.want.Get(groupIn(l))
			field := map[bool]string{true: diff.InstancesField, false: "template"}[s.pinned == version]
			r.Plan.Changes = append(r.Plan.Changes, diff.Change{Ref: groupIn(l), Effect: diff.Roll, Want: group, Have: group, Fields: []diff.FieldChange{{Path: field}}, Old: []diff.OldInstance{old}})
		}
	}
	for _, c := range change {
		c(r)
	}
	return r
}

// reconcile runs the control-plane part of one reconcile. It keeps no state from earlier reconciles, like a restarted process.
func (w *world) reconcile(version string, change ...func(*Run)) error {
	r := w.newRun(version, change...)
	if _, err := r.Repair(context.Background()); err != nil {
		return err
	}
	for _, step := range order.Steps(r.Plan, r.InitialStatus().Order()) {
		if err := w.roll(r, step.Change); err != nil {
			return err
		}
	}
	s, err := r.Status(context.Background())
	if err != nil {
		return err
	}
	return errors.Join(r.FinishReplacements(context.Background(), s), r.ReturnToServiceExcept(context.Background(), s, topology.Ref{}))
}

func (w *world) roll(r *Run, c diff.Change) error {
	s, err := r.Status(context.Background())
	if err == nil {
		err = r.FinishReplacements(context.Background(), s)
	}
	if err != nil {
		return err
	}
	group, _ := topology.Find[topology.AutoScalingGroup](w.want, c.Ref)
	result, err := r.Replace(context.Background(), s, group)
	if result.Acted {
		r.MarkChanged()
	}
	return err
}

func (w *world) Facts(context.Context, []string, []topology.Ref, []topology.Ref) (Facts, error) {
	f := Facts{Groups: map[string]Group{}, Instances: map[string]Instance{}, Volumes: map[topology.Ref]Volume{}, Targets: map[topology.Ref]map[string]TargetState{api: {}}}
	for _, l := range zoneLetters {
		s := w.zones[l]
		f.Groups[groupIn(l).Name], _ = w.Group(context.Background(), groupIn(l).Name)
		i := Instance{
			Instance: repair.Instance{ID: s.id, Version: s.version, Launched: s.launched}, Zone: "1" + l,
			Address: netip.AddrFrom4([4]byte{10, 0, 0, l[0]}), HasReadyAfterTag: s.readyAfter != "", Transfers: ParseTransferAttempts(s.transfers),
			EtcdVersions: s.etcdVersions,
		}
		i.Leaving, _ = time.Parse(time.RFC3339, s.leaving)
		f.Instances[s.id] = i
		for _, etcd := range []string{"events", "main"} {
			f.Volumes[topology.Ref{Kind: topology.KindVolume, Name: l + ".etcd-" + etcd}] = Volume{
				ID: "vol-" + l + etcd, Attachments: []Attachment{{Instance: s.id, State: "attached", Since: s.launched}},
			}
		}
		if !s.deregistered {
			f.Targets[api][s.id] = TargetUnhealthy
			if w.isUp(l) {
				f.Targets[api][s.id] = TargetHealthy
			}
		}
	}
	return f, nil
}

func (w *world) Impaired(_ context.Context, id string) (bool, error) {
	return !w.isUp(letterOf(id)), nil
}
func (w *world) ZoneDown(context.Context, string) (bool, error) { return false, nil }
func (w *world) LastLaunch(context.Context, string) (repair.Launch, error) {
	return repair.Launch{}, nil
}
func (w *world) DescribeState(context.Context, string) (string, time.Time, error) {
	return "terminated", time.Time{}, nil
}

func (w *world) Observe(_ context.Context, clusters []etcdclient.Cluster) []etcdclient.Report {
	var reports []etcdclient.Report
	for _, c := range clusters {
		r := etcdclient.Report{Cluster: quorum.Cluster{Name: c.Name}, Leader: w.leader, Reasons: map[string]string{}, Unresponsive: map[string]bool{}, Listed: zoneLetters}
		for _, m := range c.Members {
			member := quorum.Member{Name: m.Name, Zone: m.Zone, Health: quorum.Healthy}
			if !w.isUp(m.Name) {
				member.Health, r.Unresponsive[m.Name] = quorum.Unhealthy, true
			}
			r.Members = append(r.Members, member)
		}
		reports = append(reports, r)
	}
	return reports
}

func (w *world) Nodes(context.Context) (map[string]kube.Node, error) {
	nodes := map[string]kube.Node{}
	for _, l := range zoneLetters {
		nodes[w.zones[l].id] = kube.Node{Name: "node-" + l, Instance: w.zones[l].id, Ready: w.isUp(l)}
	}
	return nodes, nil
}

func (w *world) Readiness(_ context.Context, node string) kube.Readiness {
	return kube.Readiness{Known: true, Ready: w.isUp(letterOf(node))}
}

var errKilled = errors.New("the process was killed")

// mutate makes a change, unless the process has been killed.
func (w *world) mutate(change func()) error {
	if w.changesLeft == 0 {
		return errKilled
	}
	w.changesLeft--
	if w.intercept != nil {
		return w.intercept(change)
	}
	change()
	return nil
}

func (w *world) DrainNode(_ context.Context, _ topology.Ref, node kube.Node) (kube.Progress, error) {
	return kube.Progress{}, w.mutate(func() { w.zones[letterOf(node.Name)].drained = true })
}

func (w *world) PostponeDrain(ctx context.Context, node kube.Node) error {
	return w.Uncordon(ctx, node)
}

func (w *world) Uncordon(_ context.Context, node kube.Node) error {
	return w.mutate(func() { w.zones[letterOf(node.Name)].drained = false })
}

func (w *world) TransferLeadership(_ context.Context, _ etcdclient.Cluster, member string, _ int) error {
	return w.mutate(func() {
		if i := slices.IndexFunc(zoneLetters, func(l string) bool { return l != member && w.isUp(l) }); member == w.leader && i >= 0 {
			w.leader = zoneLetters[i]
		}
	})
}

func (w *world) Group(_ context.Context, name string) (Group, error) {
	s := w.zones[letterOf(name)]
	return Group{Instances: []GroupInstance{{s.id, "InService", "Healthy"}}, Marks: maps.Clone(s.marks), UsesLaunchTemplate: true, Pinned: s.pinned, Desired: 1}, nil
}

func (w *world) Mark(_ context.Context, group, key string, value repair.Mark) error {
	return w.mutate(func() { w.zones[letterOf(group)].marks[key] = value.String() })
}

func (w *world) Unmark(_ context.Context, group string, keys []string) error {
	return w.mutate(func() {
		for _, key := range keys {
			delete(w.zones[letterOf(group)].marks, key)
		}
	})
}

func (w *world) ArchiveBootFiles(context.Context, topology.Ref, string) error {
	return w.mutate(func() {})
}
func (w *world) UpdateGroup(_ context.Context, group topology.AutoScalingGroup) error {
	return w.RollBack(context.Background(), group.Name, "2")
}
func (w *world) RollBack(_ context.Context, group, version string) error {
	return w.mutate(func() { w.zones[letterOf(group)].pinned = version })
}
func (w *world) ImageOf(context.Context, topology.Ref, string) (string, error) { return "", nil }

func (w *world) TagInstance(_ context.Context, id, key, value string) error {
	s := w.zones[letterOf(id)]
	tags := map[string]*string{
		topology.TagLeaving: &s.leaving, topology.TagReadyAfter: &s.readyAfter, topology.TagLeadershipTransfer: &s.transfers, topology.TagEtcdVersions: &s.etcdVersions,
	}
	return w.mutate(func() { *tags[key] = value })
}

func (w *world) UntagInstance(ctx context.Context, id, key string) error {
	return w.TagInstance(ctx, id, key, "")
}

func (w *world) Deregister(_ context.Context, _ topology.Ref, id string) error {
	return w.mutate(func() { w.zones[letterOf(id)].deregistered = true })
}

func (w *world) Register(_ context.Context, _ topology.Ref, id string) error {
	return w.mutate(func() { w.zones[letterOf(id)].deregistered = false })
}

func (w *world) Terminate(_ context.Context, id string) error {
	return w.mutate(func() {
		w.checkTermination(letterOf(id))
		w.terminated = append(w.terminated, id)
		w.launch(letterOf(id))
	})
}

func (w *world) CompleteHooks(context.Context, topology.Ref, Group, map[string]kube.Node) error {
	return nil
}
func (w *world) Detach(context.Context, repair.Advice, time.Time) error { return nil }

func (w *world) Backups(context.Context, map[string]string) (Backups, error) {
	var all Backups
	for _, etcd := range slices.Sorted(maps.Keys(w.backups)) {
		b := Backup{ID: "snap-" + etcd, Etcd: etcd, Started: w.backups[etcd], State: BackupPending}
		if w.now.Sub(b.Started) >= time.Minute {
			b.State = BackupCompleted
		}
		all = append(all, b)
	}
	return all, nil
}

func (w *world) BackUp(_ context.Context, of Member, _ Volume) error {
	return w.mutate(func() { w.backups[of.Etcd] = w.now })
}
func (w *world) Prune(context.Context, Backups, string) error { return nil }

// noWorkloads is the validator of a cluster whose pods are all healthy.
type noWorkloads struct{}

func (noWorkloads) MayReplace(topology.Ref, string, bool) (wait condition.Condition) { return wait }
func (noWorkloads) RecordDrain(context.Context, kube.Node) error                     { return nil }
func (noWorkloads) ChangedAddons() []string                                          { return nil }
func (noWorkloads) Health(topology.Ref) repair.Health                                { return repair.Health{} }
