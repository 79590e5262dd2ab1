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

// A scenario is a world whose manifests a test can change, and which can inject more faults than dead instances.
type scenario struct {
	*world
	faults
	t *testing.T

	version, digest, paused string
	rollingUpdate           topology.RollingUpdate

	// bootFiles are the template versions whose boot files were saved, by zone letter.
	bootFiles map[string]string
	// completedHooks are the instances whose lifecycle hooks were completed. detached are the requests to detach a volume.
	completedHooks []string
	detached       []repair.Advice
	// failedTransfers are the numbers of the attempts to transfer leadership that failed.
	failedTransfers []int
	// endedHalts is [Input.EndedHalts].
	endedHalts map[topology.Ref]repair.Mark
	// adjust, if set, modifies each Run.
	adjust func(*Run)
}

// faults are the faults to inject. The zero value injects none.
type faults struct {
	// These functions modify the responses of AWS, etcd and Kubernetes.
	aws       func(*Facts)
	etcd      func(*etcdclient.Report)
	nodes     func(map[string]kube.Node)
	snapshots func(Backups)
	// failingCalls names the methods that return errRefused.
	failingCalls []string
	// pods are the pods that remain on a node after each drain attempt.
	pods       kube.Progress
	zoneDown   bool
	lastLaunch repair.Launch
	// oldInstanceState is the EC2 state of an instance that is in no group.
	oldInstanceState string
}

var (
	errRefused   = errors.New("access denied")
	blockedByPDB = kube.Progress{Blocked: []kube.BlockedPod{{Pod: "shop/db-0", Owner: "StatefulSet/db", Reason: "its budget allows no eviction"}}}
)

// newScenario returns a cluster that runs template version 1, and whose manifests specify the given version.
func newScenario(t *testing.T, version string) *scenario {
	t.Helper()
	s := &scenario{world: newWorld(t), t: t, version: version, digest: "first", bootFiles: map[string]string{}}
	t.Cleanup(func() { s.wantNoViolations(t) })
	return s
}

func (s *scenario) configureRun(r *Run) {
	r.Reader, r.Etcd, r.Nodes, r.Writer, r.Remover, r.Leadership = s, s, s, s, s, s
	if s.paused != "" {
		r.Paused = condition.Of(condition.Paused, "why", s.paused)
	}
	r.EndedHalts = s.endedHalts
	r.Digest, r.Rolling = s.digest, map[topology.Ref]topology.RollingUpdate{}
	for _, l := range zoneLetters {
		r.Rolling[groupIn(l)] = s.rollingUpdate
	}
	if s.adjust != nil {
		s.adjust(r)
	}
}

func (s *scenario) nextRun() *Run { return s.newRun(s.version, s.configureRun) }

// runMinutes reconciles once a minute for n minutes, and returns the last result.
func (s *scenario) runMinutes(n int) (last error) {
	for range n {
		last = s.reconcile(s.version, s.configureRun)
	}
	return last
}

// runUntil reconciles until goal returns true, and returns how long that took.
func (s *scenario) runUntil(goal func() bool) time.Duration {
	s.t.Helper()
	began := s.now
	for !goal() {
		if err := s.runMinutes(1); s.now.Sub(began) > 4*time.Hour {
			s.t.Fatalf("goal not reached after 4 hours; last reconcile: %v\n%s", err, s.world)
		}
	}
	return s.now.Sub(began)
}

func (s *scenario) anyTerminated() bool { return len(s.terminated) > 0 }

func (s *scenario) status(r *Run) Status {
	s.t.Helper()
	status, err := r.Status(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return status
}

func (s *scenario) repairs(r *Run) []Repair {
	s.t.Helper()
	repairs, err := r.Repair(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return repairs
}

func (s *scenario) marks(letter string) repair.Marks {
	return Input{Digest: s.digest, EndedHalts: s.endedHalts}.ReadMarks(groupIn(letter), s.zones[letter].marks)
}

// endHalt does what the planner does for a fix or a confirmed retry.
func (s *scenario) endHalt() {
	s.endedHalts = map[topology.Ref]repair.Mark{groupIn("a"): s.marks("a").Halt}
}

// blockMidDrain rolls until zone a is out of service, and a PodDisruptionBudget blocks its drain.
func (s *scenario) blockMidDrain() {
	s.t.Helper()
	s.pods = blockedByPDB
	s.runUntil(func() bool { return s.zones["a"].deregistered })
}

func (s *scenario) wantTerminated(ids ...string) {
	s.t.Helper()
	if !slices.Equal(s.terminated, ids) {
		s.t.Errorf("terminated %v, want %v\n%s", s.terminated, ids, s.world)
	}
}

func (s *scenario) wantInService(zones ...string) {
	s.t.Helper()
	for _, l := range zones {
		if i := s.zones[l]; i.deregistered || i.drained || i.leaving != "" {
			s.t.Errorf("%s is not in service:\n%s", i.id, s.world)
		}
	}
}

// waitReason returns the reason of a WaitError, and the zero value for any other error.
func waitReason(err error) condition.Condition {
	if wait, waits := errors.AsType[*condition.WaitError](err); waits {
		return wait.Reason
	}
	return condition.Condition{}
}

// A changeFault intercepts one change. It decides whether the change is made, and what the call returns.
type changeFault func(s *scenario, change func()) error

var callFailures = map[string]changeFault{
	"is refused":       func(*scenario, func()) error { return errRefused },
	"loses its answer": func(_ *scenario, change func()) error { change(); return errRefused },
}

// injectAtEveryChange runs a test once for each fault and each change that the test makes, with the fault injected at that
// change.
func injectAtEveryChange(t *testing.T, version string, all map[string]changeFault, test func(*scenario)) {
	t.Helper()
	for name, inject := range all {
		for n, injected := 1, true; injected && !t.Failed(); n++ {
			injected = false
			t.Run(fmt.Sprintf("change %d %s", n, name), func(t *testing.T) {
				s, count := newScenario(t, version), 0
				s.rollingUpdate.ReadyWithin = 5 * time.Minute // fewer reconciles that only wait
				s.intercept = func(change func()) error {
					if count++; count == n {
						injected = true
						return inject(s, change)
					}
					change()
					return nil
				}
				test(s)
			})
		}
	}
}

// setMemberHealth returns a function that sets the reported health of one member of one etcd cluster.
func setMemberHealth(etcd, letter string, h quorum.Health) func(*etcdclient.Report) {
	return func(r *etcdclient.Report) {
		if r.Name == etcd {
			r.Members[slices.Index(zoneLetters, letter)].Health = h
		}
	}
}

// modifyGroup returns a function that modifies what AWS reports about one group.
func modifyGroup(letter string, change func(*Group)) func(*Facts) {
	return func(f *Facts) {
		g := f.Groups[groupIn(letter).Name]
		change(&g)
		f.Groups[groupIn(letter).Name] = g
	}
}

func mainVolume(letter string) topology.Ref {
	return topology.Ref{Kind: topology.KindVolume, Name: letter + ".etcd-main"}
}

func (s *scenario) injectedError(method string) error {
	if slices.Contains(s.failingCalls, method) {
		return errRefused
	}
	return nil
}

func (s *scenario) Facts(ctx context.Context, groups []string, volumes, balancers []topology.Ref) (Facts, error) {
	f, _ := s.world.Facts(ctx, groups, volumes, balancers)
	if s.aws != nil {
		s.aws(&f)
	}
	return f, s.injectedError("Facts")
}

func (s *scenario) Observe(ctx context.Context, clusters []etcdclient.Cluster) []etcdclient.Report {
	reports := s.world.Observe(ctx, clusters)
	for i := range reports {
		if s.etcd != nil {
			s.etcd(&reports[i])
		}
	}
	return reports
}

func (s *scenario) Nodes(ctx context.Context) (map[string]kube.Node, error) {
	nodes, _ := s.world.Nodes(ctx)
	if s.nodes != nil {
		s.nodes(nodes)
	}
	return nodes, s.injectedError("Nodes")
}

func (s *scenario) Backups(ctx context.Context, etcds map[string]string) (Backups, error) {
	all, _ := s.world.Backups(ctx, etcds)
	if s.snapshots != nil {
		s.snapshots(all)
	}
	return all, s.injectedError("Backups")
}

func (s *scenario) BackUp(ctx context.Context, of Member, v Volume) error {
	if err := s.injectedError("BackUp"); err != nil {
		return err
	}
	if v.ID != "vol-"+of.Name+of.Etcd {
		s.t.Errorf("the snapshot of member %s of etcd %s was taken from %s, want the member's own volume", of.Name, of.Etcd, v.ID)
	}
	return s.world.BackUp(ctx, of, v)
}

func (s *scenario) DrainNode(ctx context.Context, group topology.Ref, n kube.Node) (kube.Progress, error) {
	_, err := s.world.DrainNode(ctx, group, n)
	return s.pods, errors.Join(err, s.injectedError("Drain"))
}

func (s *scenario) TransferLeadership(ctx context.Context, c etcdclient.Cluster, member string, attempt int) error {
	if err := s.injectedError("TransferLeadership"); err != nil && member == s.leader {
		s.failedTransfers = append(s.failedTransfers, attempt)
		return err
	}
	return s.world.TransferLeadership(ctx, c, member, attempt)
}

func (s *scenario) ArchiveBootFiles(_ context.Context, group topology.Ref, version string) error {
	return s.mutate(func() { s.bootFiles[letterOf(group.Name)] = version })
}

// UpdateGroup checks in every scenario that the rollback version is recorded before the group is updated (ADR 14 and 15).
func (s *scenario) UpdateGroup(ctx context.Context, group topology.AutoScalingGroup) error {
	if l := letterOf(group.Name); s.marks(l).RolledFrom.Version != "1" || s.bootFiles[l] != "1" {
		s.t.Errorf("group %s was updated before rollback version 1 was saved: tags %v, boot files of version %q", l, s.zones[l].marks, s.bootFiles[l])
	}
	return s.world.UpdateGroup(ctx, group)
}

func (s *scenario) ImageOf(_ context.Context, _ topology.Ref, version string) (string, error) {
	return "ami-" + version, nil
}

func (s *scenario) ZoneDown(context.Context, string) (bool, error) {
	return s.zoneDown, s.injectedError("ZoneDown")
}

func (s *scenario) LastLaunch(context.Context, string) (repair.Launch, error) {
	return s.lastLaunch, s.injectedError("LastLaunch")
}

func (s *scenario) DescribeState(context.Context, string) (string, time.Time, error) {
	return s.oldInstanceState, time.Time{}, s.injectedError("DescribeState")
}

func (s *scenario) Detach(_ context.Context, a repair.Advice, _ time.Time) error {
	return s.mutate(func() { s.detached = append(s.detached, a) })
}

func (s *scenario) CompleteHooks(_ context.Context, _ topology.Ref, live Group, _ map[string]kube.Node) error {
	for _, i := range live.Instances {
		if i.Lifecycle == "Terminating:Wait" {
			return s.mutate(func() { s.completedHooks = append(s.completedHooks, i.ID) })
		}
	}
	return nil
}
