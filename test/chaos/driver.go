package chaos

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/sim/socks"
	"github.com/quorate/quorate/test/chaos/observer"
)

// A RunResult is the result of a run. Broken lists the safety violations.
type RunResult struct {
	Plan    Plan
	Figures Figures
	Broken  []string
	// Log has the events of the run.
	Log []string
}

// String returns the plan, the event log and the violations.
func (v RunResult) String() string {
	return strings.Join(slices.Concat([]string{v.Plan.String()}, v.Log, v.Broken), "\n")
}

// driver executes one run and holds its state.
type driver struct {
	*Stage
	plan        Plan
	watch       *observer.Watch
	calls       *callFaults
	began       time.Time
	stderr      io.Writer
	stopProxies []func() // stop the services' proxies to the instances
	// outageMu is locked while a fault keeps members down, so that no two such faults overlap.
	outageMu sync.Mutex
	// recoveries tracks the goroutines that end a fault after its duration, including those that restart or resume a service.
	recoveries sync.WaitGroup

	mu         sync.Mutex
	services   []*serviceProcess
	events     []string
	violations []string
	stats      Figures
	commitID   string
	converged  chan struct{} // like halted, signaled only for the current commit
	halted     chan struct{}
	lastReport reconcileReport
}

// runTimeout is how long a run may take, in simulated time.
const runTimeout = 4 * time.Hour

// executePlan commits the plan's change, injects its faults, and verifies the result. An error means that the run could not be
// carried out.
func executePlan(ctx context.Context, s *Stage, p Plan, stderr io.Writer) (RunResult, error) {
	began := time.Now()
	d := newDriver(s, p)
	d.stderr = stderr
	err := d.run(ctx)
	d.stats.Wall = time.Since(began)
	return RunResult{p, d.stats, d.violations, d.events}, err
}

func newDriver(s *Stage, p Plan) *driver {
	d := &driver{Stage: s, plan: p, began: time.Now(), converged: make(chan struct{}, 1), halted: make(chan struct{}, 1)}
	d.stats = Figures{Runs: 1, Faults: map[Kind]int{}}
	if p.Services > 1 {
		d.stats.Pairs = 1
	}
	return d
}

func (d *driver) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.clock.AfterFunc(runTimeout, cancel)
	d.machineType = d.plan.Course.nextMachineType(d.machineType)
	text := manifest(d.plan.Course.After, d.machineType)
	d.watch = d.observer.Watch(context.WithoutCancel(ctx), d.plan.Seed)
	d.watch.SetDesiredType(d.machineType)
	if d.plan.Course.grows() {
		d.watch.MarkTemplatesOutdated() // kops configures every API server with the number of API servers
	}
	defer d.Region.SetIntercept(nil)
	defer d.stopServices()
	if err := d.commit(text); err != nil {
		return err
	}
	d.calls = newCallFaults(d, rand.New(rand.NewPCG(d.plan.Seed, 1)))
	d.Region.SetIntercept(d.calls.intercept)
	if err := d.startServices(); err != nil {
		return err
	}
	endFaults := d.startFaults(ctx)
	end := d.await(ctx)
	endFaults()
	if end == halted {
		var err error
		if end, err = d.resume(ctx, text); err != nil {
			return err
		}
	}
	d.recordOutcome(ctx, end)
	d.stopServices()
	return d.collectResults(context.WithoutCancel(ctx))
}

// startFaults starts injecting the plan's faults. When the returned function returns, all faults have ended and every service
// is running.
func (d *driver) startFaults(ctx context.Context) (end func()) {
	faultCtx, endFaults := context.WithCancel(ctx)
	var faults sync.WaitGroup
	for _, f := range d.plan.Faults {
		faults.Go(func() { d.inject(faultCtx, f) })
	}
	return func() {
		endFaults()
		faults.Wait()
		d.calls.reset()
		d.recoveries.Wait()
		d.Region.SetStaleReads(0)
		for k, n := range d.hostFaults.reset() {
			d.stats.Faults[k] += n
		}
	}
}

// commit commits a manifest. From then on, await ignores the results of earlier commits.
func (d *driver) commit(text string) error {
	c, err := buildCluster([]byte(text))
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.commitID = c.Digest
	for _, old := range []chan struct{}{d.converged, d.halted} {
		select {
		case <-old:
		default:
		}
	}
	d.mu.Unlock()
	return d.Stage.commit(text)
}

// outcome is how the rollout of a commit ends.
type outcome int

const (
	stuck outcome = iota
	done
	halted
)

func (d *driver) recordOutcome(ctx context.Context, end outcome) {
	switch {
	case end == stuck:
		d.addViolation("the %s did not end: %s", d.plan.Course.Name, d.status(ctx))
	case end == halted:
		d.addViolation("the %s halted although nothing goes wrong any more: %s", d.plan.Course.Name, d.status(ctx))
	case d.plan.Course.grows():
		d.stats.Growths++
	default:
		d.stats.Rolls++
	}
}

var retryID = regexp.MustCompile(`retry-[0-9a-f]{12}`)

// resume verifies a halted rollout: the status must name the remedy, and at most one zone may be unhealthy. All faults have
// ended by now, so it then confirms the retry and waits for the outcome.
func (d *driver) resume(ctx context.Context, text string) (outcome, error) {
	d.mu.Lock()
	d.stats.Halts++
	reason := d.lastReport.Reason
	d.mu.Unlock()
	retry := retryID.FindString(reason)
	if !strings.Contains(reason, "halted") || retry == "" {
		d.addViolation("it halted, and nobody is told what to do: %s", reason)
	}
	for end := d.clock.Now().Add(recoveryTimeout); !d.isAtMostOneZoneDown(ctx); wait(ctx, reconcilePause) {
		if ctx.Err() != nil || d.clock.Now().After(end) {
			d.addViolation("it halted, and more than one zone is away: %s", d.status(ctx))
			break
		}
	}
	d.logEvent("resumed")
	if err := d.commit(withConfirmation(text, retry)); err != nil {
		return stuck, err
	}
	return d.await(ctx), nil
}

// recoveryTimeout is how long the members may take to recover after a halt, in simulated time.
const recoveryTimeout = 20 * time.Minute

// isAtMostOneZoneDown reports whether all members serve, except possibly those of one zone.
func (d *driver) isAtMostOneZoneDown(ctx context.Context) bool {
	statuses := d.observer.QueryMembers(ctx)
	return slices.ContainsFunc(append(strings.Split(allMembers, ""), ""), statuses.AllServeExcept)
}

// startServices starts the services. Each reaches the instances through its own proxy.
func (d *driver) startServices() error {
	for n := range d.plan.Services {
		skew := time.Duration(0)
		if n > 0 {
			skew = d.plan.Wrong
		}
		if err := d.newService(fmt.Sprintf("SERVICE%d", n), skew).start(); err != nil {
			return err
		}
	}
	return nil
}

// newService prepares a service without starting it.
func (d *driver) newService(name string, skew time.Duration) *serviceProcess {
	s := &serviceProcess{
		name: name, url: d.url, onReport: d.recordReport, stderr: d.stderr,
		config: serviceConfig{Repository: d.git.dir, StateDir: filepath.Join(d.dir, fmt.Sprint("state-", d.runs, "-", name)), Kops: d.kops, Clock: d.clockFile(), Wrong: skew},
	}
	proxy, stop, err := socks.Listen("127.0.0.1:0", d.hostFaults.dialer(d.Nodes.DialContext, func() { d.watch.RecordQuery(name) }))
	if err != nil {
		d.addViolation("%v", err)
		stop = func() {}
	}
	s.config.Proxy = proxy
	d.mu.Lock()
	defer d.mu.Unlock()
	d.services, d.stopProxies = append(d.services, s), append(d.stopProxies, stop)
	return s
}

// stopServices stops the services gracefully, so that they release their leases.
func (d *driver) stopServices() {
	d.mu.Lock()
	services, proxyStops := slices.Clone(d.services), d.stopProxies
	d.stopProxies = nil
	d.mu.Unlock()
	var wg sync.WaitGroup
	for _, s := range services {
		wg.Go(s.stop)
	}
	wg.Wait()
	for _, stop := range proxyStops {
		stop()
	}
}

func (d *driver) recordReport(t reconcileReport) {
	if t.Panicked {
		d.addViolation("%s", t.Err)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.stats.Reconciles++
	if t.Reason != d.lastReport.Reason || t.Err != d.lastReport.Err {
		d.logEventLocked("pass: %s %s%s", t.State, t.Reason, t.Err)
	}
	d.lastReport = t
	if t.Commit != d.commitID {
		return
	}
	wanted := d.machineType
	if strings.Contains(t.Reason, "halt") {
		wanted = "" // the service reports the halt before it rolls back
	}
	d.watch.SetDesiredType(wanted)
	if t.Converged {
		trySignal(d.converged)
	}
	if t.Stopped {
		trySignal(d.halted)
	}
}

func trySignal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// await waits until a service reports that the cluster has converged, or that the rollout has halted and needs an operator.
func (d *driver) await(ctx context.Context) outcome {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return stuck
		case <-d.converged:
			return done
		case <-d.halted:
			return halted
		case <-ticker.C:
			if name := d.crashedService(); name != "" {
				d.addViolation("service %s ended by itself", name)
				return stuck
			}
		}
	}
}

func (d *driver) crashedService() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.services {
		if s.hasCrashed() && !s.config.Alone {
			return s.name
		}
	}
	return ""
}

// status describes the cluster, for the report of a failed run.
func (d *driver) status(ctx context.Context) string {
	var text []string
	for zone, instances := range d.observer.ControlPlaneInstances() {
		for _, m := range instances {
			text = append(text, fmt.Sprintf("%s %s %s up %v", zone, m.ID, m.Type, m.Up))
		}
	}
	slices.Sort(text)
	d.mu.Lock()
	report := d.lastReport
	d.mu.Unlock()
	return fmt.Sprintf("%s%s; %s; %v", report.Reason, report.Err, strings.Join(text, ", "), d.observer.QueryMembers(context.WithoutCancel(ctx)))
}

// collectResults checks the final state, and collects the observer's findings and statistics.
func (d *driver) collectResults(ctx context.Context) error {
	if d.stats.Rolls+d.stats.Growths > 0 {
		d.checkFinalState(ctx)
	}
	findings, err := d.watch.End(ctx)
	d.stats.Figures = d.watch.Figures
	if len(d.violations) > 0 { // violations that the driver found, which the observer does not count
		d.stats.Figures.Add(observer.Figures{Broken: map[observer.Kind]int{observer.Unfinished: 1}})
	}
	for _, f := range findings {
		d.violations = append(d.violations, f.String())
	}
	for _, c := range d.Region.Calls() {
		d.stats.Calls += c.Count
	}
	d.Region.ResetCalls()
	return err
}

// checkFinalState compares the control plane with the commit, after the service has reported convergence.
func (d *driver) checkFinalState(ctx context.Context) {
	controlPlane, statuses := d.observer.ControlPlaneInstances(), d.observer.QueryMembers(ctx)
	for zone, instances := range controlPlane {
		wanted := slices.Contains(zonesOf(d.plan.Course.After), zone)
		if len(instances) != 1 || !wanted || instances[0].Type != d.machineType {
			d.addViolation("%s has %d control-plane nodes at the end, or one of the old type", zone, len(instances))
		}
	}
	for etcd, l := range statuses {
		if len(l) != len(d.plan.Course.After) {
			d.addViolation("etcd %s has other members at the end than it should: %v", etcd, statuses)
		}
	}
}

func (d *driver) addViolation(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.violations = append(d.violations, fmt.Sprintf(format, args...))
}

func (d *driver) logEvent(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.logEventLocked(format, args...)
}

func (d *driver) logEventLocked(format string, args ...any) {
	d.events = append(d.events, fmt.Sprintf("%8s  ", time.Since(d.began).Round(time.Millisecond))+fmt.Sprintf(format, args...))
}

func (d *driver) countFault(k Kind) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stats.Faults[k]++
}
