//go:build integration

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
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/fleet/schedule"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/notify"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/statustext"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// A scenario takes a healthy cluster into a given state, and lists the health, sync state and notification to expect.
type scenario struct {
	name            string
	setUp, tearDown func(*statusHarness)
	health          health.State
	sync            status.Sync
	notification    string
	// next is the beginning of the first remedy that quorate check prints. It is empty if no one must act.
	next string
	// notifyWithin is the longest time from setUp until the notification, with default settings.
	notifyWithin time.Duration
	// verdict is that of quorate check, if it is not "healthy".
	verdict health.Verdict
}

func withFaults(faults Faults) func(*statusHarness) {
	return func(sh *statusHarness) { sh.SetFaults(sh.name, faults) }
}

func withCommit(from, to string) func(*statusHarness) {
	return func(sh *statusHarness) { sh.Push(from, to, sh.name) }
}

func inOrder(steps ...func(*statusHarness)) func(*statusHarness) {
	return func(sh *statusHarness) {
		for _, step := range steps {
			step(sh)
		}
	}
}

var clearFaults = withFaults(Faults{})

var scenarios = []scenario{
	{name: "healthy", health: health.Healthy, sync: status.Synced},
	{
		name:  "one member down",
		next:  "run aws ec2 get-console-output",
		setUp: withFaults(Faults{DeadMembers: []string{"b"}}), tearDown: clearFaults,
		verdict: health.VerdictDegraded,
		health:  health.Degraded, sync: status.Progressing, notification: "degraded", notifyWithin: 3 * time.Minute,
	},
	{
		name:  "quorum lost",
		next:  "run aws ec2 get-console-output",
		setUp: withFaults(Faults{DeadMembers: []string{"a", "b"}}), tearDown: clearFaults,
		verdict: health.VerdictDown,
		health:  health.Down, sync: status.Waiting, notification: "down", notifyWithin: 2 * time.Minute,
	},
	{
		name:  "system pods failing",
		next:  "kubectl -n kube-system describe pod coredns",
		setUp: withFaults(Faults{DNSCrashes: true}), tearDown: clearFaults,
		verdict: health.VerdictDegraded,
		health:  health.Degraded, sync: status.Synced, notification: "degraded", notifyWithin: 3 * time.Minute,
	},
	{
		name:  "all workers NotReady",
		next:  "kubectl describe node",
		setUp: withFaults(Faults{NotReadyType: "t3.large"}), tearDown: clearFaults,
		verdict: health.VerdictDown,
		health:  health.Down, sync: status.Blocked, notification: "down", notifyWithin: 2 * time.Minute,
	},
	{
		name:  "cluster unreachable",
		next:  "run kubectl get --raw /readyz",
		setUp: func(sh *statusHarness) { sh.SetUnreachable(sh.name, true) }, tearDown: func(sh *statusHarness) { sh.SetUnreachable(sh.name, false) },
		verdict: health.VerdictUnknown,
		health:  health.Unknown, sync: status.Waiting, notification: "unknown", notifyWithin: 3 * time.Minute,
	},
	{
		name: "AWS unreachable",
		next: "fix the reported error",
		setUp: func(sh *statusHarness) {
			sh.Region.SetIntercept(func(c awssim.Call) awssim.Outcome {
				if c.Service == "s3" {
					return awssim.Proceed
				}
				return awssim.Unavailable
			})
		},
		tearDown: func(sh *statusHarness) { sh.Region.SetIntercept(nil) },
		health:   health.Healthy, sync: status.Failed, notification: "failed", notifyWithin: 20 * time.Minute,
	},
	{
		name:     "Git unreachable",
		next:     "restore access to the Git host",
		setUp:    func(sh *statusHarness) { check(sh.t, os.Rename(sh.Repository, sh.Repository+".away")) },
		tearDown: func(sh *statusHarness) { check(sh.t, os.Rename(sh.Repository+".away", sh.Repository)) },
		health:   health.Healthy, sync: status.Failed, notification: "failed", notifyWithin: 10 * time.Minute,
	},
	{
		name:  "paused",
		next:  "run quorate resume",
		setUp: (*statusHarness).pause, tearDown: (*statusHarness).resume,
		health: health.Healthy, sync: status.Paused,
	},
	{
		name:  "invalid manifests",
		next:  "run quorate validate",
		setUp: withCommit("machineType: t3.large", "machineType: [t3.large"), tearDown: withCommit("machineType: [t3.large", "machineType: t3.large"),
		health: health.Healthy, sync: status.Blocked, notification: "blocked", notifyWithin: 2 * time.Minute,
	},
	{
		name: "corrected drift",
		setUp: func(sh *statusHarness) {
			sh.Push("kind: Cluster\nmetadata:\n", fixAllMetadata, sh.name)
			sh.runFor(3 * time.Minute)
			sh.api.sendForm(scalingAPI, "UpdateAutoScalingGroup", workerGroupParameter(sh.clusters[sh.name]), "MinSize=2", "MaxSize=2")
		},
		tearDown: withCommit(fixAllMetadata, "kind: Cluster\nmetadata:\n"),
		health:   health.Healthy, sync: status.Synced, notification: "finished", notifyWithin: 15 * time.Minute,
	},
	{
		name: "reported drift",
		next: "to keep it, set spec.maxSize: 40 in InstanceGroup nodes-us-east-1a; to undo it, set quorate.dev/confirm: drift-",
		setUp: func(sh *statusHarness) {
			sh.Push("kind: Cluster\nmetadata:\n", reportOnlyMetadata, sh.name)
			sh.runFor(3 * time.Minute)
			sh.InjectDrift(sh.name, DriftNamed("group size"))
		},
		tearDown: withCommit(reportOnlyMetadata, "kind: Cluster\nmetadata:\n"),
		health:   health.Healthy, sync: status.Blocked, notification: "blocked", notifyWithin: 15 * time.Minute,
	},
	{
		name:     "halted",
		next:     "revert the change, fix it, or set quorate.dev/confirm: retry-",
		setUp:    inOrder(withFaults(Faults{NotReadyType: "c5.large"}), withCommit("machineType: t3.large", "machineType: c5.large")),
		tearDown: withCommit("machineType: c5.large", "machineType: t3.large"),
		health:   health.Healthy, sync: status.Blocked, notification: "halted", notifyWithin: 30 * time.Minute,
	},
	{
		name:  "a drain that cannot end",
		next:  "give its workload more replicas",
		setUp: inOrder(withFaults(Faults{Undrainable: true}), withCommit("machineType: t3.large", "machineType: m5.large")), tearDown: clearFaults,
		health: health.Healthy, sync: status.Blocked, notification: "blocked", notifyWithin: 10 * time.Minute,
	},
	{
		name: "rolling",
		setUp: func(sh *statusHarness) {
			sh.Region.SetBootHook(func(awssim.Launch) bool { return false }) // so that the rollout stays at its first node
			sh.Push("machineType: t3.medium", "machineType: m6i.large", sh.name)
			sh.await("the first node is gone", 15*time.Minute, func() bool { return sh.CountNodes(sh.name)["t3.medium"] == 2 })
			sh.runFor(2 * time.Minute)
		},
		verdict: health.VerdictNotReady,
		health:  health.Healthy, sync: status.Progressing, notification: "started", notifyWithin: 3 * time.Minute,
	},
}

const (
	reportOnlyMetadata = "kind: Cluster\nmetadata:\n  annotations:\n    quorate.dev/drift: report\n"
	fixAllMetadata     = "kind: Cluster\nmetadata:\n  annotations:\n    quorate.dev/drift: fix\n"
)

func TestAllStatusOutputsAgreeInEveryScenario(t *testing.T) {
	var got strings.Builder
	Simulate(t, 1, func(t *testing.T, f *Fleet) {
		sh := startStatusHarness(t, f)
		for _, s := range scenarios {
			fmt.Fprintf(&got, "==== %s\n", s.name)
			sh.enterScenario(s)
			got.WriteString(sh.compareOutputs(s))
			local := sh.checkLocally()
			sh.compareVerdicts(s, local)
			sh.checkFirstScreen(s, local)
			if s.tearDown != nil {
				s.tearDown(sh)
				sh.awaitState(s.name+" is over", time.Hour, health.Healthy, status.Synced)
				sh.runFor(2 * time.Minute)
				got.WriteString(sh.takeEvents(s.name, "afterwards, "))
			}
		}
	})
	Simulate(t, 1, func(t *testing.T, f *Fleet) {
		sh := startStatusHarness(t, f)
		sh.service.Stop()
		f.InjectDrift(sh.name, DriftNamed("group size"))
		localStatus := sh.getLocalStatus()
		if localStatus.Health.State != health.Healthy || localStatus.Sync != status.Blocked {
			t.Errorf("status without a running service = %s, want Healthy and Blocked", statustext.Line(localStatus))
		}
		got.WriteString("==== service dead\n" + formatCommands("", localStatus))
	})
	compareGolden(t, "testdata/status.golden", normalize(got.String()))
}

// statusHarness runs the service on one cluster, and collects every output that an operator sees.
type statusHarness struct {
	*Fleet
	t       *testing.T
	name    string
	service *Service
	web     http.Handler
	// cliAccess is the provider that quorate status and quorate check use without --server.
	cliAccess *access.Provider

	// commitStatuses has the latest commit status for each context. The statuses of one reconcile are posted in any order.
	commitStatuses map[string]string
	audited        map[string]bool

	mu            gosync.Mutex
	manifests     desired.Cluster
	notifications []notify.Notice
	log           bytes.Buffer
}

func startStatusHarness(t *testing.T, f *Fleet) *statusHarness {
	t.Helper()
	sh := &statusHarness{Fleet: f, t: t, name: f.Names[0], audited: map[string]bool{}, commitStatuses: map[string]string{}}
	sh.service = f.Start(func(cfg *sync.Config) {
		cfg.Repository.Path = "clusters"
		cfg.HealthInterval = 0
		cfg.Schedule.Rand = func() float64 { return 0.5 } // the same jitter, in whatever order goroutines ask for it
		cfg.Receivers = []notify.Receiver{sh}
		cfg.Log = slog.New(slog.NewJSONHandler(sh, nil))
		onResult := cfg.Listeners.OnResult
		cfg.Listeners.OnResult = func(reason schedule.Reason, c desired.Cluster, r reconcile.Result) {
			sh.setManifests(c)
			onResult(reason, c, r)
		}
		sh.cliAccess = access.New(cfg.Access)
	})
	sh.web = sh.service.WebHandler()
	sh.awaitState("the start", 5*time.Minute, health.Healthy, status.Synced)
	return sh
}

func (sh *statusHarness) Service() string { return "test" }

func (sh *statusHarness) Send(_ context.Context, n notify.Notice) error {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.notifications = append(sh.notifications, n)
	return nil
}

// Write collects the service's log.
func (sh *statusHarness) Write(line []byte) (int, error) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.log.Write(line)
}

// setManifests updates the simulated operator's checkout. If the manifests are invalid, a command uses the last accepted
// settings.
func (sh *statusHarness) setManifests(c desired.Cluster) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if c.File == "" {
		c = sh.manifests.Settings().Cluster()
	}
	sh.manifests = c
}

func (sh *statusHarness) currentManifests() desired.Cluster {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.manifests
}

func (sh *statusHarness) pause() {
	store, err := sh.cliAccess.ClusterStore(sh.t.Context(), sh.currentManifests())
	check(sh.t, err)
	_, err = store.SetPause(sh.t.Context(), state.Request{By: "ada", Source: "cli", Reason: "incident 4711"})
	check(sh.t, err)
}

func (sh *statusHarness) resume() {
	store, err := sh.cliAccess.ClusterStore(sh.t.Context(), sh.currentManifests())
	check(sh.t, err)
	_, err = store.Resume(sh.t.Context(), state.Request{By: "ada", Source: "cli"})
	check(sh.t, err)
}

// runFor advances simulated time by d, and records the commit statuses that are posted meanwhile.
func (sh *statusHarness) runFor(d time.Duration) {
	sh.service.Watch(d, func(e Event) bool {
		if e.Type == Posted && e.Cluster == sh.name {
			sh.commitStatuses[e.Context] = e.Text
		}
		return false
	})
}

func (sh *statusHarness) await(what string, limit time.Duration, done func() bool) {
	sh.t.Helper()
	for end := time.Now().Add(limit); !done(); sh.runFor(5 * time.Second) {
		if time.Now().After(end) {
			sh.t.Fatalf("waiting for %q: timed out after %s\n%s%s", what, limit, formatCommands("", sh.getServerStatus()), sh.takeEvents(what, ""))
		}
	}
}

func (sh *statusHarness) awaitState(what string, limit time.Duration, h health.State, s status.Sync) {
	sh.t.Helper()
	sh.await(what, limit, func() bool {
		current := sh.getServerStatus()
		return current.Health.State == h && current.Sync == s
	})
}

func (sh *statusHarness) enterScenario(s scenario) {
	sh.t.Helper()
	if s.setUp != nil {
		s.setUp(sh)
	}
	if s.notification != "" {
		sh.await(s.name+" is notified", s.notifyWithin, func() bool {
			sh.mu.Lock()
			defer sh.mu.Unlock()
			return slices.ContainsFunc(sh.notifications, func(n notify.Notice) bool { return string(n.Kind) == s.notification })
		})
	}
	sh.awaitState(s.name, 15*time.Minute, s.health, s.sync)
	sh.runFor(2 * time.Minute) // the commit status and the audit log are written at the next poll
}

func (sh *statusHarness) get(path string) string {
	response := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(sh.t.Context(), http.MethodGet, "http://localhost"+path, nil)
	request.RemoteAddr = "127.0.0.1:1"
	sh.web.ServeHTTP(response, request)
	return response.Body.String()
}

// getServerStatus returns the status that quorate status and quorate check show with --server.
func (sh *statusHarness) getServerStatus() status.Status {
	var board struct{ Clusters []web.Cluster }
	check(sh.t, json.Unmarshal([]byte(sh.get("/api/clusters")), &board))
	if len(board.Clusters) == 0 {
		return status.Status{}
	}
	return board.Clusters[0].Summarize()
}

// getLocalStatus returns the status that quorate status and quorate check show without --server.
func (sh *statusHarness) getLocalStatus() status.Status {
	defer sh.cliAccess.Disconnect(sh.name)
	return access.Inspector{Provider: sh.cliAccess}.Status(sh.t.Context(), sh.currentManifests())
}

// formatCommands returns the row of quorate status without the header, and the top of quorate check.
func formatCommands(flags string, s status.Status) string {
	var table, details strings.Builder
	s.Commit = ""
	_ = statustext.WriteTable(&table, []status.Status{s}, time.Now(), statustext.NoColor)
	_ = findings.WriteBrief(&details, findings.NewReport(s, time.Now()), findings.NoColor)
	_, row, _ := strings.Cut(table.String(), "\n")
	_, text, _ := strings.Cut(strings.TrimSpace(details.String()), "\n")
	text = strings.ReplaceAll(text, "\n\n", "\n")
	return fmt.Sprintf("status%s: %s\ncheck%s:\n    %s\n", flags, strings.Join(strings.Fields(row), " "), flags, strings.ReplaceAll(text, "\n", "\n    "))
}

var (
	overviewRow      = regexp.MustCompile(`(?s)<div class="axes">(.*?)</div>.*?<div class="why">(.*?)</div>\n<dl`)
	htmlTag          = regexp.MustCompile(`<[^>]*>`)
	activeStateGauge = regexp.MustCompile(`(?m)^quorate_(?:health|sync)\{.*state="(\w+)"\} 1$`)
)

func stripTags(page string) string {
	return html.UnescapeString(strings.Join(strings.Fields(htmlTag.ReplaceAllString(page, " ")), " "))
}

// compareOutputs fails the test unless all outputs show the scenario's health and sync state. It returns their texts.
func (sh *statusHarness) compareOutputs(s scenario) string {
	sh.t.Helper()
	localStatus := sh.getLocalStatus()
	served := sh.getServerStatus()
	row := overviewRow.FindStringSubmatch(sh.get("/"))
	gauges := strings.Join(findAll(activeStateGauge, sh.get("/metrics")), " ")
	want := fmt.Sprint(s.health, " ", s.sync)
	for output, got := range map[string]string{
		"status --server": fmt.Sprint(served.Health.State, " ", served.Sync),
		"status":          fmt.Sprint(localStatus.Health.State, " ", localStatus.Sync),
		"the UI":          stripTags(row[1]),
		"the metrics":     gauges,
	} {
		if got != want {
			sh.t.Errorf("%s: %s shows %s, want %s", s.name, output, got, want)
		}
	}
	text := formatCommands(" --server", served)
	if local := formatCommands("", localStatus); normalize(local) == normalize(formatCommands("", served)) {
		text += "without --server: the same\n"
	} else {
		text += local
	}
	text += fmt.Sprintf("commit status: %s\ndrift status: %s\n", sh.commitStatuses["quorate/apply/"+sh.name], sh.commitStatuses["quorate/drift/"+sh.name])
	text += fmt.Sprintf("UI: %s: %s\nmetrics: %s\n", stripTags(row[1]), stripTags(row[2]), gauges)
	return text + sh.takeEvents(s.name, "")
}

// checkLocally returns the report that quorate check prints without --server.
func (sh *statusHarness) checkLocally() findings.Report {
	sh.t.Helper()
	defer sh.cliAccess.Disconnect(sh.name)
	report, err := access.Inspector{Provider: sh.cliAccess}.Check(sh.t.Context(), sh.currentManifests())
	check(sh.t, err)
	return report
}

// compareVerdicts fails the test unless quorate check prints the scenario's verdict and exits with its code, with and without
// --server. The command gets its reports from the same two calls, and exits with their ExitCode.
func (sh *statusHarness) compareVerdicts(s scenario, local findings.Report) {
	sh.t.Helper()
	for command, report := range map[string]findings.Report{
		"check":          local,
		"check --server": findings.NewReport(sh.getServerStatus(), time.Now()),
	} {
		verdict, exitCode := health.VerdictHealthy, 0
		switch {
		case s.verdict != "":
			verdict, exitCode = s.verdict, 1
		case report.Count(findings.Failure) > 0: // --server runs no checks
			verdict, exitCode = "at risk", 1
		}

		want := sh.name + " is " + string(verdict)
		if sync := report.Status.Sync; verdict.IsGood() && slices.Contains([]status.Sync{status.Blocked, status.Paused, status.Failed}, sync) {
			want += ", but its sync is " + string(sync)
		}
		if got, _, _ := strings.Cut(report.SummaryLine(findings.NoColor), ";"); got != want {
			sh.t.Errorf("%s: %s says %q, want %q", s.name, command, got, want)
		}
		if got := report.ExitCode(); got != exitCode {
			sh.t.Errorf("%s: %s exits with %d, want %d", s.name, command, got, exitCode)
		}
	}
}

// checkFirstScreen fails the test unless all of quorate check fits on one screen, and leads with the scenario's remedy.
func (sh *statusHarness) checkFirstScreen(s scenario, report findings.Report) {
	sh.t.Helper()
	var text strings.Builder
	check(sh.t, findings.WriteBrief(&text, report, findings.NoColor))
	_, next, hasNext := strings.Cut(text.String(), "next: ")
	if strings.Count(text.String(), "\n") > 25 || hasNext != (s.next != "") || !strings.HasPrefix(next, s.next) {
		sh.t.Errorf("%s: want at most 25 lines, and first the remedy %q:\n%s", s.name, s.next, text.String())
	}
}

// takeEvents returns the notifications, logged status changes and audit records since its last call. It fails the test unless the
// log and the notifications have the same status changes.
func (sh *statusHarness) takeEvents(scenarioName, prefix string) string {
	sh.t.Helper()
	history := sh.takeHistory()
	sh.mu.Lock()
	defer sh.mu.Unlock()
	var text strings.Builder
	var notified, logged []string
	for _, n := range sh.notifications {
		fmt.Fprintf(&text, "%snotification: %s: %s\n", prefix, n.Kind, n.Sentence)
		if n.Remedy != "" {
			fmt.Fprintf(&text, "    next: %s\n", n.Remedy)
		}
		if !slices.Contains([]notify.Kind{notify.Started, notify.Finished, notify.Corrected}, n.Kind) {
			notified = append(notified, fmt.Sprint(n.Kind, " ", n.Code))
		}
	}
	for line := range bytes.Lines(sh.log.Bytes()) {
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
		sh.t.Errorf("%s: notified %q, but logged %q", scenarioName, notified, logged)
	}
	sh.notifications = nil
	sh.log.Reset()
	return text.String()
}

// takeHistory returns the status changes that were added to the audit log since its last call, oldest first.
func (sh *statusHarness) takeHistory() (changes []string) {
	clone, err := gitrepo.OpenArchive(sh.Repository)
	if err != nil {
		return nil // Git is unreachable
	}
	notes, err := clone.Notes(audit.Ref)
	if errors.Is(err, gitrepo.ErrNoNotes) {
		return nil
	}
	check(sh.t, err)
	trail, err := audit.Load(notes)
	check(sh.t, err)
	for _, record := range trail.Records() {
		if record.Result == audit.StatusChanged && !sh.audited[record.ID] {
			sh.audited[record.ID] = true
			kind, _, _ := strings.Cut(record.Reason, ":")
			changes = append(changes, kind+" "+record.Code)
		}
	}
	return changes
}

// volatilePatterns match the text that differs between runs: IDs, addresses, times and durations.
var volatilePatterns = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`\bi-0[0-9a-f]*`), "i-ID"},
	{regexp.MustCompile(`(database-\w+)-\d{5}`), "${1}-N"}, // the random instance IDs decide whose pod comes first
	{regexp.MustCompile(`\b([a-z]+-)[0-9a-f]{12}\b`), "${1}ID"},
	{regexp.MustCompile(`\b\d+\.\d+\.\d+\.\d+\b`), "ADDRESS"},
	{regexp.MustCompile(`((\d{4}-)?\d\d-\d\d[ T])?\b\d\d:\d\d(:\d\dZ?)?( UTC)?`), "TIME"},
	{regexp.MustCompile(`since \d\d-\d\d…`), "since DATE…"}, // a commit status that is truncated between date and time
	{regexp.MustCompile(`\b\d+ ?(h|min|m|s)( ?\d+ ?(min|m|s))*\b`), "DURATION"},
	{regexp.MustCompile(`commit [0-9a-f]{7,10}`), "commit HASH"},
	{regexp.MustCompile(`git revert [0-9a-f]{10}`), "git revert HASH"},
	// Where a commit status is truncated depends on the length of its duration.
	{regexp.MustCompile(`waiting( DURATION)?: (.{40}).*…`), "waiting DURATION: ${2}…"},
	// What a booting instance is waiting for depends on the exact time.
	{regexp.MustCompile(`(us-east-1b is not ready: |is down: )(volume/|instance i-ID is Pending)[^\n]*`), "${1}BOOTING"},
	// Which call fails first depends on the order of concurrent calls.
	{regexp.MustCompile(`AWS refused \w+: (ServiceUnavailable: [^(\n]*\.)( \(and \d+ more\))?`), "AWS refused CALL: ${1}"},
	// Which timeout expires first depends on whether a connection was open when the cluster became unreachable.
	{regexp.MustCompile(`net/http: TLS handshake timeout|the Kubernetes API did not answer within DURATION|http2: client connection lost`), "TIMEOUT"},
	{regexp.MustCompile(`/tmp/\S+…`), "DIR…"},
	{regexp.MustCompile(`/tmp/\S+/\d{3}`), "DIR"},
}

func normalize(text string) string {
	for _, v := range volatilePatterns {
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
		t.Errorf("%s differs; run make golden to accept (-want +got):\n%s", path, d)
	}
}
