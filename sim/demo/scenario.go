package demo

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// Config configures the demo.
type Config struct {
	// Out receives the demo's output. Live is set if Out is a terminal.
	Out  io.Writer
	Live bool
	// Manifest is the kops manifest of the highly available cluster to create.
	Manifest []byte
	// Serve runs the service until its context ends.
	Serve func(ctx context.Context, d ServiceConfig) error
	// Plan observes AWS and plans the cluster, independently of the service. Without the proxy, it would probe the instances'
	// addresses on the real network.
	Plan func(ctx context.Context, proxy string, c desired.Cluster) (planning.Planned, error)
	// Stay keeps the environment running after the last step, until the context ends.
	Stay bool
}

// ServiceConfig is the configuration with which [Config.Serve] must run the service.
type ServiceConfig struct {
	Repository string
	Path       string
	State      string // the service's state directory
	Pace       schedule.Config
	Proxy      string // the URL of the proxy to the instances
	OnPlan     func(planning.Planned)
	Progress   func(cluster string, o apply.Outcome)
	OnResult   func(schedule.Reason, desired.Cluster, reconcile.Result)
	OnStatus   func(commitstatus.Status)
	// OnPages is called with the URL of the web UI.
	OnPages func(url string)
}

// runner holds the state of a running demo.
type runner struct {
	screen
	cfg Config
	env *environment
	// tagging is only used by the goroutine that runs the steps.
	tagging TagSummary

	mu           sync.Mutex
	rolled       []string
	drifted      map[string]bool // by reference; nil until drift is expected
	results      chan result
	announced    string                        // the digest of the manifests whose plan was printed, until the cluster converges
	statusStates map[string]commitstatus.State // by commit and context
	interactive  bool                          // the scripted steps are done, and the user makes the commits
}

// result is the result of one reconcile, as the service reports it.
type result struct {
	reason  schedule.Reason
	cluster desired.Cluster
	reconcile.Result
}

// creationReadLag is how stale reads are, in simulated time, while the cluster is created. Stale reads are turned off afterwards,
// because they make the region copy its state at every change.
const creationReadLag = 10 * time.Second

// waitTimeout limits each wait for the service.
const waitTimeout = 5 * time.Minute

// Run runs the demo and returns its summary. It returns an error if the demo could not run to the end.
func Run(ctx context.Context, cfg Config) (Summary, error) {
	d := &runner{screen: screen{out: cfg.Out, live: cfg.Live, began: time.Now()}, cfg: cfg, statusStates: map[string]commitstatus.State{}, results: make(chan result, 1000)}
	env, err := newEnvironment(ctx)
	if err != nil {
		return Summary{}, err
	}
	defer env.close()
	d.env = env

	ctx, stop := context.WithCancel(ctx)
	if err := d.enforceIAMPolicy(); err != nil {
		stop()
		return Summary{}, err
	}
	served := make(chan error, 1)
	go func() { served <- cfg.Serve(ctx, d.serviceConfig()) }()
	summary, err := d.runSteps(ctx)
	if err == nil && cfg.Stay {
		d.runInteractive(ctx)
	}
	stop()
	if serveErr := <-served; err == nil {
		err = serveErr
	}
	return summary, err
}

func (d *runner) serviceConfig() ServiceConfig {
	return ServiceConfig{
		Repository: d.env.repo.origin, Path: "clusters", State: d.env.dir + "/state", Proxy: d.env.proxy,
		// The simulated region is faster than AWS, so the service polls more often.
		Pace:     schedule.Config{Poll: 200 * time.Millisecond, WaitInterval: 250 * time.Millisecond, Drift: "@every 2s", DriftJitter: time.Millisecond, FirstRetry: 500 * time.Millisecond},
		OnPlan:   d.onPlan,
		Progress: d.onStep,
		OnResult: func(reason schedule.Reason, c desired.Cluster, r reconcile.Result) { d.results <- result{reason, c, r} },
		OnStatus: d.onStatus,
		OnPages:  func(url string) { d.logf("Pages that show all of it as it happens: %s", url) },
	}
}

// enforceIAMPolicy restricts all callers of the region to the IAM policy that quorate iam-policy --apply prints.
func (d *runner) enforceIAMPolicy() error {
	clusters, _ := desired.Build([]desired.File{{Name: manifestPath, Data: d.cfg.Manifest}})
	scope := permissions.Scope{Account: "123456789012"}
	for _, c := range clusters {
		scope.Clusters = append(scope.Clusters, permissions.Cluster{Name: c.Name, Region: c.Region, Folder: c.ConfigBase, Images: c.Images(), Topology: c.Topology})
	}
	policies, err := permissions.Apply(scope)
	if err != nil {
		return err
	}
	var documents bytes.Buffer
	if err := permissions.Write(&documents, policies...); err != nil {
		return err
	}
	return d.env.region.EnforceIAM(documents.Bytes())
}

func (d *runner) runSteps(ctx context.Context) (Summary, error) {
	d.logf("A simulated AWS region answers at %s. Its clients may do what quorate iam-policy --apply prints, and no more.", d.env.url)

	d.printHeading("Commit a cluster: three control-plane nodes in three zones, three workers")
	manifest := string(d.cfg.Manifest)
	d.env.region.SetStaleReads(creationReadLag)
	if err := d.env.repo.push(manifest, "Add the ha cluster"); err != nil {
		return Summary{}, err
	}
	built, err := d.awaitResult(ctx, "the cluster is built", func(r result) bool { return r.Status.Converged })
	if err != nil {
		return Summary{}, err
	}
	d.env.region.SetStaleReads(0)
	d.logf("Converged: %d resources, etcd main and events have three voting members each.", built.Planned.State.Topology.Len())

	if manifest, err = d.addCostTag(ctx, manifest, built.Planned.State.Instances); err != nil {
		return Summary{}, err
	}

	etcdMonitors, err := d.env.startMonitors(ctx)
	if err != nil {
		return Summary{}, err
	}
	defer etcdMonitors.close()

	d.printHeading("Commit another control-plane instance type, while a client writes to etcd")
	manifest = withControlPlaneType(manifest, "m5.large")
	if err := d.env.repo.push(manifest, "Give the control-plane nodes m5.large"); err != nil {
		return Summary{}, err
	}
	if _, err := d.awaitResult(ctx, "the control-plane nodes are rolled", func(r result) bool { return r.Status.Converged && len(d.rolledZones()) == 3 }); err != nil {
		return Summary{}, err
	}
	d.logf("Rolled one zone at a time: %s.", strings.Join(d.rolledZones(), ", "))

	if manifest, err = d.loseZone(ctx, manifest); err != nil {
		return Summary{}, err
	}

	d.printHeading("An operator deletes a security-group rule and workers by hand")
	d.expectDrift()
	drifted, err := d.env.injectDrift(ctx, built.Planned.State.Bindings, built.Planned.Cluster)
	if err != nil {
		return Summary{}, err
	}
	for _, what := range drifted {
		d.logf("By hand: %s.", what)
	}
	isCorrected := func(r result) bool { return r.Status.Converged && len(d.driftedRefs()) >= len(drifted) }
	if _, err := d.awaitResult(ctx, "the drift is corrected", isCorrected); err != nil {
		return Summary{}, err
	}
	d.logf("Found and corrected:")
	d.printList(d.driftedRefs())
	return d.runFinalCheck(ctx, built.cluster, manifest, etcdMonitors)
}

// runFinalCheck stops the monitors, plans the cluster again, and prints and returns the summary.
func (d *runner) runFinalCheck(ctx context.Context, c desired.Cluster, manifest string, m *monitors) (Summary, error) {
	d.printHeading("The last check")
	writes, etcdSummaries, err := m.stopAndSummarize(ctx)
	if err != nil {
		return Summary{}, err
	}
	// The manifest has changed during the demo, so plan with its latest version.
	files := []desired.File{{Name: manifestPath, Data: []byte(manifest)}}
	clusters, _ := desired.Build(files)
	planned, err := d.cfg.Plan(ctx, d.env.proxy, clusters[0])
	if err != nil {
		return Summary{}, err
	}
	remaining := 0
	for _, ref := range d.driftedRefs() {
		if slices.ContainsFunc(planned.Plan.Changes, func(c diff.Change) bool { return c.Ref.String() == ref }) {
			remaining++
		}
	}
	found := d.driftedRefs()
	summary := Summary{Clusters: []ClusterSummary{{
		Name: c.Name, Converged: planned.Plan.Empty(), Resources: planned.State.Topology.Len(), Etcd: etcdSummaries, Rolled: d.rolledZones(), Zones: memberZones(planned.State.Topology),
		Writes: writes, Drift: DriftSummary{Found: len(found), Corrected: len(found) - remaining, Refs: found},
		Tags: d.tagging, Calls: d.env.countCalls(), FinalChanges: len(planned.Plan.Changes),
	}}}
	summary.evaluate(d.began)
	d.printSummary(summary)
	return summary, nil
}

// awaitResult waits for a reconcile that satisfies the condition.
func (d *runner) awaitResult(ctx context.Context, what string, matches func(result) bool) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	last := ""
	for {
		select {
		case <-ctx.Done():
			return result{}, fmt.Errorf("waiting until %s: %w; the last thing known is: %s", what, ctx.Err(), last)
		case r := <-d.results:
			if r.Err != nil {
				last = r.Err.Error()
			} else if reason := r.Report.Reason(); reason != "" {
				last = reason
				d.showWaiting(r.Report.MainCondition().Describe(r.Status.Name).Reason)
			}
			d.recordDrift(r)
			if r.Status.Converged {
				d.resetPlanned()
			}
			if matches(r) {
				return r, nil
			}
		}
	}
}

// recordDrift records the changes in a reconcile's plan as drift, once expectDrift has been called.
func (d *runner) recordDrift(r result) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.drifted == nil {
		return // no drift is expected yet
	}
	for _, c := range r.Planned.Plan.Changes {
		d.drifted[c.Ref.String()] = true
	}
}

// expectDrift starts to count planned changes as drift. The demo makes no commits after calling it.
func (d *runner) expectDrift() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.drifted = map[string]bool{}
}

func (d *runner) driftedRefs() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.drifted))
}
