package demo

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/permissions"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
)

// Config is what the story is played with.
type Config struct {
	// Out is where the story is told, and Live is set if it is a terminal.
	Out  io.Writer
	Live bool
	// Manifest is the cluster to build: an HA cluster in the kops form.
	Manifest []byte
	// Serve runs the service until its context ends.
	Serve func(ctx context.Context, s Serving) error
	// Plan observes AWS once more, apart from the service.
	Plan func(ctx context.Context, c desired.Cluster) (reconcile.Planned, error)
	// Stay keeps everything up after the story, until the context ends.
	Stay bool
}

// Serving is what the service is to be run with.
type Serving struct {
	Repository string
	Path       string
	State      string // a folder of its own
	Pace       schedule.Config
	Dial       func(ctx context.Context, network, address string) (net.Conn, error)
	OnPlan     func(reconcile.Planned)
	Progress   func(cluster string, o apply.Outcome)
	OnResult   func(schedule.Reason, desired.Cluster, reconcile.Result)
	OnStatus   func(commitstatus.Status)
	// OnPages hears at which address the service shows its pages.
	OnPages func(url string)
}

// story is the play while it goes on.
type story struct {
	screen
	cfg   Config
	stage *stage

	mu      sync.Mutex
	rolled  []string
	drifted map[string]bool // by reference; nil until drift is expected
	results chan result
	planned map[string]bool               // what plans were told to change since the last time that nothing was left
	fates   map[string]commitstatus.State // by commit and context
	yours   bool                          // the story is over, and users make the commits
}

// result is the end of one reconcile, as the service tells it.
type result struct {
	reason  schedule.Reason
	cluster desired.Cluster
	reconcile.Result
}

// creationReadLag is how stale reads are while the cluster is created, at AWS's pace. It ends then, because a region
// copies its state at every change for as long as reads are stale.
const creationReadLag = 10 * time.Second

// chapterLimit is when the story gives up waiting for the service.
const chapterLimit = 5 * time.Minute

// Run plays the story and returns what it showed. The error is for what kept it from
// being played to its end.
func Run(ctx context.Context, cfg Config) (Summary, error) {
	s := &story{screen: screen{out: cfg.Out, live: cfg.Live, began: time.Now()}, cfg: cfg, planned: map[string]bool{}, fates: map[string]commitstatus.State{}, results: make(chan result, 1000)}
	stage, err := build(ctx)
	if err != nil {
		return Summary{}, err
	}
	defer stage.close()
	s.stage = stage

	ctx, stop := context.WithCancel(ctx)
	if err := s.restrict(); err != nil {
		stop()
		return Summary{}, err
	}
	served := make(chan error, 1)
	go func() { served <- cfg.Serve(ctx, s.serving()) }()
	summary, err := s.play(ctx)
	if err == nil && cfg.Stay {
		s.stay(ctx)
	}
	stop()
	if serveErr := <-served; err == nil {
		err = serveErr
	}
	return summary, err
}

func (s *story) serving() Serving {
	return Serving{
		Repository: s.stage.repo.origin, Path: "clusters", State: s.stage.dir + "/state", Dial: s.stage.dial,
		// Everything is quick here: AWS runs faster, so its clients poll more often.
		Pace:     schedule.Config{Poll: 200 * time.Millisecond, WaitInterval: 250 * time.Millisecond, Drift: "@every 2s", DriftJitter: time.Millisecond, FirstRetry: 500 * time.Millisecond},
		OnPlan:   s.onPlan,
		Progress: s.progress,
		OnResult: func(reason schedule.Reason, c desired.Cluster, r reconcile.Result) { s.results <- result{reason, c, r} },
		OnStatus: s.onStatus,
		OnPages:  func(url string) { s.tell("Pages that show all of it as it happens: %s", url) },
	}
}

// restrict lets no caller do more in AWS than the policy for applying allows.
func (s *story) restrict() error {
	clusters, _ := desired.Build([]desired.File{{Name: manifestPath, Data: s.cfg.Manifest}})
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
	return s.stage.region.Enforce(documents.Bytes())
}

func (s *story) play(ctx context.Context) (Summary, error) {
	s.tell("A simulated AWS region answers at %s. Its clients may do what quorate iam-policy --apply prints, and no more.", s.stage.url)

	s.chapter("Commit a cluster: three control-plane nodes in three zones, three workers")
	manifest := string(s.cfg.Manifest)
	s.stage.region.SetStaleReads(creationReadLag)
	if err := s.stage.repo.push(manifest, "Add the ha cluster"); err != nil {
		return Summary{}, err
	}
	built, err := s.until(ctx, "the cluster is built", func(r result) bool { return r.Status.Converged })
	if err != nil {
		return Summary{}, err
	}
	s.stage.region.SetStaleReads(0)
	s.tell("Converged: %d resources, etcd main and events have three voting members each.", built.Planned.State.Topology.Len())

	witnesses, err := s.stage.witness(ctx)
	if err != nil {
		return Summary{}, err
	}
	defer witnesses.close()

	s.chapter("Commit another instance type for them, while a client writes to etcd")
	manifest = withControlPlaneType(manifest, "m5.large")
	if err := s.stage.repo.push(manifest, "Give the control-plane nodes m5.large"); err != nil {
		return Summary{}, err
	}
	if _, err := s.until(ctx, "the control-plane nodes are rolled", func(r result) bool { return r.Status.Converged && len(s.zones()) == 3 }); err != nil {
		return Summary{}, err
	}
	s.tell("Rolled one zone at a time: %s.", strings.Join(s.zones(), ", "))

	if manifest, err = s.loseZone(ctx, manifest); err != nil {
		return Summary{}, err
	}

	s.chapter("An operator deletes a security-group rule and workers by hand")
	s.expectDrift()
	drifted, err := s.stage.vandalise(ctx, built.Planned.State.Bindings, built.Planned.Cluster)
	if err != nil {
		return Summary{}, err
	}
	for _, what := range drifted {
		s.tell("By hand: %s.", what)
	}
	whole := func(r result) bool { return r.Status.Converged && len(s.drift()) >= len(drifted) }
	if _, err := s.until(ctx, "the drift is corrected", whole); err != nil {
		return Summary{}, err
	}
	s.tell("Found and corrected:")
	s.list(s.drift())
	return s.sum(ctx, built.cluster, manifest, witnesses)
}

// sum observes once more and asks the witnesses.
func (s *story) sum(ctx context.Context, c desired.Cluster, manifest string, w *witnesses) (Summary, error) {
	s.chapter("The last check")
	written, watched, err := w.testify(ctx)
	if err != nil {
		return Summary{}, err
	}
	// The service has moved the manifest on; the last observation uses what it says now.
	files := []desired.File{{Name: manifestPath, Data: []byte(manifest)}}
	clusters, _ := desired.Build(files)
	planned, err := s.cfg.Plan(ctx, clusters[0])
	if err != nil {
		return Summary{}, err
	}
	remaining := 0
	for _, ref := range s.drift() {
		if slices.ContainsFunc(planned.Plan.Changes, func(c diff.Change) bool { return c.Ref.String() == ref }) {
			remaining++
		}
	}
	found := s.drift()
	summary := Summary{Clusters: []ClusterSummary{{
		Name: c.Name, Converged: planned.Plan.Empty(), Resources: planned.State.Topology.Len(), Etcd: watched, Rolled: s.zones(), Zones: memberZones(planned.State.Topology),
		Writes: written, Drift: DriftSummary{Found: len(found), Corrected: len(found) - remaining, Refs: found},
		Calls: s.stage.calls(), FinalChanges: len(planned.Plan.Changes),
	}}}
	summary.judge(s.began)
	s.tellSummary(summary)
	return summary, nil
}

// until waits for a reconcile that satisfies the condition.
func (s *story) until(ctx context.Context, what string, enough func(result) bool) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, chapterLimit)
	defer cancel()
	last := ""
	for {
		select {
		case <-ctx.Done():
			return result{}, fmt.Errorf("waiting until %s: %w; the last thing known is: %s", what, ctx.Err(), last)
		case r := <-s.results:
			if r.Err != nil {
				last = r.Err.Error()
			} else if reason := r.Report.Reason(); reason != "" {
				last = reason
				s.wait(reason)
			}
			s.noteDrift(r)
			if r.Status.Converged {
				s.done()
			}
			if enough(r) {
				return r, nil
			}
		}
	}
}

// noteDrift remembers what reconciles found that no commit asked for.
func (s *story) noteDrift(r result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drifted == nil {
		return // nothing has been touched yet
	}
	for _, c := range r.Planned.Plan.Changes {
		s.drifted[c.Ref.String()] = true
	}
}

// expectDrift begins to count changes as drift: from here on nothing is committed.
func (s *story) expectDrift() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drifted = map[string]bool{}
}

func (s *story) drift() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.drifted))
}
