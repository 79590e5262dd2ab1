package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/topology"
)

// A scene is a world with manifests that a test can change, and with more kinds of trouble than dead instances.
type scene struct {
	*world
	trouble
	t *testing.T

	version, digest, paused string
	pace                    topology.RollingUpdate

	// bootFiles are the template versions whose boot files were saved, by zone letter.
	bootFiles map[string]string
	// hooks are the instances whose lifecycle hooks were completed, and detached the requests to detach a volume.
	hooks    []string
	detached []repair.Advice
	// failedTransfers are the numbers of the attempts to transfer leadership that failed.
	failedTransfers []int
	// endedHalts is [Input.EndedHalts].
	endedHalts map[topology.Ref]repair.Mark
	// adjust, if set, changes each run.
	adjust func(*Run)
}

// The zero trouble is none.
type trouble struct {
	// These change what AWS, etcd and Kubernetes answer.
	aws       func(*Facts)
	etcd      func(*etcdclient.Report)
	nodes     func(map[string]kube.Node)
	snapshots func(Backups)
	// fails are the methods that return errRefused.
	fails []string
	// pods are those that do not leave a node.
	pods       kube.Progress
	zoneDown   bool
	lastLaunch repair.Launch
	// holder is EC2's state of an instance that is in no group.
	holder string
}

var (
	errRefused = errors.New("access denied")
	budget     = kube.Progress{Blocked: []kube.BlockedPod{{Pod: "shop/db-0", Owner: "StatefulSet/db", Reason: "its budget allows no eviction"}}}
)

// newScene runs version 1, and its manifests want the given one.
func newScene(t *testing.T, version string) *scene {
	t.Helper()
	s := &scene{world: newWorld(t), t: t, version: version, digest: "first", bootFiles: map[string]string{}}
	t.Cleanup(func() { s.keptItsPromises(t) })
	return s
}

func (s *scene) wire(r *Run) {
	r.Reader, r.Etcd, r.Nodes, r.Writer, r.Remover, r.Leadership = s, s, s, s, s, s
	if s.paused != "" {
		r.Paused = condition.Of(condition.Paused, "why", s.paused)
	}
	r.EndedHalts = s.endedHalts
	r.Digest, r.Rolling = s.digest, map[topology.Ref]topology.RollingUpdate{}
	for _, l := range letters {
		r.Rolling[groupIn(l)] = s.pace
	}
	if s.adjust != nil {
		s.adjust(r)
	}
}

func (s *scene) next() *Run { return s.run(s.version, s.wire) }

// minutes reconciles once a minute, and returns the last outcome.
func (s *scene) minutes(n int) (last error) {
	for range n {
		last = s.reconcile(s.version, s.wire)
	}
	return last
}

// reach reconciles until the goal is reached, and returns how long that took.
func (s *scene) reach(goal func() bool) time.Duration {
	s.t.Helper()
	began := s.now
	for !goal() {
		if err := s.minutes(1); s.now.Sub(began) > 4*time.Hour {
			s.t.Fatalf("stuck at: %v\n%s", err, s.world)
		}
	}
	return s.now.Sub(began)
}

func (s *scene) oneEnded() bool { return len(s.ended) > 0 }

func (s *scene) status(r *Run) Status {
	s.t.Helper()
	status, err := r.Status(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return status
}

func (s *scene) repairs(r *Run) []Repair {
	s.t.Helper()
	repairs, err := r.Repair(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return repairs
}

func (s *scene) marks(letter string) repair.Marks {
	return Input{Digest: s.digest, EndedHalts: s.endedHalts}.ReadMarks(groupIn(letter), s.sites[letter].marks)
}

// endHalt does what the planner does for a fix or a confirmed retry.
func (s *scene) endHalt() {
	s.endedHalts = map[topology.Ref]repair.Mark{groupIn("a"): s.marks("a").Halt}
}

// halfway takes zone a out of service, where a disruption budget stops its drain.
func (s *scene) halfway() {
	s.t.Helper()
	s.pods = budget
	s.reach(func() bool { return s.sites["a"].out })
}

func (s *scene) wantEnded(ids ...string) {
	s.t.Helper()
	if !slices.Equal(s.ended, ids) {
		s.t.Errorf("terminated %v, want %v\n%s", s.ended, ids, s.world)
	}
}

func (s *scene) wantInService(zones ...string) {
	s.t.Helper()
	for _, l := range zones {
		if i := s.sites[l]; i.out || i.drained || i.leaving != "" {
			s.t.Errorf("%s is not in service:\n%s", i.id, s.world)
		}
	}
}

// reasonOf is zero unless the error is a wait.
func reasonOf(err error) condition.Condition {
	if wait, waits := errors.AsType[*condition.WaitError](err); waits {
		return wait.Reason
	}
	return condition.Condition{}
}

// A mishap takes the place of one change.
type mishap func(s *scene, change func()) error

var mishaps = map[string]mishap{
	"is refused":       func(*scene, func()) error { return errRefused },
	"loses its answer": func(_ *scene, change func()) error { change(); return errRefused },
}

// atEveryChange plays a story again and again: each mishap hits its first change, then its second, up to its last.
func atEveryChange(t *testing.T, version string, all map[string]mishap, story func(*scene)) {
	t.Helper()
	for name, happen := range all {
		for n, hit := 1, true; hit && !t.Failed(); n++ {
			hit = false
			t.Run(fmt.Sprintf("change %d %s", n, name), func(t *testing.T) {
				s, count := newScene(t, version), 0
				s.pace.ReadyWithin = 5 * time.Minute // fewer reconciles that only wait
				s.around = func(change func()) error {
					if count++; count == n {
						hit = true
						return happen(s, change)
					}
					change()
					return nil
				}
				story(s)
			})
		}
	}
}

// memberIs changes what is reported of one member of one etcd cluster.
func memberIs(etcd, letter string, h quorum.Health) func(*etcdclient.Report) {
	return func(r *etcdclient.Report) {
		if r.Name == etcd {
			r.Members[slices.Index(letters, letter)].Health = h
		}
	}
}

// groupIs changes what AWS says of one group.
func groupIs(letter string, change func(*Group)) func(*Facts) {
	return func(f *Facts) {
		g := f.Groups[groupIn(letter).Name]
		change(&g)
		f.Groups[groupIn(letter).Name] = g
	}
}

func mainVolume(letter string) topology.Ref {
	return topology.Ref{Kind: topology.KindVolume, Name: letter + ".etcd-main"}
}

func (s *scene) failure(method string) error {
	if slices.Contains(s.fails, method) {
		return errRefused
	}
	return nil
}

func (s *scene) Facts(ctx context.Context, groups []string, volumes, balancers []topology.Ref) (Facts, error) {
	f, _ := s.world.Facts(ctx, groups, volumes, balancers)
	if s.aws != nil {
		s.aws(&f)
	}
	return f, s.failure("Facts")
}

func (s *scene) Observe(ctx context.Context, clusters []etcdclient.Cluster) []etcdclient.Report {
	reports := s.world.Observe(ctx, clusters)
	for i := range reports {
		if s.etcd != nil {
			s.etcd(&reports[i])
		}
	}
	return reports
}

func (s *scene) Nodes(ctx context.Context) (map[string]kube.Node, error) {
	nodes, _ := s.world.Nodes(ctx)
	if s.nodes != nil {
		s.nodes(nodes)
	}
	return nodes, s.failure("Nodes")
}

func (s *scene) Backups(ctx context.Context, etcds map[string]string) (Backups, error) {
	all, _ := s.world.Backups(ctx, etcds)
	if s.snapshots != nil {
		s.snapshots(all)
	}
	return all, s.failure("Backups")
}

func (s *scene) BackUp(ctx context.Context, of Member, v Volume) error {
	if err := s.failure("BackUp"); err != nil {
		return err
	}
	if v.ID != "vol-"+of.Name+of.Etcd {
		s.t.Errorf("the snapshot of member %s of etcd %s is taken from %s", of.Name, of.Etcd, v.ID)
	}
	return s.world.BackUp(ctx, of, v)
}

func (s *scene) DrainNode(ctx context.Context, group topology.Ref, n kube.Node) (kube.Progress, error) {
	_, err := s.world.DrainNode(ctx, group, n)
	return s.pods, errors.Join(err, s.failure("Drain"))
}

func (s *scene) TransferLeadership(ctx context.Context, c etcdclient.Cluster, member string, attempt int) error {
	if err := s.failure("TransferLeadership"); err != nil && member == s.leader {
		s.failedTransfers = append(s.failedTransfers, attempt)
		return err
	}
	return s.world.TransferLeadership(ctx, c, member, attempt)
}

func (s *scene) ArchiveBootFiles(_ context.Context, group topology.Ref, version string) error {
	return s.do(func() { s.bootFiles[letterOf(group.Name)] = version })
}

// UpdateGroup checks in every story that the way back is recorded before the pin moves (ADR 14 and 15).
func (s *scene) UpdateGroup(ctx context.Context, group topology.AutoScalingGroup) error {
	if l := letterOf(group.Name); s.marks(l).RolledFrom.Version != "1" || s.bootFiles[l] != "1" {
		s.t.Errorf("the pin of %s moves with no way back: tags %v, boot files of version %q", l, s.sites[l].marks, s.bootFiles[l])
	}
	return s.world.UpdateGroup(ctx, group)
}

func (s *scene) ImageOf(_ context.Context, _ topology.Ref, version string) (string, error) {
	return "ami-" + version, nil
}

func (s *scene) ZoneDown(context.Context, string) (bool, error) {
	return s.zoneDown, s.failure("ZoneDown")
}

func (s *scene) LastLaunch(context.Context, string) (repair.Launch, error) {
	return s.lastLaunch, s.failure("LastLaunch")
}

func (s *scene) DescribeState(context.Context, string) (string, time.Time, error) {
	return s.holder, time.Time{}, s.failure("DescribeState")
}

func (s *scene) Detach(_ context.Context, a repair.Advice, _ time.Time) error {
	return s.do(func() { s.detached = append(s.detached, a) })
}

func (s *scene) CompleteHooks(_ context.Context, _ topology.Ref, live Group, _ map[string]kube.Node) error {
	for _, i := range live.Instances {
		if i.Lifecycle == "Terminating:Wait" {
			return s.do(func() { s.hooks = append(s.hooks, i.ID) })
		}
	}
	return nil
}
