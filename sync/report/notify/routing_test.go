package notify

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/state/outbox"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

// An inbox is a receiver that keeps its notices.
type inbox struct{ notices []Notice }

func (*inbox) Service() string { return "inbox" }

func (i *inbox) Send(_ context.Context, notice Notice) error {
	i.notices = append(i.notices, notice)
	return nil
}

// A routingFixture has one receiver. Each action runs on a new Notifier, as after a restart.
type routingFixture struct {
	t     *testing.T
	file  string
	route Route
	inbox inbox
	// environments lacks the clusters whose environment cannot be read.
	environments map[string]string
}

const (
	prod    = "prod-1.example.com"
	staging = "staging.example.com"
)

func newRoutingFixture(t *testing.T, selectors string) *routingFixture {
	t.Helper()
	routes, err := ParseRoutes("notify", "slack https://example.com/hush "+selectors)
	if err != nil {
		t.Fatal(err)
	}

	f := &routingFixture{
		t:            t,
		file:         filepath.Join(t.TempDir(), "said.json"),
		route:        routes[0],
		environments: map[string]string{prod: "prod", staging: "staging", ha: ""},
	}
	f.route.Receiver = &f.inbox
	return f
}

func (f *routingFixture) act(action func(*Notifier)) {
	n := New(Config{
		Routes: []Route{f.route},
		Outbox: outbox.New(),
		State:  statetest.Document(f.t, f.file),
		Log:    slog.New(slog.DiscardHandler),
		Environment: func(cluster string) (string, bool) {
			name, isKnown := f.environments[cluster]
			return name, isKnown
		},
	})
	action(n)
	deliverOnce(f.t, n)
}

// show lets a cluster have a status for longer than any delay.
func (f *routingFixture) show(cluster string, s status.Status) {
	s.Name = cluster
	f.act(func(n *Notifier) {
		for range 2 {
			if s.Health.State != "" {
				s.Health.ObservedAt = time.Now()
			}
			n.Observe(s)
			time.Sleep(10 * time.Minute)
		}
	})
}

func (f *routingFixture) listReceived() (received []string) {
	for _, notice := range f.inbox.notices {
		received = append(received, strings.TrimSpace(fmt.Sprintf("%s %s %s", notice.Cluster, notice.Kind, notice.Code)))
	}
	return received
}

func withHealth(state health.State, findings ...condition.Condition) status.Status {
	s := synced
	s.Health = health.Report{State: state, Findings: findings}
	return s
}

func TestWhatAReceiverGets(t *testing.T) {
	var (
		healthy  = withHealth(health.Healthy)
		degraded = withHealth(health.Degraded, condition.Of(condition.ControlPlaneNodeDown))
		unknown  = withHealth(health.Unknown, condition.Of(condition.HealthUnknown))
		down     = withHealth(health.Down, condition.Of(condition.QuorumLost))
	)
	haltedAndDrifted := halted
	haltedAndDrifted.Drifted = []condition.Condition{condition.Of(condition.DriftBlocked)}
	corrected := synced
	corrected.Name = prod
	corrected.Reconcile.CorrectedDrift = condition.Of(condition.DriftCorrected)

	// ordinaryDay has a rollout and a correction in prod, and a halt everywhere.
	ordinaryDay := func(f *routingFixture) {
		f.act(func(n *Notifier) {
			n.SendRolloutStart(rollouts.Record{Cluster: prod})
			n.SendCorrection(corrected)
			n.SendCorrection(synced)
		})
		for _, cluster := range []string{prod, staging, ha, status.RepositoryName} {
			f.show(cluster, halted)
			f.show(cluster, synced)
		}
	}

	for _, test := range []struct {
		name      string
		selectors string
		play      func(*routingFixture)
		want      []string
	}{
		{
			name:      "a receiver for prod's problems gets those and their recoveries",
			selectors: "environments=prod kinds=problems",
			play:      ordinaryDay,
			want:      []string{prod + " halted RollHalted", prod + " recovered RollHalted"},
		},
		{
			name:      "a receiver that gets no problem gets no recovery",
			selectors: "kinds=started,corrected # for the team",
			play:      ordinaryDay,
			want:      []string{prod + " started", prod + " corrected DriftCorrecting"},
		},
		{
			name:      "clusters are selected by patterns, and the repository by its name",
			selectors: "clusters=stag*,repository",
			play:      ordinaryDay,
			want: []string{
				staging + " halted RollHalted", staging + " recovered RollHalted",
				"repository halted RollHalted", "repository recovered RollHalted",
			},
		},
		{
			name:      "the end of an outage is the only recovery for a receiver of outages",
			selectors: "kinds=down",
			play: func(f *routingFixture) {
				for _, s := range []status.Status{degraded, down, degraded, healthy} {
					f.show(prod, s)
				}
			},
			want: []string{prod + " down QuorumLost", prod + " recovered QuorumLost"},
		},
		{
			name:      "a health problem that became another gets a recovery that repeats it",
			selectors: "kinds=degraded",
			play: func(f *routingFixture) {
				for _, s := range []status.Status{degraded, unknown, healthy} {
					f.show(prod, s)
				}
			},
			want: []string{prod + " degraded ControlPlaneNodeDown", prod + " recovered ControlPlaneNodeDown"},
		},
		{
			name:      "a halt that ends together with drift gets a recovery that repeats it",
			selectors: "kinds=halted",
			play: func(f *routingFixture) {
				f.show(prod, haltedAndDrifted)
				f.show(prod, synced)
			},
			want: []string{prod + " halted RollHalted", prod + " recovered RollHalted"},
		},
		{
			name:      "a recovery follows its problem when the cluster moves to another environment",
			selectors: "environments=prod",
			play: func(f *routingFixture) {
				f.show(prod, halted)
				f.show(staging, halted)
				f.environments = map[string]string{prod: "staging", staging: "prod"}
				f.show(prod, synced)
				f.show(staging, synced)
			},
			want: []string{prod + " halted RollHalted", prod + " recovered RollHalted"},
		},
		{
			name:      "a cluster keeps its environment while Git cannot be read",
			selectors: "environments=prod",
			play: func(f *routingFixture) {
				f.show(prod, synced)
				f.show(staging, synced)
				f.environments = nil
				f.show(prod, halted)
				f.show(staging, halted)
			},
			want: []string{prod + " halted RollHalted"},
		},
		{
			name:      "a cluster whose environment was never known may be in any",
			selectors: "environments=prod",
			play:      func(f *routingFixture) { f.show("new.example.com", halted) },
			want:      []string{"new.example.com halted RollHalted"},
		},
		{
			name:      "a misspelled environment silences no cluster",
			selectors: "environments=prdo",
			play: func(f *routingFixture) {
				f.act(func(n *Notifier) {
					n.CheckEnvironments("abc", []string{"prod"})
					s := halted
					s.Name = prod
					n.Observe(s)
				})
			},
			want: []string{"repository warning", prod + " halted RollHalted"},
		},
		{
			name:      "a receiver hears once that its environment does not exist",
			selectors: "environments=production kinds=down",
			play: func(f *routingFixture) {
				f.act(func(n *Notifier) {
					n.CheckEnvironments("abc", []string{"production"})
					n.CheckEnvironments("abd", []string{"prod"})
					n.CheckEnvironments("abe", []string{"prod"})
				})
			},
			want: []string{"repository warning"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newRoutingFixture(t, test.selectors)
				test.play(f)
				if d := cmp.Diff(test.want, f.listReceived()); d != "" {
					t.Errorf("notices (-want +got):\n%s", d)
				}
			})
		})
	}
}

func TestAHaltNamesTheCommitThatCausedIt(t *testing.T) {
	s := halted
	s.Operation.HaltedBy = "bad"

	f := newRoutingFixture(t, "")
	f.act(func(n *Notifier) { n.Observe(s) })
	if len(f.inbox.notices) != 1 || f.inbox.notices[0].Commit != "bad" {
		t.Errorf("notices = %+v, want one with the commit bad", f.inbox.notices)
	}
}

func TestAHaltIsNotifiedAsFields(t *testing.T) {
	notice := Notice{
		Cluster:   "ha.example.com",
		Commit:    "6d1e607ed0",
		Kind:      status.EventHalted,
		MessageID: condition.RollHalted,
		Who:       condition.Author,
		Sentence:  "halted: autoscaling-group/nodes.ha.example.com did not recover: no node joined",
		Remedy:    "revert the change",
		Rollout:   Rollout{Change: "change machineType of group nodes"},
	}

	want := []string{
		"halted: group nodes did not recover",
		"Commit: 6d1e607ed0",
		"Change: change machineType of group nodes",
		"Who must act: author",
		"Next: revert the change",
		"Details: no node joined",
		"On call: " + runbookURL,
	}
	_, body := notice.formatText()
	if d := cmp.Diff(want, strings.Split(body, "\n")); d != "" {
		t.Errorf("body (-want +got):\n%s", d)
	}
}

func TestMistakesInALine(t *testing.T) {
	const receiver = "slack https://example.com/hush "
	for _, test := range []struct {
		name string
		line string
		want []string
	}{
		{
			name: "the URL is alone",
			line: "https://example.com/hush",
			want: []string{"the line is incomplete"},
		},
		{
			name: "a selector stands before the URL",
			line: "slack kinds=down https://example.com/hush",
			want: []string{"slack is not followed by a valid URL", "word 1 after the URL is no selector"},
		},
		{
			name: "the URL has a space",
			line: receiver + "key=hush",
			want: []string{"word 1 after the URL is no selector"},
		},
		{
			name: "a list has a space",
			line: receiver + "kinds=down, halted",
			want: []string{"kinds has an empty value", "word 2 after the URL is no selector"},
		},
		{
			name: "a selector is repeated",
			line: receiver + "environments=a environments=b",
			want: []string{"environments is set twice"},
		},
		{
			name: "a kind is unknown",
			line: receiver + "kinds=down,hush",
			want: []string{"value 2 of kinds is unknown; write problems, or some of [down "},
		},
		{
			name: "recoveries are selected",
			line: receiver + "kinds=recovered",
			want: []string{"kinds cannot select recovered"},
		},
		{
			name: "a cluster lacks its domain",
			line: receiver + "clusters=prod-1",
			want: []string{"value 1 of clusters matches no cluster"},
		},
		{
			name: "a pattern is malformed",
			line: receiver + "clusters=reviews,prod-[1.*",
			want: []string{"value 2 of clusters matches no cluster"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := ParseRoutes("notify", "# on call\n"+test.line)
			if err == nil || strings.Contains(err.Error(), "hush") {
				t.Fatalf("error = %v, want one without the secret", err)
			}

			problems := strings.Split(err.Error(), "\n")
			if len(problems) != len(test.want) {
				t.Fatalf("problems = %q, want %q", problems, test.want)
			}
			for i, want := range test.want {
				if !strings.HasPrefix(problems[i], "notify:2: "+want) {
					t.Errorf("problem = %q, want the file, the line and %q", problems[i], want)
				}
			}
		})
	}
}

func TestTheExampleIsValid(t *testing.T) {
	const file = "../../../examples/company/notify.example"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ParseRoutes(file, string(text)); err != nil {
		t.Error(err)
	}
}
