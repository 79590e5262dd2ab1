package notify

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

const ha = "ha.example.com"

var (
	vpc = topology.Ref{Kind: topology.KindVPC, Name: ha}

	synced = status.Status{Name: ha, Commit: "abc", Sync: status.Synced, Applied: true}
	halted = haltedStatus(ha)
)

func haltedStatus(cluster string) status.Status {
	reason := condition.Of(condition.RollHalted, "story", "halted: zone a, for 10 min", "state", "", "confirm", "retry-1")
	return status.Status{Name: cluster, Commit: "abc", Sync: status.Blocked, Conditions: []condition.Condition{reason}, Operation: status.Operation{Halted: true, Halt: reason}}
}

// fakeServer is the HTTP endpoint of a receiver. It records the request bodies.
type fakeServer struct {
	mu          sync.Mutex
	got         []string
	statusCodes []int // status codes of the first responses; later ones are 200
}

func (i *fakeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.got = append(i.got, string(body))
	code := http.StatusOK
	if len(i.statusCodes) > 0 {
		code, i.statusCodes = i.statusCodes[0], i.statusCodes[1:]
	}
	w.WriteHeader(code)
}

// resultRecorder records the delivery results that a Notifier reports.
type resultRecorder struct {
	mu  sync.Mutex
	all []string
}

func (o *resultRecorder) recordResult(service string, sent bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = append(o.all, fmt.Sprintf("%s %v", service, sent))
}

// notifyOnce gives the statuses to a new Notifier and stops it. On stopping, the Notifier sends what it can.
func notifyOnce(t *testing.T, receivers []Receiver, file string, log io.Writer, statuses ...status.Status) *resultRecorder {
	t.Helper()
	n, results := newTestNotifier(t, receivers, file, log)
	for _, r := range statuses {
		n.Observe(r)
	}
	deliverOnce(t, n)
	return results
}

// deliverOnce runs an outbox that stops at once, and so makes only its last round.
func deliverOnce(t *testing.T, n *Notifier) {
	ctx, stop := context.WithCancel(t.Context())
	stop()
	n.cfg.Outbox.Run(ctx)
}

func newTestNotifier(t *testing.T, receivers []Receiver, file string, log io.Writer) (*Notifier, *resultRecorder) {
	t.Helper()
	results := &resultRecorder{}
	var routes []Route
	for _, receiver := range receivers {
		routes = append(routes, Route{Receiver: receiver})
	}
	n := New(Config{
		Routes: routes, Outbox: outbox.New(), State: statetest.Document(t, file), OnResult: results.recordResult, Log: slog.New(slog.NewTextHandler(log, nil)),
		PageURL: func(cluster, commit string) string { return "https://q.example.com/runs/" + cluster + "/" + commit },
	})
	return n, results
}

func mustParseReceivers(t *testing.T, lines string) []Receiver {
	t.Helper()
	routes, err := ParseRoutes("notify", lines)
	if err != nil {
		t.Fatal(err)
	}

	var receivers []Receiver
	for _, route := range routes {
		receivers = append(receivers, route.Receiver)
	}
	return receivers
}

func TestEachReceiverGetsItsOwnFormatAndEscaping(t *testing.T) {
	in := &fakeServer{}
	server := httptest.NewServer(in)
	defer server.Close()
	refusal := condition.Of(condition.ManifestRefused, "why", "<!channel> [here](https://evil.example.com)").Prefix(vpc.String() + ": ")
	evil := status.Status{Name: ha, Commit: "abc", Sync: status.Blocked, Conditions: []condition.Condition{refusal}}
	for name, want := range map[string]string{
		"slack":   "*ha.example.com: blocked*\nvpc/ha.example.com: &lt;!channel&gt; [here](https://evil.example.com) [ManifestInvalid]\nWho must act: author\nNext: run quorate plan\nOn call: " + runbookURL + "\n<https://q.example.com/runs/ha.example.com/abc|More>",
		"teams":   `vpc/ha.example.com: <!channel> \[here\](https://evil.example.com) \[ManifestInvalid\]` + "\nWho must act: author\nNext: run quorate plan\nOn call: " + runbookURL,
		"webhook": "vpc/ha.example.com: <!channel> [here](https://evil.example.com)",
	} {
		in.got = nil
		notifyOnce(t, mustParseReceivers(t, name+" "+server.URL+"/T0/B0/hush"), filepath.Join(t.TempDir(), "said.json"), t.Output(), evil)
		if len(in.got) != 1 {
			t.Fatalf("%s: got %d messages, want 1", name, len(in.got))
		}
		var tree any
		if err := json.Unmarshal([]byte(in.got[0]), &tree); err != nil {
			t.Fatal(err)
		}
		if !containsString(tree, want) {
			t.Errorf("%s: no %q in %s", name, want, in.got[0])
		}
	}
}

// containsString reports whether any string in the decoded JSON equals text.
func containsString(tree any, text string) bool {
	switch v := tree.(type) {
	case string:
		return v == text
	case []any:
		for _, e := range v {
			if containsString(e, text) {
				return true
			}
		}
	case map[string]any:
		for _, e := range v {
			if containsString(e, text) {
				return true
			}
		}
	}
	return false
}

func TestSendErrorShowsWhetherToRetry(t *testing.T) {
	for code, retryable := range map[int]bool{503: true, 500: true, 429: true, 408: true, 404: false, 403: false, 302: false} {
		in := &fakeServer{statusCodes: []int{code}}
		server := httptest.NewServer(in)
		err := mustParseReceivers(t, "slack "+server.URL+"/T0/B0/hush")[0].Send(t.Context(), Notice{Cluster: ha, Kind: status.EventHalted})
		server.Close()
		if err == nil || errors.Is(err, outbox.ErrRejected) == retryable || strings.Contains(err.Error(), "hush") || len(in.got) != 1 {
			t.Errorf("HTTP %d: error %v after %d requests; want 1 request, no secret, and outbox.ErrRejected only if it is permanent", code, err, len(in.got))
		}
	}
}

// fakeReceiver is a Receiver that fails with err until downUntil.
type fakeReceiver struct {
	name      string
	downUntil time.Time
	err       error
	got       []string
	attempts  int
}

func (p *fakeReceiver) Service() string { return p.name }

func (p *fakeReceiver) Send(_ context.Context, n Notice) error {
	p.attempts++
	if time.Now().Before(p.downUntil) {
		return p.err
	}
	p.got = append(p.got, string(n.Kind))
	return nil
}

func TestReceiverGetsQueuedNoticesInOrderAfterAnOutage(t *testing.T) {
	errUnreachable := errors.New("no route to host")
	for name, c := range map[string]struct {
		outage      time.Duration
		err         error
		got         []string
		results     []string
		maxAttempts int
	}{
		"away for a moment":   {3 * time.Second, errUnreachable, []string{"halted", "recovered"}, []string{"away true", "away true"}, 5},
		"away for the night":  {8 * time.Hour, errUnreachable, []string{"halted", "recovered"}, []string{"away true", "away true"}, 120},
		"away for days":       {72 * time.Hour, errUnreachable, nil, []string{"away false", "away false"}, 320},
		"it refuses for good": {72 * time.Hour, outbox.ErrRejected, nil, []string{"away false", "away false"}, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			failing := &fakeReceiver{name: "away", downUntil: time.Now().Add(c.outage), err: c.err}
			working := &fakeReceiver{name: "here"}
			n, outcomes := newTestNotifier(t, []Receiver{failing, working}, filepath.Join(t.TempDir(), "said.json"), io.Discard)
			ctx, stop := context.WithCancel(t.Context())
			var run sync.WaitGroup
			run.Go(func() { n.cfg.Outbox.Run(ctx) })
			n.Observe(halted)
			synctest.Wait()
			n.Observe(synced)
			synctest.Wait()
			if d := cmp.Diff([]string{"halted", "recovered"}, working.got); d != "" {
				t.Errorf("%s: the working receiver was delayed by the failing one (-want +got):\n%s", name, d)
			}
			time.Sleep(30 * time.Hour)
			synctest.Wait()
			if d := cmp.Diff(c.got, failing.got); d != "" || failing.attempts > c.maxAttempts {
				t.Errorf("%s: too many attempts (%d), or wrong notices (-want +got):\n%s", name, failing.attempts, d)
			}
			failingResults := slices.DeleteFunc(outcomes.all, func(o string) bool { return strings.HasPrefix(o, "here") })
			if d := cmp.Diff(c.results, failingResults); d != "" {
				t.Errorf("%s: reported results (-want +got):\n%s", name, d)
			}
			stop()
			run.Wait()
		})
	}
}

func TestUnsentNoticesAreSentAfterACrash(t *testing.T) {
	file := filepath.Join(t.TempDir(), "said.json")
	killed, _ := newTestNotifier(t, []Receiver{&fakeReceiver{}}, file, t.Output())
	killed.Observe(halted) // its outbox never runs
	next := &fakeReceiver{}
	notifyOnce(t, []Receiver{next}, file, t.Output(), halted)
	if d := cmp.Diff([]string{"halted"}, next.got); d != "" {
		t.Error(d)
	}
	third := &fakeReceiver{}
	notifyOnce(t, []Receiver{third}, file, t.Output(), halted)
	if len(third.got) != 0 {
		t.Errorf("sent %v again, want nothing", third.got)
	}
}

func TestQueueOfARemovedReceiverIsDropped(t *testing.T) {
	file := filepath.Join(t.TempDir(), "said.json")
	n, _ := newTestNotifier(t, []Receiver{&fakeReceiver{}, &fakeReceiver{}}, file, t.Output())
	n.Observe(halted)
	n, _ = newTestNotifier(t, []Receiver{&fakeReceiver{}}, file, t.Output())
	deliverOnce(t, n)
	if left := n.withQueues().Outbox; len(left) > 0 {
		t.Errorf("outbox = %v, want it empty", left)
	}
}

func TestFullQueueDropsOldestNotice(t *testing.T) {
	p, errUnreachable := &fakeReceiver{}, errors.New("no route to host")
	p.err, p.downUntil = errUnreachable, time.Now().Add(time.Hour)
	var log bytes.Buffer
	n, outcomes := newTestNotifier(t, []Receiver{p}, filepath.Join(t.TempDir(), "said.json"), &log)
	for i := range maxQueued + 1 {
		n.Observe(haltedStatus(fmt.Sprint("cluster-", i)))
	}
	if queued := n.withQueues().Outbox[outboxKey(0, p)]; len(queued) != maxQueued || queued[0].Notice.Cluster != "cluster-1" || !strings.Contains(log.String(), "cluster-0") {
		t.Errorf("%d notices are queued, the first for %s; want a full queue with cluster-0 dropped and logged; log: %s", len(queued), queued[0].Notice.Cluster, log.String())
	}
	if diff := cmp.Diff([]string{p.Service() + " false"}, outcomes.all); diff != "" {
		t.Errorf("reported results (-want +got):\n%s", diff)
	}
}

func TestAHaltNamesOnlyTheApproversOfItsCommit(t *testing.T) {
	for blamed, want := range map[string]string{"latest": "ada", "earlier": ""} {
		received := &inbox{}
		n, _ := newTestNotifier(t, []Receiver{received}, filepath.Join(t.TempDir(), "said.json"), t.Output())
		n.cfg.Rollout = func(string) rollouts.Record {
			return rollouts.Record{State: rollouts.Halted, Commit: "latest", Approvers: "ada"}
		}

		s := haltedStatus(ha)
		s.Operation.HaltedBy = blamed
		n.Observe(s)
		deliverOnce(t, n)

		if got := received.notices[0]; got.Commit != blamed || got.Rollout.Approvers != want {
			t.Errorf("commit %s is notified as approved by %q, want %s and %q", got.Commit, got.Rollout.Approvers, blamed, want)
		}
	}
}

func TestErrorsDoNotLeakSecrets(t *testing.T) {
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()
	var log bytes.Buffer
	notifyOnce(t, mustParseReceivers(t, "webhook "+closed.URL+"/hush\nemail smtp://me:hush@"+strings.TrimPrefix(closed.URL, "http://")+"/?from=a@example.com&to=b@example.com&tls=none"),
		filepath.Join(t.TempDir(), "said.json"), &log, halted)
	if strings.Count(log.String(), "a notification was not sent") != 2 || strings.Contains(log.String(), "hush") || !strings.Contains(log.String(), "refused") {
		t.Errorf("want two logged connection failures without the secret; log: %s", log.String())
	}
	for _, bad := range []string{"slack ://hush", "pager https://hush", "email smtp://u:hush@mail/?from=x&to=y", "email https://u:hush@mail/?from=a@b.c&to=a@b.c", "teams ftp://hush/"} {
		if _, err := ParseRoutes("notify", "# fine\n\n"+bad); err == nil || strings.Contains(err.Error(), "hush") || !strings.Contains(err.Error(), "notify:3: ") {
			t.Errorf("%s: error = %v, want one for line 3 without the secret", bad, err)
		}
	}
}

func TestRestartDoesNotRepeatNotices(t *testing.T) {
	in := &fakeServer{}
	server := httptest.NewServer(in)
	defer server.Close()
	file := filepath.Join(t.TempDir(), "said.json")
	notifyOnce(t, mustParseReceivers(t, "webhook "+server.URL), file, t.Output(), halted)
	notifyOnce(t, mustParseReceivers(t, "webhook "+server.URL), file, t.Output(), halted)
	if len(in.got) != 1 {
		t.Errorf("got %d messages, want 1", len(in.got))
	}
	notifyOnce(t, mustParseReceivers(t, "webhook "+server.URL), file, t.Output(), synced)
	if len(in.got) != 2 || !strings.Contains(in.got[1], `"kind":"recovered"`) {
		t.Errorf("messages = %v, want 2, the second about the recovery", in.got)
	}
}

func TestEmailIsSentOverSMTP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	mails := make(chan string, 1)
	go serveSMTP(l, mails)
	o := notifyOnce(t, mustParseReceivers(t, "email smtp://"+l.Addr().String()+"/?from=quorate@example.com&to=ops@example.com,night@example.com&tls=none"), filepath.Join(t.TempDir(), "said.json"), t.Output(), halted)
	if d := cmp.Diff([]string{"email true"}, o.all); d != "" {
		t.Fatal(d)
	}
	got := <-mails
	for _, want := range []string{"MAIL FROM:<quorate@example.com>", "RCPT TO:<ops@example.com>", "RCPT TO:<night@example.com>", "Subject: [quorate] ha.example.com: halted", "halted: zone a, for 10 min", "https://q.example.com/runs/ha.example.com/abc"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

// serveSMTP serves one SMTP (RFC 5321) session, and sends everything that the client wrote to mails.
func serveSMTP(l net.Listener, mails chan<- string) {
	conn, err := l.Accept()
	if err != nil {
		return
	}
	defer conn.Close()
	var all strings.Builder
	lines := bufio.NewScanner(conn)
	fmt.Fprint(conn, "220 test\r\n")
	for data := false; lines.Scan(); {
		line := lines.Text()
		all.WriteString(line + "\n")
		switch verb, _, _ := strings.Cut(line, " "); {
		case data && line == ".":
			data = false
			fmt.Fprint(conn, "250 taken\r\n")
		case data:
		case verb == "DATA":
			data = true
			fmt.Fprint(conn, "354 go on\r\n")
		case verb == "QUIT":
			fmt.Fprint(conn, "221 bye\r\n")
			mails <- all.String()
			return
		default:
			fmt.Fprint(conn, "250 fine\r\n")
		}
	}
}
