package apply

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/kubesim"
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
	detached       []action.DetachVolume
	// failedTransfers are the numbers of the attempts to transfer leadership that failed.
	failedTransfers []int
	// endedHalts is [input.Target.EndedHalts].
	endedHalts map[topology.Ref]groupstatus.Halt
	// adjust, if set, modifies each Run.
	adjust func(*run)

	mu       sync.Mutex // requests to Kubernetes are concurrent
	injected kubernetesFaults
}

// faults are the faults to inject. The zero value injects none.
type faults struct {
	// These functions modify the responses of AWS and etcd.
	aws       func(*actual.Resources)
	etcd      func(*etcdstatus.Report)
	snapshots func(actual.Snapshots)
	// failingCalls names the methods that return errRefused.
	failingCalls []string
	kubernetesFaults
	zoneDown   bool
	lastLaunch actual.Launch
	// oldInstanceState is the EC2 state of an instance that is in no group.
	oldInstanceState string
}

// kubernetesFaults take effect with the next request to Kubernetes.
type kubernetesFaults struct {
	// missingNode and silentKubelet are instance IDs.
	missingNode, silentKubelet string
	pods                       podFault
}

// A podFault gives each node a pod of the StatefulSet db that keeps its drain from finishing.
type podFault int

const (
	noPods podFault = iota
	blockedByPDB
	slowShutdown
)

var errRefused = errors.New("access denied")

// newScenario returns a cluster that runs template version 1, and whose manifests specify the given version.
func newScenario(t *testing.T, version string) *scenario {
	t.Helper()
	s := &scenario{world: newWorld(t), t: t, version: version, digest: "first", bootFiles: map[string]string{}}
	s.admit = s.admitRequest
	t.Cleanup(func() { s.wantNoViolations(t) })
	return s
}

func (s *scenario) configureRun(r *run) {
	r.reader, r.cfg.Etcd, r.calls, r.write = s, s, s, s.write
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

func (s *scenario) nextRun() *run { return s.newRun(s.version, s.configureRun) }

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

func (s *scenario) status(r *run) health.ControlPlane {
	s.t.Helper()
	status, err := r.start().gate.Current(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return status
}

func (s *scenario) repairs(r *run) []Repair {
	s.t.Helper()
	repairs, err := r.Repair(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return repairs
}

func (s *scenario) marks(letter string) groupstatus.Marks {
	return input.Cluster{Digest: s.digest, Target: input.Target{EndedHalts: s.endedHalts}}.ReadMarks(groupIn(letter), groupstatus.ParseMarks(s.zones[letter].marks))
}

// endHalt does what the planner does for a fix or a confirmed retry.
func (s *scenario) endHalt() {
	s.endedHalts = map[topology.Ref]groupstatus.Halt{groupIn("a"): s.marks("a").Halt}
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
		if i := s.zones[l]; i.deregistered || s.isCordoned(l) || i.leaving != "" {
			s.t.Errorf("%s is not in service:\n%s", i.id, s.world)
		}
	}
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
func setMemberHealth(etcd, letter string, h topology.MemberHealth) func(*etcdstatus.Report) {
	return func(r *etcdstatus.Report) {
		if r.Name == etcd {
			r.Members[slices.Index(zoneLetters, letter)].Health = h
		}
	}
}

// modifyGroup returns a function that modifies what AWS reports about one group.
func modifyGroup(letter string, change func(*actual.Group)) func(*actual.Resources) {
	return func(f *actual.Resources) {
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

func (s *scenario) ControlPlane(ctx context.Context, want topology.Topology, ids topology.Bindings) (actual.Resources, error) {
	f, _ := s.world.ControlPlane(ctx, want, ids)
	if s.aws != nil {
		s.aws(&f)
	}
	return f, s.injectedError("Facts")
}

func (s *scenario) Observe(ctx context.Context, clusters []etcdstatus.Cluster) []etcdstatus.Report {
	reports := s.world.Observe(ctx, clusters)
	for i := range reports {
		if s.etcd != nil {
			s.etcd(&reports[i])
		}
	}
	return reports
}

func (s *scenario) admitRequest(r *http.Request) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.injected != s.kubernetesFaults {
		s.injectKubernetesFaults()
		s.injected = s.kubernetesFaults
	}

	if r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/api/v1/nodes") {
		return s.injectedError("Nodes")
	}
	return nil
}

func (s *scenario) injectKubernetesFaults() {
	for _, zone := range s.zones {
		zone.node.Register()
		zone.node.SetKubelet(zone.id != s.silentKubelet)
	}
	s.kubernetes.DeleteNode(s.missingNode)

	if s.pods == blockedByPDB {
		s.kubernetes.ApplyBudget(kubesim.NewExhaustedBudget("shop", "db"))
	} else {
		s.kubernetes.DeleteBudget("shop", "db")
	}

	// Existing pods are kept, because a drain ignores those that arrive after it began.
	if s.pods == noPods {
		s.kubernetes.DeletePods("shop")
	} else if s.injected.pods == noPods {
		s.createDatabasePods()
	}
}

func (s *scenario) createDatabasePods() {
	for _, l := range zoneLetters {
		pod := kubesim.NewJobPod("shop", "db", s.zones[l].id)
		pod.OwnerReferences[0].APIVersion = "apps/v1"
		pod.OwnerReferences[0].Kind = "StatefulSet"
		s.kubernetes.CreatePod(pod)
	}
}

func (s *scenario) Snapshots(ctx context.Context) (actual.Snapshots, error) {
	all, _ := s.world.Snapshots(ctx)
	if s.snapshots != nil {
		s.snapshots(all)
	}
	return all, s.injectedError("Backups")
}

func (s *scenario) TransferLeadership(ctx context.Context, c etcdstatus.Cluster, member string, attempt int) error {
	if err := s.injectedError("TransferLeadership"); err != nil && member == s.leader {
		s.failedTransfers = append(s.failedTransfers, attempt)
		return err
	}
	return s.world.TransferLeadership(ctx, c, member, attempt)
}

func (s *scenario) ImageOf(_ context.Context, _, version string) (string, error) {
	return "ami-" + version, nil
}

func (s *scenario) ZoneDown(context.Context, string) (bool, error) {
	return s.zoneDown, s.injectedError("ZoneDown")
}

func (s *scenario) LastLaunch(context.Context, string) (actual.Launch, error) {
	return s.lastLaunch, s.injectedError("LastLaunch")
}

func (s *scenario) DescribeState(context.Context, string) (string, time.Time, error) {
	return s.oldInstanceState, time.Time{}, s.injectedError("DescribeState")
}

func (s *scenario) CompleteHooks(_ context.Context, _ topology.Ref, live actual.Group, _ map[string]kube.Node) error {
	for _, i := range live.Instances {
		if i.Lifecycle == "Terminating:Wait" {
			return s.mutate(func() { s.completedHooks = append(s.completedHooks, i.ID) })
		}
	}
	return nil
}

// write checks in every scenario that the rollback version is recorded before a group is pinned (docs/development/design.md#launch-templates).
func (s *scenario) write(ctx context.Context, a action.Action) error {
	switch a := a.(type) {
	case action.Snapshot:
		if err := s.injectedError("BackUp"); err != nil {
			return err
		}
		if a.Volume.ID != "vol-"+a.Member+a.Etcd {
			s.t.Errorf("the snapshot of member %s of etcd %s was taken from %s, want the member's own volume", a.Member, a.Etcd, a.Volume.ID)
		}
	case action.ArchiveBootFiles:
		return s.mutate(func() { s.bootFiles[letterOf(a.Group.Ref().Name)] = a.Version })
	case action.FollowLatest:
		if l := letterOf(a.Group.Name); s.marks(l).RolledFrom.Version != "1" || s.bootFiles[l] != "1" {
			s.t.Errorf("group %s was updated before rollback version 1 was saved: tags %v, boot files of version %q", l, s.zones[l].marks, s.bootFiles[l])
		}
	case action.DetachVolume:
		return s.mutate(func() { s.detached = append(s.detached, a) })
	}
	return s.world.write(ctx, a)
}
