package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/node"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kubesim"
)

// A world is an in-memory cluster with three control-plane nodes. It fakes AWS and etcd, and records the safety
// invariants that each termination violates. Its clock advances between reconciles.
type world struct {
	// The methods that the control plane does not use are missing.
	actual.Reader

	// halts are those that the repairs of all reconciles have reported.
	halts []Repair

	// kubernetes is the fake that instances join, and client is the product's client for it.
	kubernetes *kubesim.Cluster
	client     kubeclient.Cluster
	// admit, if set, is called before each request to Kubernetes. Its error fails the request.
	admit func(*http.Request) error
	// drainsItself is set if the node termination handler drains the nodes.
	drainsItself bool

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
	node                *kubesim.Node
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
	clock := func() time.Time { return w.now }
	w.kubernetes = kubesim.New(kubesim.Config{Now: clock, PodShutdown: 24 * time.Hour, NoCoreDNS: true}) // no test outlasts an evicted pod
	w.client = kubeclient.New(kubesim.NewClientset(http.HandlerFunc(w.serveKubernetes)), clock)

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
	w.kubernetes.DeleteNode(s.id)
	s.instance = instance{id: fmt.Sprintf("i-%d%s", w.launches, letter), version: s.pinned, launched: w.now}

	isUp := func() bool { return w.isUp(letter) }
	s.node = w.kubernetes.AddNode(kubesim.Machine{
		Host:        awssim.Guest{InstanceID: s.id, InstanceType: "t3.medium", Zone: "1" + letter},
		Config:      kubesim.NewNodeConfig(kubesim.RoleControlPlane, "1.34.2"),
		KubeletUp:   isUp,
		APIServerUp: isUp,
	})
	s.node.Register()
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
	require(w.kubernetes.IsDrained(w.zones[letter].id) || w.drainsItself || !w.isUp(letter), "with its pods")
	require(w.leader != letter, "and leads")
	for _, etcd := range []string{"events", "main"} {
		age := w.now.Sub(w.backups[etcd])
		require(age >= time.Minute && age <= topology.DefaultSnapshotMaxAge, "without a fresh snapshot of "+etcd)
	}
}

// newRun advances the clock by a minute, and returns the input of the next reconcile. Its plan rolls every group to the version.
func (w *world) newRun(version string, change ...func(*run)) *run {
	w.now = w.now.Add(time.Minute)
	if !w.isUp(w.leader) && !w.keepsLeading { // etcd elects a new leader
		if i := slices.IndexFunc(zoneLetters, w.isUp); i >= 0 {
			w.leader = zoneLetters[i]
		}
	}
	r := &run{reader: w, calls: w, write: w.write}
	r.cfg = Config{Cluster: "c.example.com", Etcd: w, Kubernetes: w.client, Now: func() time.Time { return w.now }, CheckPause: NeverPaused}
	r.Cluster = input.Cluster{Mode: input.ModeApply, Target: input.Target{Want: w.want}, Digest: "d"}
	r.State = actual.State{Topology: w.want, Facts: actual.Facts{Marks: map[topology.Ref]groupstatus.Marks{}}}
	for _, l := range zoneLetters {
		s := w.zones[l]
		r.Facts.Marks[groupIn(l)] = groupstatus.ParseMarks(s.marks)
		r.Instances = append(r.Instances, topology.Instance{ID: s.id, Group: groupIn(l), Role: topology.ControlPlane, State: "running", Launched: s.launched})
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

func (w *world) ControlPlane(context.Context, topology.Topology, topology.Bindings) (actual.Resources, error) {
	f := actual.Resources{Groups: map[string]actual.Group{}, Instances: map[string]actual.Instance{}, Volumes: map[topology.Ref]actual.Volume{}, Targets: map[topology.Ref]map[string]actual.TargetState{api: {}}}
	for _, l := range zoneLetters {
		s := w.zones[l]
		f.Groups[groupIn(l).Name], _ = w.Group(context.Background(), groupIn(l).Name)
		i := actual.Instance{
			ID: s.id, Version: s.version, Launched: s.launched, Zone: "1" + l,
			Address: netip.AddrFrom4([4]byte{10, 0, 0, l[0]}), HasReadyAfterTag: s.readyAfter != "", Transfers: actual.ParseTransferAttempts(s.transfers),
			EtcdVersions: s.etcdVersions,
		}
		i.Leaving, _ = time.Parse(time.RFC3339, s.leaving)
		f.Instances[s.id] = i
		for _, etcd := range []string{"events", "main"} {
			f.Volumes[topology.Ref{Kind: topology.KindVolume, Name: l + ".etcd-" + etcd}] = actual.Volume{
				ID: "vol-" + l + etcd, Attachments: []actual.Attachment{{Instance: s.id, State: "attached", Since: s.launched}},
			}
		}
		if !s.deregistered {
			f.Targets[api][s.id] = actual.TargetUnhealthy
			if w.isUp(l) {
				f.Targets[api][s.id] = actual.TargetHealthy
			}
		}
	}
	return f, nil
}

func (w *world) ZoneDown(context.Context, string) (bool, error) { return false, nil }

func (w *world) LastLaunch(context.Context, string) (actual.Launch, error) {
	return actual.Launch{}, nil
}

func (w *world) DescribeState(context.Context, string) (string, time.Time, error) {
	return "terminated", time.Time{}, nil
}

func (w *world) Observe(_ context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	var reports []etcdstatus.Report
	for _, c := range clusters {
		r := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: c.Name}, Leader: w.leader, Reasons: map[string]string{}, Unresponsive: map[string]bool{}, Listed: zoneLetters}
		for _, m := range c.Members {
			member := topology.EtcdMember{Name: m.Name, Zone: m.Zone, Health: topology.MemberHealthy}
			if !w.isUp(m.Name) {
				member.Health, r.Unresponsive[m.Name] = topology.MemberUnhealthy, true
			}
			r.Members = append(r.Members, member)
		}
		reports = append(reports, r)
	}
	return reports
}

// serveKubernetes answers whichever nodes are down, so that tests can combine an outage of the API with any other fault.
func (w *world) serveKubernetes(response http.ResponseWriter, r *http.Request) {
	if w.admit != nil {
		if err := w.admit(r); err != nil {
			kubesim.WriteError(response, apierrors.NewServiceUnavailable(err.Error()))
			return
		}
	}
	w.zones["a"].node.ServeHTTP(response, r)
}

func (w *world) isCordoned(letter string) bool {
	return slices.ContainsFunc(w.kubernetes.Nodes(), func(n corev1.Node) bool { return n.Name == w.zones[letter].id && n.Spec.Unschedulable })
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

// mutateKubernetes counts a call of the client as one change, however many requests it sends.
func (w *world) mutateKubernetes(call func() error) error {
	var callErr error
	if err := w.mutate(func() { callErr = call() }); err != nil {
		return err
	}
	return callErr
}

func (w *world) DrainNode(ctx context.Context, _ topology.Ref, node kube.Node) (progress kubeclient.Progress, err error) {
	err = w.mutateKubernetes(func() (err error) {
		progress, err = w.client.Drain(ctx, node, kubeclient.DrainOptions{})
		return err
	})
	return progress, err
}

func (w *world) PostponeDrain(ctx context.Context, node kube.Node) error {
	return w.mutateKubernetes(func() error { return w.client.PostponeDrain(ctx, node) })
}

func (w *world) Uncordon(ctx context.Context, node kube.Node) error {
	return w.mutateKubernetes(func() error { return w.client.Uncordon(ctx, node) })
}

func (w *world) TransferLeadership(_ context.Context, _ etcdstatus.Cluster, member string, _ int) error {
	return w.mutate(func() {
		if i := slices.IndexFunc(zoneLetters, func(l string) bool { return l != member && w.isUp(l) }); member == w.leader && i >= 0 {
			w.leader = zoneLetters[i]
		}
	})
}

func (w *world) Group(_ context.Context, name string) (actual.Group, error) {
	s := w.zones[letterOf(name)]
	return actual.Group{Instances: []actual.GroupInstance{{ID: s.id, Lifecycle: "InService", Health: "Healthy"}}, Marks: groupstatus.ParseMarks(s.marks), UsesLaunchTemplate: true, Version: s.pinned, Desired: 1}, nil
}

func (w *world) ImageOf(context.Context, string, string) (string, error) { return "", nil }

func (w *world) TagInstance(_ context.Context, id, key, value string) error {
	s := w.zones[letterOf(id)]
	tags := map[string]*string{
		topology.TagLeaving: &s.leaving, topology.TagReadyAfter: &s.readyAfter, topology.TagLeadershipTransfer: &s.transfers, topology.TagEtcdVersions: &s.etcdVersions,
	}
	return w.mutate(func() { *tags[key] = value })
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

func (w *world) CompleteHooks(context.Context, topology.Ref, actual.Group, map[string]kube.Node) error {
	return nil
}

func (w *world) Snapshots(context.Context) (actual.Snapshots, error) {
	var all actual.Snapshots
	for _, etcd := range slices.Sorted(maps.Keys(w.backups)) {
		b := actual.Snapshot{ID: "snap-" + etcd, Volume: "vol-b" + etcd, IsRoutine: true, Etcd: etcd, Time: w.backups[etcd], State: actual.SnapshotPending}
		if w.now.Sub(b.Time) >= time.Minute {
			b.State = actual.SnapshotCompleted
		}
		all = append(all, b)
	}
	return all, nil
}

// A run is one reconcile. A test may change it until start is called.
type run struct {
	Input
	cfg    Config
	reader actual.Reader
	calls  node.Calls
	write  func(context.Context, action.Action) error
	// recent is the planner's observation. record is that of the rollout, if the test validates one.
	recent *actual.ControlPlane
	record *rollout.Record
	plan   *planRun
}

// withoutWorkloads skips the lists that only the validation of a rollout reads. They would take a third of the tests' time.
type withoutWorkloads struct{ Kubernetes }

func (withoutWorkloads) Pods(context.Context, string) ([]kube.Pod, error) { return nil, nil }

func (withoutWorkloads) CriticalWorkloads(context.Context, string) ([]kube.Workload, error) {
	return nil, nil
}

// start observes the world, the first time that it is called.
func (r *run) start() *planRun {
	if r.plan != nil {
		return r.plan
	}
	observer := actual.Observer{Cluster: r.cfg.Cluster, AWS: r.reader, Etcd: r.cfg.Etcd, Kubernetes: r.cfg.Kubernetes, Now: r.cfg.Now}
	if r.record == nil && r.cfg.Kubernetes != nil {
		observer.Kubernetes = withoutWorkloads{r.cfg.Kubernetes}
	}
	r.Cluster = r.WithObservation(observer.Observe(context.Background(), actual.Request{State: r.State, Want: r.Want, Groups: true, Recent: r.recent}))
	r.Dispositions = input.ListDispositions(r.Plan, r.Instances)
	r.Cluster = r.WithMachines(func(string) bool { return true })
	if r.record != nil {
		r.Cluster, r.Rollout = rollout.Advance(r.Cluster, rollout.Checks{}, *r.record)
		*r.record = *r.Rollout.Record
		r.SaveRollout = func(_ context.Context, saved rollout.Record) error { *r.record = saved; return nil }
	}
	e := newExecutor(r.cfg, r.reader, r.Input)
	e.calls, e.write = r.calls, r.write
	r.plan = e.newPlanRun(repairResult{})
	return r.plan
}

func (r *run) Repair(ctx context.Context) ([]Repair, error) {
	e := r.start()
	if r.Health == nil {
		return nil, r.ControlPlaneErr
	}
	r.plan = e.newPlanRun(e.repairGroups(ctx, r.Cluster))
	return r.plan.repairs, nil
}

// reconcile runs the control-plane part of one reconcile. It keeps no state from earlier reconciles, like a restarted process.
func (w *world) reconcile(version string, change ...func(*run)) error {
	ctx := context.Background()
	r := w.newRun(version, change...)
	repairs, err := r.Repair(ctx)
	if err != nil {
		return err
	}
	for _, repair := range repairs {
		if repair.Verb == action.VerbHalt {
			w.halts = append(w.halts, repair)
		}
	}
	for _, step := range order.Steps(r.Plan, order.StatusOf(*r.Health)) {
		if err := w.roll(r, step.Change); err != nil {
			return err
		}
	}
	current, err := r.plan.currentControlPlane(ctx)
	return errors.Join(err, r.plan.controlPlaneNodes(ctx).ReturnToServiceExcept(ctx, current, topology.Ref{}))
}

func (w *world) roll(r *run, c diff.Change) error {
	var out Outcome
	return r.start().newRunner().runPart(context.Background(), &out, func(ctx context.Context) error {
		return r.plan.runStep(ctx, order.Step{Change: c}, &out)
	})
}

func (w *world) write(ctx context.Context, a action.Action) error {
	switch a := a.(type) {
	case action.Mark:
		return w.mutate(func() { w.zones[letterOf(a.Group)].marks[a.Key] = a.Value.String() })
	case action.Unmark:
		return w.mutate(func() {
			maps.DeleteFunc(w.zones[letterOf(a.Group)].marks, func(key, _ string) bool { return slices.Contains(a.Keys, key) })
		})
	case action.FollowLatest:
		return w.mutate(func() { w.zones[letterOf(a.Group.Name)].pinned = "2" })
	case action.CopyTemplate:
		return w.mutate(func() { w.zones[letterOf(a.Group)].pinned = a.Version })
	case action.TagInstance:
		return w.TagInstance(ctx, a.Instance, a.Key, a.Value)
	case action.UntagInstance:
		return w.TagInstance(ctx, a.Instance, a.Key, "")
	case action.Snapshot:
		return w.mutate(func() { w.backups[a.Etcd] = w.now })
	case action.ArchiveBootFiles, action.CorrectBootFiles:
		return w.mutate(func() {})
	case action.PruneSnapshots:
		return nil
	}
	w.violations = append(w.violations, fmt.Sprintf("unexpected %T", a))
	return nil
}

func (w *world) StatusChecks(_ context.Context, ids ...string) map[string]actual.StatusCheck {
	checks := map[string]actual.StatusCheck{}
	for _, id := range ids {
		checks[id] = actual.StatusCheck{Impaired: !w.isUp(letterOf(id))}
	}
	return checks
}

func (w *world) IsImageGone(context.Context, string) bool { return false }
