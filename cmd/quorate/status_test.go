package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/status"
)

// serveClusters serves the API's cluster list, and requires the bearer token "hush". Below /broken, the newest commit has a
// problem. Below /outage, the cluster lab is down.
func serveClusters(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") != "Bearer hush" {
		http.Error(w, "sign in first", http.StatusUnauthorized)
		return
	}
	head := web.Head{Commit: web.Commit{Hash: "9f2c41d07b"}}
	if r.URL.Path == "/broken/api/clusters" {
		head.Problems = []string{"a.yaml:4:3: no such field"}
	}
	cluster := func(name string, healthy int, sync status.Sync, waiting ...condition.Condition) web.Cluster {
		report := health.Report{State: health.Healthy, ObservedAt: time.Now(), Etcd: []health.Quorum{{Voters: 3, Healthy: 3, Majority: 2}, {Voters: 3, Healthy: healthy, Majority: 2}}}
		if name == "lab" && r.URL.Path == "/outage/api/clusters" {
			report.State, report.Findings = health.Down, []condition.Condition{condition.Of(condition.QuorumLost, "first", "", "etcd", "main", "why", "2 of 3 members are down")}
		}
		s := status.Status{Name: name, Region: "eu-west-1", Kubernetes: "1.34.2", Health: report, Sync: sync, Conditions: waiting}
		s.Service = status.Service{State: status.ServiceRunning, Host: "quorate-0"}
		s.Stages = []render.Stage{{Group: topology.Ref{Kind: topology.KindAutoScalingGroup, Name: "nodes"}, Role: topology.Worker}}
		if name == "shop" || name == "lab" {
			s.Outlook.Waits = []string{"a soak", "the next window"}
			s.Outlook.Earliest = time.Date(2099, time.December, 1, 8, 0, 0, 0, time.FixedZone("CET", 3600))
			s.Outlook.Zone = "CET"
		}
		return web.Cluster{Status: s, Commit: head.Commit}
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"head": head, "clusters": []web.Cluster{
		cluster("shop", 3, status.Paused, condition.Of(condition.Paused, "why", "sale")),
		cluster("edge", 2, status.Progressing, condition.Of(condition.InstanceGoes, "instance", "i-0b").Prefix("control plane 1/3: ")),
		cluster("dev", 3, status.Synced),
		cluster("lab", 2, status.Blocked, condition.Of(condition.ReplacementsFailing, "failures", "two instances in a row did not recover in eu-west-1a, i-0a and now i-0b: its member is down")),
	}})
}

func TestStatusQueriesRunningService(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(serveClusters))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("hush\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		token, args, want string
		fails             bool
	}{
		"all clusters":            {"hush", "/", `shop +eu-west-1 +1.34.2 +9f2c41d +3/3 +Healthy +Paused +\d+s +operator +paused: sale\nedge .* 2/3 +Healthy +Progressing .*\n  .*i-0b.*\ndev .* Healthy +Synced .*\n`, false},
		"health comes first":      {"hush", "/", `^CLUSTER +REGION +KUBERNETES +COMMIT +ETCD +HEALTH +SYNC +OBSERVED +WHO +WHY\n`, false},
		"a long reason":           {"hush", "/ --cluster lab", `operator\n  two instances in a row .* i-0b\n`, false},
		"an outage":               {"hush", "/outage --cluster lab", ` Down +Blocked .*\s+etcd main has lost quorum`, true},
		"one cluster":             {"hush", "/ --cluster dev --wait 1h", `WHY\ndev `, false},
		"not ready in time":       {"hush", "/ --wait 1ns", `shop is Healthy and Paused: paused: sale`, true},
		"a person must act":       {"hush", "/ --cluster shop --wait 1h", `wait ends, because shop needs a person: paused: sale.*; next: run quorate resume`, true},
		"when a change starts":    {"hush", "/", `\n\nshop, lab: The change waits for a soak, then the next window. Earliest start: Tue 1 Dec 08:00 CET.\n`, false},
		"whole sentences in JSON": {"hush", "/ -o json", `"what": "control plane 1/3: `, false},
		"a token in a file":       {"stale", "/ --token-file " + file, `shop`, false},
		"no token":                {"", "/", `401.*sign in first; give an ID token`, true},
		"an unknown cluster":      {"hush", "/ --cluster prod", `knows no cluster prod`, true},
		"a broken commit":         {"hush", "/broken", `commit 9f2c41d: a.yaml:4:3: .*\nCLUSTER`, true},
		"a path":                  {"hush", "/ ./clusters", `takes no PATH`, true},
	} {
		t.Setenv("QUORATE_TOKEN", c.token)
		var out strings.Builder
		root := rootCommand()
		root.SetOut(&out)
		root.SetErr(&out)
		root.SetArgs(strings.Fields("status --server " + server.URL + c.args))
		err := root.ExecuteContext(t.Context())
		if got := fmt.Sprint(out.String(), err); (err != nil) != c.fails || !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: want %s in\n%s", name, c.want, got)
		}
	}
}

func TestCheckSaysWhoMustActAndHow(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(serveClusters))
	defer server.Close()
	t.Setenv("QUORATE_TOKEN", "hush")
	for cluster, want := range map[string]string{
		"dev":  `Health: +Healthy .*\nSync: +Synced\n\ndev is healthy\n`,
		"shop": `Sync: +Paused\n  paused: sale.*\n    who must act: operator.*\n    next: run quorate resume`,
		"lab":  `Sync: +Blocked\n  two instances in a row .*\n    who must act: operator.*\n    next: .*\n    details: .*has stopped replacing them(?s:.*)\nlab is healthy, but its sync is Blocked\n`,
	} {
		out, err := executeLine(t, "check --server "+server.URL+" --cluster "+cluster)
		if err != nil || !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s: error = %v; want none, and %s in\n%s", cluster, err, want, out)
		}
	}
}

func TestCheckWithServerHasTheDocumentedExitCodes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(serveClusters))
	defer server.Close()

	for name, c := range map[string]struct {
		token, args string
		want        int
	}{
		"healthy, whatever the sync":       {"hush", "/", exitOK},
		"one cluster is down":              {"hush", "/outage", exitFailure},
		"another cluster is down":          {"hush", "/outage --cluster dev", exitOK},
		"still down after the wait":        {"hush", "/outage --wait 1ns", exitFailure},
		"the wait is not for the sync":     {"hush", "/ --cluster shop --wait 1h", exitOK},
		"the service does not answer":      {"", "/", exitFailure},
		"an unknown cluster":               {"hush", "/ --cluster prod", exitInvalid},
		"invalid manifests":                {"hush", "/broken", exitInvalid},
		"invalid manifests, and --cluster": {"hush", "/broken --cluster dev", exitOK},
	} {
		t.Setenv("QUORATE_TOKEN", c.token)
		if got := run(t.Context(), strings.Fields("check --server "+server.URL+c.args)); got != c.want {
			t.Errorf("%s: exit code = %d, want %d", name, got, c.want)
		}
	}
}

func TestCheckWithServerWaitsThroughErrorsAndOutages(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			http.Error(w, "starting", http.StatusBadGateway)
			return
		case 2, 3:
			r.URL.Path = "/outage/api/clusters"
		}
		serveClusters(w, r)
	}))
	defer server.Close()
	t.Setenv("QUORATE_TOKEN", "hush")

	var out strings.Builder
	root := rootCommand()
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields("check --cluster lab --wait 1h --every 1ns --server " + server.URL))
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}

	want := regexp.MustCompile(`^… .*502 Bad Gateway.*\n… lab is down\nCluster: (?s:.*)\nlab is healthy, but its sync is Blocked\n$`)
	if !want.MatchString(out.String()) {
		t.Errorf("want %s in\n%s", want, out.String())
	}
}

// An interrupter calls its function when the command prints anything.
type interrupter func()

func (interrupt interrupter) Write(text []byte) (int, error) {
	interrupt()
	return len(text), nil
}

func TestCtrlCEndsTheWaitOfStatusWithoutATable(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(serveClusters))
	defer server.Close()
	t.Setenv("QUORATE_TOKEN", "hush")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out strings.Builder
	root := rootCommand()
	root.SetOut(&out)
	root.SetErr(interrupter(interrupt))
	root.SetArgs([]string{"status", "--server", server.URL, "--cluster", "edge", "--wait", "1h"})
	if err := root.ExecuteContext(ctx); !errors.Is(err, context.Canceled) || out.Len() > 0 {
		t.Errorf("error = %v, output = %q; want context.Canceled and no output", err, out.String())
	}
}

func TestStatusSendsNoSecretInTheClear(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that nothing is sent
	for _, c := range []struct{ url, token, want string }{
		{"http://quorate.example.com", "hush", "only sent over https"},
		{"http://ada:hush@quorate.example.com", "", "only sent over https"},
		{"http://quorate.example.com", "", "canceled"},
		{"https://quorate.example.com", "hush", "canceled"},
	} {
		t.Setenv("QUORATE_TOKEN", c.token)
		if got := fmt.Sprint((&serviceClient{url: c.url}).getClusters(ctx, nil)); !strings.Contains(got, c.want) || strings.Contains(got, "hush") {
			t.Errorf("%s with token %q: %s, want %q", c.url, c.token, got, c.want)
		}
	}
}

func TestStatusKeepsWaitingForAClusterThatAnErrorHasDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ready := status.Status{Name: "dev", Sync: status.Synced, Health: health.Report{State: health.Healthy}}
		ready.Service.State = status.ServiceRunning
		rolling := status.Status{Name: "prod", Sync: status.Progressing}
		observe := func(context.Context, io.Writer) ([]status.Status, error) { return []status.Status{ready}, errProblems }

		if got := awaitReady(t.Context(), io.Discard, observe, []status.Status{ready, rolling}, time.Minute); lists.Every(got, isReady) {
			t.Errorf("the wait ends with %d clusters that are all ready, want prod to stay among them", len(got))
		}
	})
}

// newCloneWithTwoCommits returns the folder of a Git repository, and its first and its second commit.
func newCloneWithTwoCommits(t *testing.T) (folder, first, second string) {
	t.Helper()
	folder = t.TempDir()
	git := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "git", append([]string{"-c", "user.name=Ada", "-c", "user.email=ada@example.com"}, args...)...)
		cmd.Dir = folder
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("git %s: %v: %s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}

	git("init")
	git("commit", "--allow-empty", "--no-gpg-sign", "--message", "Break the rules")
	git("commit", "--allow-empty", "--no-gpg-sign", "--message", "Mend the rules")
	return folder, git("rev-parse", "HEAD~"), git("rev-parse", "HEAD")
}

func TestStatusStopsWaitingOnlyWhenAPersonMustAct(t *testing.T) {
	folder, earlier, head := newCloneWithTwoCommits(t)
	running := status.Service{State: status.ServiceRunning}

	for name, c := range map[string]struct {
		status  status.Status
		wantEnd bool
	}{
		"the service is blocked at the local commit": {
			status:  status.Status{Sync: status.Blocked, Service: running, Commit: head},
			wantEnd: true,
		},
		"it is blocked at a commit that the clone lacks": {
			status:  status.Status{Sync: status.Blocked, Service: running, Commit: strings.Repeat("a", 40)},
			wantEnd: true,
		},
		"a newer commit may mend the rules": {
			status: status.Status{Sync: status.Blocked, Service: running, Commit: earlier},
		},
		"a commit for another cluster ends no pause": {
			status:  status.Status{Sync: status.Paused, Service: running, Commit: earlier},
			wantEnd: true,
		},
		"the service has yet to see the local manifests": {
			status: status.Status{Sync: status.Blocked, Service: running, Commit: head, Provisional: true},
		},
		"the service has yet to start": {
			status: status.Status{Sync: status.Blocked, Service: status.Service{State: status.ServiceNone}},
		},
		"a window opens by itself": {
			status: status.Status{Sync: status.Waiting, Service: running, Commit: head},
		},
		"a failure is retried": {
			status: status.Status{Sync: status.Failed, Service: running, Commit: head},
		},
	} {
		opts := statusOptions{wait: time.Hour}
		if ends := isStuck(opts.withClone(c.status, folder)); ends != c.wantEnd {
			t.Errorf("%s: the wait ends: %t, want %t", name, ends, c.wantEnd)
		}
	}
}
