package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate/internal/cli"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/report/web"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
)

// serveUI serves the real handler with one cluster. Each action is sent to the returned channel.
func serveUI(t *testing.T) (url string, actions chan string) {
	t.Helper()
	actions = make(chan string, 1)

	s := status.Status{Name: "ha.example.com", Sync: status.Synced}
	s.Groups = []status.GroupProgress{{Name: "nodes", Wanted: 3, UpToDate: new(1)}}

	board := web.NewBoard()
	board.SetHead(web.Commit{}, nil, s.Name)
	board.SetStatus(s, web.Commit{}, web.Commit{})
	board.SetReviewFailure(condition.Of(condition.ReviewsStopped, "why", "the token has expired"))

	record := func(action string) web.PauseFunc {
		return func(_ context.Context, cluster string, r state.Request) (*state.Pause, error) {
			actions <- strings.TrimSpace(fmt.Sprint(action, " ", cluster, " ", r.Reason))
			if r.By != localUser()+", not signed in" || r.Source != "cli" {
				t.Errorf("the %s is attributed to %q by %q, want the local user by cli", action, r.By, r.Source)
			}
			return &state.Pause{Reason: "Müller's audit", By: "ada"}, nil
		}
	}
	server := httptest.NewServer(web.Handler(web.Config{
		Board:   board,
		Metrics: http.NotFoundHandler(),
		Check:   func(cluster, _ string) { actions <- "check " + cluster },
		Pause:   record("pause"),
		Resume:  record("resume"),

		LocalOperators: true,
	}))
	t.Cleanup(server.Close)
	return server.URL, actions
}

func TestCommandsUseTheServerOfTheEnvironment(t *testing.T) {
	for name, tc := range map[string]struct {
		line       string
		wantAction string
		wantText   string
	}{
		"reconcile presses the button": {
			line:       "reconcile ha.example.com",
			wantAction: "check ha.example.com",
			wantText:   "is queued",
		},
		"pause gives its reason": {
			line:       "pause ha.example.com --reason sale",
			wantAction: "pause ha.example.com sale",
			wantText:   `is paused.*\nIt was already paused: Müller's audit \(by ada\)`,
		},
		"resume says if there was no pause": {
			line:       "resume ha.example.com",
			wantAction: "resume ha.example.com",
			wantText:   "was not paused",
		},
		"a misspelled name changes nothing": {
			line:     "pause ha.exmple.com --reason sale",
			wantText: "may not be paused: 404 Not Found: The service has no such cluster",
		},
		"status describes a named cluster with its groups": {
			line:     "status ha.example.com",
			wantText: `GROUP +WANTED +UP-TO-DATE +READY\nnodes +3 +1 +unknown\n`,
		},
		"status takes the first label of a name": {
			line:     "status ha",
			wantText: `Cluster: +ha.example.com\n`,
		},
		"so does check": {
			line:     "check ha",
			wantText: `Cluster: +ha.example.com\n`,
		},
		"a word that is neither a path nor a label": {
			line:     "status h",
			wantText: `there is no path h, and no known cluster's name begins with "h."`,
		},
		"status warns of failing reviews": {
			line:     "status",
			wantText: "warning: pull requests are not being reviewed: the token has expired",
		},
		"a path keeps the command local": {
			line:     "status ./missing",
			wantText: "read manifests",
		},
	} {
		t.Run(name, func(t *testing.T) {
			url, actions := serveUI(t)
			t.Setenv("QUORATE_SERVER", url)

			var out strings.Builder
			root := rootCommand()
			root.SetOut(&out)
			root.SetErr(&out)
			root.SetArgs(strings.Fields(tc.line))
			fmt.Fprint(&out, root.ExecuteContext(t.Context()))
			close(actions)

			if !regexp.MustCompile(tc.wantText).MatchString(out.String()) {
				t.Errorf("want %s in\n%s", tc.wantText, out.String())
			}
			if got := <-actions; got != tc.wantAction {
				t.Errorf("action = %q, want %q", got, tc.wantAction)
			}
		})
	}
}

func TestResumeReturnsOnceTheStatusHasFollowed(t *testing.T) {
	const name = "ha.example.com"
	pause := &state.Pause{Reason: "sale", By: "ada"}
	pausedFor := func(why string) status.Status {
		return status.Status{Name: name, Sync: status.Paused, Conditions: []condition.Condition{
			condition.Of(condition.Paused, "why", why, "cluster", name),
		}}
	}

	for title, tc := range map[string]struct {
		next    status.Status
		wantErr string
	}{
		"the cluster continues":          {next: status.Status{Name: name, Sync: status.Synced}},
		"the annotation still pauses it": {next: pausedFor("freeze"), wantErr: "still paused by the annotation"},
	} {
		t.Run(title, func(t *testing.T) {
			board := web.NewBoard()
			board.SetHead(web.Commit{}, nil, name)
			board.SetStatus(pausedFor(pause.String()), web.Commit{}, web.Commit{})
			board.SetPause(name, pause)

			resume := func(context.Context, string, state.Request) (*state.Pause, error) {
				board.SetPause(name, nil)
				return pause, nil
			}
			handler := web.Handler(web.Config{Board: board, Metrics: http.NotFoundHandler(), Pause: resume, Resume: resume, LocalOperators: true})

			// The reconcile ends after the third request: the first read, the resume, and one read that still finds the pause.
			var requests atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if requests.Add(1) > 3 {
					board.SetStatus(tc.next, web.Commit{}, web.Commit{})
				}
				handler.ServeHTTP(w, r)
			}))
			defer server.Close()

			_, err := executeLine(t, "resume "+name+" --server "+server.URL)

			if (err == nil) != (tc.wantErr == "") || !strings.Contains(fmt.Sprint(err), tc.wantErr) {
				t.Errorf("error = %v, want %q", err, tc.wantErr)
			}
			if got := board.Status(name).Sync; got != tc.next.Sync {
				t.Errorf("resume has returned while the status is %s, want %s", got, tc.next.Sync)
			}
		})
	}
}

func TestARedirectToASignInIsNoPause(t *testing.T) {
	proxy := httptest.NewServer(http.RedirectHandler("/login", http.StatusSeeOther))
	defer proxy.Close()

	if _, err := executeLine(t, "pause ha.example.com --reason sale --server "+proxy.URL); err == nil {
		t.Error("the pause succeeded, want an error")
	}
}

func TestABadCommandLineHasOneExitCode(t *testing.T) {
	t.Setenv("QUORATE_SERVER", "")

	for name, line := range map[string]string{
		"a command is unknown":          "validat",
		"a flag is unknown":             "check --nonsense",
		"a value is invalid":            "plan --output yaml",
		"a required flag is missing":    "secret dockerconfig",
		"a cluster is missing":          "resume",
		"a server is missing":           "reconcile ha.example.com",
		"a server is given with a path": "status --server http://localhost ./clusters",
		"a server has no scheme":        "status --server localhost:8081",
		"two flags exclude each other":  "history --verify --steps",
	} {
		if got := run(t.Context(), strings.Fields(line)); got != cli.ExitUsage {
			t.Errorf("%s: quorate %s exits %d, want %d", name, line, got, cli.ExitUsage)
		}
	}
}

func TestAnArgumentNamesAClusterOrAPath(t *testing.T) {
	for name, tc := range map[string]struct {
		line string
		want string
	}{
		"a name is searched in the current folder": {line: "render ha.example.com", want: "no cluster ha.example.com has valid manifests in ."},
		"a missing file is no name":                {line: "render ha.yaml", want: "read manifests: "},
		"a missing folder is no name":              {line: "render clusters", want: "read manifests: "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if _, err := executeLine(t, tc.line); !strings.HasPrefix(fmt.Sprint(err), tc.want) {
				t.Errorf("error = %v, want %q", err, tc.want)
			}
		})
	}
}

func TestAWrongConfirmationIsNamed(t *testing.T) {
	why := condition.Of(condition.RequestFailed, "why", "confirm retry-1")

	// retry-0 is a spent ID in the annotation, which this user has not typed.
	err := unconfirmedError(why, []string{"retry-0", "retry-l"}, []string{"plan-2", "retry-l"})
	if want := "--confirm retry-l is mistyped or out of date: confirm retry-1"; !strings.Contains(err.Error(), want) {
		t.Errorf("error = %v, want %q", err, want)
	}
}
