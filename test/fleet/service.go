package fleet

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/commitstatus"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/framework/rendertest"
	"github.com/quorate/quorate/test/framework/rig"
)

// An EventType says which listener of the service an [Event] comes from.
type EventType string

// The event types. Logged is emitted only for warnings and errors.
const (
	Reconciled EventType = "reconciled"
	Posted     EventType = "posted"
	Polled     EventType = "polled"
	Logged     EventType = "logged"

	// exited is emitted when a service that runs in a separate process exits.
	exited EventType = "exited"
)

// An Event is something that the service did. It holds no plan, so that keeping all events costs little memory.
type Event struct {
	// Context is the name of a posted commit status, such as quorate/apply/NAME.
	Context string

	Type    EventType
	At      time.Time
	Cluster string // of a reconcile or a status
	Commit  string // of a status or a poll
	// Text is the wait reason or error of a reconcile, the state and description of a commit status, or a log line.
	Text string

	// The remaining fields describe a reconcile.
	Reason    schedule.Reason
	Converged bool
	// Healthy is set if the control plane was observed and is ready.
	Healthy bool
	// Changes are the resources that differed from the manifests, whether or not they were corrected.
	Changes []topology.Ref
}

func (e Event) String() string {
	return fmt.Sprintf("%s %s %s %s: %s %v", e.At.Format(time.TimeOnly), e.Type, e.Cluster, e.Reason, e.Text, e.Changes)
}

// IsCheck reports whether the event is the result of a scheduled check.
func (e Event) IsCheck() bool { return e.Type == Reconciled && e.Reason == schedule.Drift }

// DetectsDrift reports whether the reconcile found a difference in the kind of resource that d changes.
func (e Event) DetectsDrift(d Drift) bool {
	return slices.ContainsFunc(e.Changes, func(ref topology.Ref) bool { return ref.Kind == d.Kind })
}

// Events is the queue of one service's events. Only one goroutine may call the methods that wait.
type Events struct {
	t     testing.TB
	added chan struct{}

	mu     gosync.Mutex
	unread []Event
	recent []Event // the last few events that were read, for failure messages
}

func newEvents(t testing.TB) *Events { return &Events{t: t, added: make(chan struct{}, 1)} }

func (s *Events) add(e Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unread = append(s.unread, e)
	select {
	case s.added <- struct{}{}:
	default:
	}
}

func (s *Events) pop() (e Event, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unread) == 0 {
		s.unread = nil
		return e, false
	}
	e, s.unread = s.unread[0], s.unread[1:]
	if e.Type != Polled {
		const kept = 12
		s.recent = append(s.recent[max(0, len(s.recent)-kept):], e)
	}
	return e, true
}

// Watch calls done with each unread event, until done returns true or limit expires. It reports whether done returned true.
func (s *Events) Watch(limit time.Duration, done func(Event) bool) bool {
	for timeout := time.After(limit); ; {
		for e, found := s.pop(); found; e, found = s.pop() {
			if e.Type == exited {
				s.t.Fatal("the service has exited")
			}
			if done(e) {
				return true
			}
		}
		select {
		case <-s.added:
		case <-timeout:
			return false
		}
	}
}

// Await is like [Events.Watch], but fails the test if limit expires.
func (s *Events) Await(what string, limit time.Duration, done func(Event) bool) {
	s.t.Helper()
	if !s.Watch(limit, done) {
		var last strings.Builder
		for _, e := range s.recent {
			fmt.Fprintf(&last, "\n%s", e)
		}
		s.t.Fatalf("waiting for %q: timed out after %s; the last events:%s", what, limit, &last)
	}
}

// AwaitConverged reads events until a reconcile has reported each of the clusters as converged and healthy.
func (s *Events) AwaitConverged(limit time.Duration, clusters ...string) {
	s.t.Helper()
	s.Await("the clusters converge", limit, matchConverged(clusters))
}

func matchConverged(clusters []string) func(Event) bool {
	remaining := slices.Clone(clusters)
	return func(e Event) bool {
		if e.Converged && e.Healthy {
			remaining = slices.DeleteFunc(remaining, func(name string) bool { return name == e.Cluster })
		}
		return len(remaining) == 0
	}
}

// A Service runs in the test's process.
type Service struct {
	*rig.Service
	*Events
	// StateDir is the service's local state directory.
	StateDir string
}

// Start runs the service with the default schedule on a fleet from [Simulate]. configure may be nil. If configure replaces a
// listener without calling the previous one, that listener's events are lost.
//
// Port forwarding would need sockets, so the service reaches etcd members by their addresses.
func (f *Fleet) Start(configure func(*sync.Config)) *Service {
	f.t.Helper()
	s := &Service{Events: newEvents(f.t), StateDir: f.t.TempDir()}
	cfg := newServiceConfig(f.template, f.Repository, s.StateDir, rig.Direct(f.Region), s.add)
	cfg.Access.Environment.Dial = f.servers.dial
	for _, c := range f.clusters {
		c.hidesEtcdPods.Store(true)
		c.updateKubernetesFaults()
	}
	if configure != nil {
		configure(&cfg)
	}
	s.Service = rig.Start(context.WithoutCancel(f.t.Context()), f.t, cfg)
	return s
}

// fetchEmptyChannel returns a channel that recommends nothing, so that no cluster of a fleet is due.
func fetchEmptyChannel(context.Context, string) (string, error) { return "spec: {}", nil }

// newServiceConfig returns the configuration of quorate run --keys-from-state. The caller sets how to connect to the clusters.
func newServiceConfig(template *Template, repository, stateDir string, aws rig.Transport, emit func(Event)) sync.Config {
	emitNow := func(e Event) {
		e.At = time.Now()
		emit(e)
	}

	reach := rig.NewAccess(aws)
	reach.UseKeys = true
	reach.Environment.MaxBackoff = 0 // the delays of retries are part of what a fleet measures
	reach.Environment.Renderer = renamingRenderer{rendering.New(rendertest.Config()), template.Endpoint, template.Balancer}
	reach.Environment.Channel = fetchEmptyChannel

	cfg := rig.NewConfig(repository, stateDir, reach)
	cfg.Schedule.Rand = rand.New(rand.NewPCG(1, 1)).Float64
	cfg.HealthInterval = rig.Never // measurements exclude health probes; a test that needs them sets this to zero
	cfg.Log = slog.New(slog.NewTextHandler(logWriter(emitNow), &slog.HandlerOptions{Level: slog.LevelWarn}))
	cfg.Listeners = sync.Listeners{
		OnResult: func(reason schedule.Reason, c desired.Cluster, r reconcile.Result) {
			emitNow(describeResult(reason, c.Name, r))
		},
		OnStatus: func(s commitstatus.Status) {
			emitNow(Event{Type: Posted, Cluster: clusterName.FindString(s.Context), Commit: s.Commit, Context: s.Context, Text: fmt.Sprint(s.State, ": ", s.Description)})
		},
		OnPoll: func(commit string, _ error) { emitNow(Event{Type: Polled, Commit: commit}) }, // the error is logged
	}
	return cfg
}

func describeResult(reason schedule.Reason, cluster string, r reconcile.Result) Event {
	e := Event{Type: Reconciled, Cluster: cluster, Reason: reason, Text: r.Status.SyncReason().String(), Converged: r.Status.Converged, Healthy: (r.Report.ControlPlane != nil) && r.Report.ControlPlane.Ready()}
	for _, c := range r.Planned.Plan.Changes {
		e.Changes = append(e.Changes, c.Ref)
	}
	if drift := r.Planned.Drift; drift != nil {
		for _, finding := range drift.Findings {
			if !slices.Contains(e.Changes, finding.Ref) {
				e.Changes = append(e.Changes, finding.Ref)
			}
		}
	}
	return e
}

type logWriter func(Event)

func (w logWriter) Write(line []byte) (int, error) {
	w(Event{Type: Logged, Text: strings.TrimSpace(string(line))})
	return len(line), nil
}
