package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	gosync "sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/schedule"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/audit"
	"github.com/quorate/quorate/sync/view/notify"
	"github.com/quorate/quorate/sync/view/statustext"
	"github.com/quorate/quorate/sync/view/web"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// A situation is a state that a cluster is brought into, from a healthy one.
type situation struct {
	name         string
	begin, end   func(*onCall)
	health       health.State
	sync         status.Sync
	notification string
	// within is the time from begin until the notification, with default settings.
	within time.Duration
	// needsAWS is set if a command without --server cannot observe the cluster, while the service has its last facts.
	needsAWS bool
}

func withFaults(faults Faults) func(*onCall) {
	return func(o *onCall) { o.SetFaults(o.name, faults) }
}

func withCommit(from, to string) func(*onCall) {
	return func(o *onCall) { o.Push(from, to, o.name) }
}

func inOrder(steps ...func(*onCall)) func(*onCall) {
	return func(o *onCall) {
		for _, step := range steps {
			step(o)
		}
	}
}

var healed = withFaults(Faults{})

var situations = []situation{
	{name: "healthy", health: health.Healthy, sync: status.Synced},
	{
		name:  "one member down",
		begin: withFaults(Faults{DeadMembers: []string{"b"}}), end: healed,
		health: health.Degraded, sync: status.Progressing, notification: "degraded", within: 3 * time.Minute,
	},
	{
		name:  "quorum lost",
		begin: withFaults(Faults{DeadMembers: []string{"a", "b"}}), end: healed,
		health: health.Down, sync: status.Waiting, notification: "down", within: 2 * time.Minute,
	},
	{
		name:  "system pods failing",
		begin: withFaults(Faults{DNSCrashes: true}), end: healed,
		health: health.Degraded, sync: status.Synced, notification: "degraded", within: 3 * time.Minute,
	},
	{
		name:  "all workers NotReady",
		begin: withFaults(Faults{NotReadyType: "t3.large"}), end: healed,
		health: health.Down, sync: status.Blocked, notification: "down", within: 2 * time.Minute,
	},
	{
		name:  "cluster unreachable",
		begin: func(o *onCall) { o.SetUnreachable(o.name, true) }, end: func(o *onCall) { o.SetUnreachable(o.name, false) },
		health: health.Unknown, sync: status.Waiting, notification: "unknown", within: 3 * time.Minute,
	},
	{
		name: "AWS unreachable",
		begin: func(o *onCall) {
			o.Region.SetIntercept(func(c awssim.Call) awssim.Fate {
				if c.Service == "s3" {
					return awssim.Proceed
				}
				return awssim.Unavailable
			})
		},
		end:    func(o *onCall) { o.Region.SetIntercept(nil) },
		health: health.Healthy, sync: status.Failed, notification: "failed", within: 20 * time.Minute, needsAWS: true,
	},
	{
		name:   "Git unreachable",
		begin:  func(o *onCall) { check(o.t, os.Rename(o.Repository, o.Repository+".away")) },
		end:    func(o *onCall) { check(o.t, os.Rename(o.Repository+".away", o.Repository)) },
		health: health.Healthy, sync: status.Failed, notification: "failed", within: 10 * time.Minute,
	},
	{
		name:  "paused",
		begin: (*onCall).pause, end: (*onCall).resume,
		health: health.Healthy, sync: status.Paused,
	},
	{
		name:  "invalid manifests",
		begin: withCommit("machineType: t3.large", "machineType: [t3.large"), end: withCommit("machineType: [t3.large", "machineType: t3.large"),
		health: health.Healthy, sync: status.Blocked, notification: "blocked", within: 2 * time.Minute,
	},
	{
		name: "corrected drift",
		begin: func(o *onCall) {
			o.api.sendForm(scalingAPI, "UpdateAutoScalingGroup", workerGroup(o.clusters[o.name]), "MinSize=2", "MaxSize=2")
		},
		health: health.Healthy, sync: status.Synced, notification: "finished", within: 15 * time.Minute,
	},
	{
		name: "reported drift",
		begin: func(o *onCall) {
			o.Push("kind: Cluster\nmetadata:\n", reportsDrift, o.name)
			o.runFor(3 * time.Minute)
			o.InjectDrift(o.name, DriftNamed("group size"))
		},
		end:    withCommit(reportsDrift, "kind: Cluster\nmetadata:\n"),
		health: health.Healthy, sync: status.Blocked, notification: "blocked", within: 15 * time.Minute,
	},
	{
		name:   "halted",
		begin:  inOrder(withFaults(Faults{NotReadyType: "c5.large"}), withCommit("machineType: t3.large", "machineType: c5.large")),
		end:    withCommit("machineType: c5.large", "machineType: t3.large"),
		health: health.Healthy, sync: status.Blocked, notification: "halted", within: 30 * time.Minute,
	},
	{
		name:  "a drain that cannot end",
		begin: inOrder(withFaults(Faults{Undrainable: true}), withCommit("machineType: t3.large", "machineType: m5.large")), end: healed,
		health: health.Healthy, sync: status.Blocked, notification: "blocked", within: 10 * time.Minute,
	},
	{
		name: "rolling",
		begin: func(o *onCall) {
			o.Region.SetBoots(func(awssim.Launch) bool { return false }) // so that the rollout stays at its first node
			o.Push("machineType: t3.medium", "machineType: m6i.large", o.name)
			o.await("the first node is gone", 15*time.Minute, func() bool { return o.CountNodes(o.name)["t3.medium"] == 2 })
			o.runFor(2 * time.Minute)
		},
		health: health.Healthy, sync: status.Progressing, notification: "started", within: 3 * time.Minute,
	},
}

const reportsDrift = "kind: Cluster\nmetadata:\n  annotations:\n    quorate.dev/drift: report\n"

func TestAllOutputsAgreeInEverySituation(t *testing.T) {
	var got strings.Builder
	Simulate(t, 1, func(t *testing.T, f *Fleet) {
		o := startOnCall(t, f)
		for _, s := range situations {
			fmt.Fprintf(&got, "==== %s\n", s.name)
			o.enter(s)
			got.WriteString(o.compareOutputs(s))
			if s.end != nil {
				s.end(o)
				o.awaitState(s.name+" is over", time.Hour, health.Healthy, status.Synced)
				o.runFor(2 * time.Minute)
				got.WriteString(o.takeEvents(s.name, "afterwards, "))
			}
		}
	})
	Simulate(t, 1, func(t *testing.T, f *Fleet) {
		o := startOnCall(t, f)
		o.service.Stop()
		f.InjectDrift(o.name, DriftNamed("group size"))
		own := o.inspect()
		if own.Health.State != health.Healthy || own.Sync != status.Blocked {
			t.Errorf("without a service, a command says: %s", statustext.Line(own))
		}
		got.WriteString("==== service dead\n" + formatCommands("", own))
	})
	compareGolden(t, "testdata/status.golden", normalize(got.String()))
}

// onCall is everything that an operator sees of one cluster.
type onCall struct {
	*Fleet
	t       *testing.T
	name    string
	service *Service
	web     http.Handler
	// commands is the access of quorate status and quorate check without --server.
	commands *access.Provider

	// commitStatuses are the latest ones, by context. The statuses of one reconcile are posted in any order.
	commitStatuses map[string]string
	audited        map[string]bool

	mu            gosync.Mutex
	manifests     desired.Cluster
	notifications []notify.Notice
	log           bytes.Buffer
}

func startOnCall(t *testing.T, f *Fleet) *onCall {
	t.Helper()
	o := &onCall{Fleet: f, t: t, name: f.Names[0], audited: map[string]bool{}, commitStatuses: map[string]string{}}
	o.service = f.Start(func(cfg *sync.Config) {
		cfg.HealthInterval = 0
		cfg.Schedule.Rand = func() float64 { return 0.5 } // the same jitter, in whatever order goroutines ask for it
		cfg.Receivers = []notify.Receiver{o}
		cfg.Log = slog.New(slog.NewJSONHandler(o, nil))
		onResult := cfg.Listeners.OnResult
		cfg.Listeners.OnResult = func(reason schedule.Reason, c desired.Cluster, r reconcile.Result) {
			o.setManifests(c)
			onResult(reason, c, r)
		}
		o.commands = access.New(cfg.Access)
	})
	o.web = o.service.WebHandler()
	o.awaitState("the start", 5*time.Minute, health.Healthy, status.Synced)
	return o
}

func (o *onCall) Service() string { return "test" }

func (o *onCall) Send(_ context.Context, n notify.Notice) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.notifications = append(o.notifications, n)
	return nil
}

// Write takes the service's log.
func (o *onCall) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.log.Write(line)
}

// setManifests stands for the operator's checkout. For invalid manifests, a command uses the last accepted settings.
func (o *onCall) setManifests(c desired.Cluster) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if c.File == "" {
		c = o.manifests.Settings().Cluster()
	}
	o.manifests = c
}

func (o *onCall) checkout() desired.Cluster {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.manifests
}

func (o *onCall) pause() {
	store, err := o.commands.ClusterStore(o.t.Context(), o.checkout())
	check(o.t, err)
	_, err = store.SetPause(o.t.Context(), state.Request{By: "ada", Source: "cli", Reason: "incident 4711"})
	check(o.t, err)
}

func (o *onCall) resume() {
	store, err := o.commands.ClusterStore(o.t.Context(), o.checkout())
	check(o.t, err)
	_, err = store.Resume(o.t.Context(), state.Request{By: "ada", Source: "cli"})
	check(o.t, err)
}

// runFor lets simulated time pass.
func (o *onCall) runFor(d time.Duration) {
	o.service.Watch(d, func(e Event) bool {
		if e.Type == Posted && e.Cluster == o.name {
			o.commitStatuses[e.Context] = e.Text
		}
		return false
	})
}

func (o *onCall) await(what string, limit time.Duration, done func() bool) {
	o.t.Helper()
	for end := time.Now().Add(limit); !done(); o.runFor(5 * time.Second) {
		if time.Now().After(end) {
			o.t.Fatalf("%s: not within %s\n%s%s", what, limit, formatCommands("", o.askServer()), o.takeEvents(what, ""))
		}
	}
}

func (o *onCall) awaitState(what string, limit time.Duration, h health.State, s status.Sync) {
	o.t.Helper()
	o.await(what, limit, func() bool {
		current := o.askServer()
		return current.Health.State == h && current.Sync == s
	})
}

func (o *onCall) enter(s situation) {
	o.t.Helper()
	if s.begin != nil {
		s.begin(o)
	}
	if s.notification != "" {
		o.await(s.name+" is notified", s.within, func() bool {
			o.mu.Lock()
			defer o.mu.Unlock()
			return slices.ContainsFunc(o.notifications, func(n notify.Notice) bool { return string(n.Kind) == s.notification })
		})
	}
	o.awaitState(s.name, 15*time.Minute, s.health, s.sync)
	o.runFor(2 * time.Minute) // the commit status and the audit log are written at the next poll
}

func (o *onCall) get(path string) string {
	response := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(o.t.Context(), http.MethodGet, "http://localhost"+path, nil)
	request.RemoteAddr = "127.0.0.1:1"
	o.web.ServeHTTP(response, request)
	return response.Body.String()
}

// askServer is what status and check get with --server.
func (o *onCall) askServer() status.Status {
	var board struct{ Clusters []web.Cluster }
	check(o.t, json.Unmarshal([]byte(o.get("/api/clusters")), &board))
	if len(board.Clusters) == 0 {
		return status.Status{}
	}
	return board.Clusters[0].Summarize()
}

// inspect is what status and check find without --server.
func (o *onCall) inspect() status.Status {
	defer o.commands.Disconnect(o.name)
	return o.commands.Status(o.t.Context(), o.checkout())
}

// formatCommands prints the table without its head, and the top of quorate check. /quorate explain comments the latter.
func formatCommands(flags string, s status.Status) string {
	var table, details strings.Builder
	s.Commit = ""
	_ = statustext.WriteTable(&table, []status.Status{s}, time.Now())
	_ = statustext.WriteDetails(&details, s, time.Now())
	_, row, _ := strings.Cut(table.String(), "\n")
	_, text, _ := strings.Cut(strings.TrimSpace(details.String()), "\n")
	return fmt.Sprintf("status%s: %s\ncheck%s:\n    %s\n", flags, strings.Join(strings.Fields(row), " "), flags, strings.ReplaceAll(text, "\n", "\n    "))
}

var (
	overviewRow = regexp.MustCompile(`(?s)<div class="axes">(.*?)</div>.*?<div class="why">(.*?)</div>\n<dl`)
	htmlTag     = regexp.MustCompile(`<[^>]*>`)
	gaugeAtOne  = regexp.MustCompile(`(?m)^quorate_(?:health|sync)\{.*state="(\w+)"\} 1$`)
)

func stripTags(page string) string {
	return html.UnescapeString(strings.Join(strings.Fields(htmlTag.ReplaceAllString(page, " ")), " "))
}

// compareOutputs fails the test unless all outputs show the situation's health and sync. It returns their texts.
func (o *onCall) compareOutputs(s situation) string {
	o.t.Helper()
	own := o.inspect()
	served := o.askServer()
	row := overviewRow.FindStringSubmatch(o.get("/"))
	gauges := strings.Join(findAll(gaugeAtOne, o.get("/metrics")), " ")
	want := fmt.Sprint(s.health, " ", s.sync)
	for output, got := range map[string]string{
		"status --server": fmt.Sprint(served.Health.State, " ", served.Sync),
		"status":          fmt.Sprint(own.Health.State, " ", own.Sync),
		"the UI":          stripTags(row[1]),
		"the metrics":     gauges,
	} {
		if output == "status" && s.needsAWS {
			got = strings.Replace(got, string(health.Unknown), string(s.health), 1)
		}
		if got != want {
			o.t.Errorf("%s: %s shows %s, want %s", s.name, output, got, want)
		}
	}
	text := formatCommands(" --server", served)
	if local := formatCommands("", own); normalize(local) == normalize(formatCommands("", served)) {
		text += "without --server: the same\n"
	} else {
		text += local
	}
	text += fmt.Sprintf("commit status: %s\ndrift status: %s\n", o.commitStatuses["quorate/apply/"+o.name], o.commitStatuses["quorate/drift/"+o.name])
	text += fmt.Sprintf("UI: %s: %s\nmetrics: %s\n", stripTags(row[1]), stripTags(row[2]), gauges)
	return text + o.takeEvents(s.name, "")
}

// takeEvents returns the notifications since its last call. It fails the test unless the log has the same changes
// of status.
func (o *onCall) takeEvents(situation, prefix string) string {
	o.t.Helper()
	history := o.takeHistory()
	o.mu.Lock()
	defer o.mu.Unlock()
	var text strings.Builder
	var notified, logged []string
	for _, n := range o.notifications {
		fmt.Fprintf(&text, "%snotification: %s: %s\n", prefix, n.Kind, n.Sentence)
		if n.Remedy != "" {
			fmt.Fprintf(&text, "    next: %s\n", n.Remedy)
		}
		if n.Kind != notify.Started && n.Kind != notify.Finished {
			notified = append(notified, fmt.Sprint(n.Kind, " ", n.Code))
		}
	}
	for line := range bytes.Lines(o.log.Bytes()) {
		var entry struct{ Level, Msg, Event, Code string }
		if json.Unmarshal(line, &entry) == nil && entry.Msg == "status changed" {
			fmt.Fprintf(&text, "%slog: %s %s %s\n", prefix, entry.Level, entry.Event, entry.Code)
			logged = append(logged, entry.Event+" "+entry.Code)
		}
	}
	for _, record := range history {
		fmt.Fprintf(&text, "%shistory: %s\n", prefix, record)
	}
	if !slices.Equal(notified, logged) {
		o.t.Errorf("%s: notified %q, but logged %q", situation, notified, logged)
	}
	o.notifications = nil
	o.log.Reset()
	return text.String()
}

// takeHistory returns the changes of status that are new in the audit log, the oldest first.
func (o *onCall) takeHistory() (changes []string) {
	clone, err := gitrepo.OpenArchive(o.Repository)
	if err != nil {
		return nil // Git is unreachable
	}
	notes, err := clone.Notes(audit.Ref)
	if errors.Is(err, gitrepo.ErrNoNotes) {
		return nil
	}
	check(o.t, err)
	trail, err := audit.Load(notes)
	check(o.t, err)
	for _, record := range trail.Records() {
		if record.Result == audit.StatusChanged && !o.audited[record.ID] {
			o.audited[record.ID] = true
			kind, _, _ := strings.Cut(record.Reason, ":")
			changes = append(changes, kind+" "+record.Code)
		}
	}
	return changes
}

// volatile is what differs between runs: IDs, addresses, times and lengths of time.
var volatile = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`\bi-0[0-9a-f]*`), "i-ID"},
	{regexp.MustCompile(`\b([a-z]+-)[0-9a-f]{12}\b`), "${1}ID"},
	{regexp.MustCompile(`\b\d+\.\d+\.\d+\.\d+\b`), "ADDRESS"},
	{regexp.MustCompile(`((\d{4}-)?\d\d-\d\d[ T])?\b\d\d:\d\d(:\d\dZ?)?( UTC)?`), "TIME"},
	{regexp.MustCompile(`\b\d+ ?(h|min|m|s)( ?\d+ ?(min|m|s))*\b`), "DURATION"},
	{regexp.MustCompile(`commit [0-9a-f]{10}`), "commit HASH"},
	// Where a commit status is cut depends on the length of its duration.
	{regexp.MustCompile(`waiting( DURATION)?: (.{40}).*…`), "waiting DURATION: ${2}…"},
	// What a booting instance lacks depends on the second.
	{regexp.MustCompile(`(\(us-east-1b: |is down: )(volume/|instance i-ID is Pending)[^)\n]*`), "${1}BOOTING"},
	// Which call fails first depends on whether a quick check or a full one is due.
	{regexp.MustCompile(`AWS refused \w+: (ServiceUnavailable: [^(\n]*\.)( \(and \d+ more\))?`), "AWS refused CALL: ${1}"},
	{regexp.MustCompile(`/tmp/\S+/\d{3}`), "DIR"},
}

func normalize(text string) string {
	for _, v := range volatile {
		text = v.pattern.ReplaceAllString(text, v.with)
	}
	return text
}

func compareGolden(t *testing.T, path, got string) {
	t.Helper()
	if *update {
		check(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	check(t, err)
	if d := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(got, "\n")); d != "" {
		t.Errorf("%s differs; run go test ./sim/fleet -update to accept (-want +got):\n%s", path, d)
	}
}
