package commitstatus

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/state/outbox"
)

const commit = "1111111111111111111111111111111111111111"

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func applyStatus(cluster string, state State, text string) Status {
	return Status{Commit: commit, Context: "quorate/apply/" + cluster, State: state, Description: text, At: noon}
}

// fakePoster keeps the latest status of each commit and context. If err is set, Post fails with it.
type fakePoster struct {
	shown map[key]Status
	posts int
	err   error
}

func (b *fakePoster) Post(_ context.Context, s Status) error {
	if b.err != nil {
		return b.err
	}
	if b.shown == nil {
		b.shown = map[key]Status{}
	}
	b.posts++
	b.shown[s.key()] = s
	return nil
}

var errUnreachable = errors.New("the remote is away")

func TestDescriptionsAreCutAtAWord(t *testing.T) {
	long := strings.Repeat("zone ", 40)
	for name, c := range map[string]struct{ text, want string }{
		"short":                  {"converged", "converged"},
		"exactly as long":        {strings.Repeat("x", 140), strings.Repeat("x", 140)},
		"long":                   {long, strings.TrimSpace(strings.Repeat("zone ", 27)) + "…"},
		"one long word":          {strings.Repeat("x", 200), strings.Repeat("x", 139) + "…"},
		"letters of three bytes": {strings.Repeat("→", 141), strings.Repeat("→", 139) + "…"},
		"several lines":          {"a\n\tb\r\n c ", "a b c"},
		"terminal codes":         {"a\x1b[31mb\u202e", "a[31mb"},
		"no dangling comma":      {strings.Repeat("subnet, ", 30), strings.TrimSuffix(strings.Repeat("subnet, ", 17), ", ") + "…"},
	} {
		t.Run(name, func(t *testing.T) {
			got := printable.Shorten(c.text, 140)
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
			if n := utf8.RuneCountInString(got); n > 140 {
				t.Errorf("got %d characters, want at most 140", n)
			}
		})
	}
}

func TestUnusableStatusesAreRefusedByEveryPoster(t *testing.T) {
	sender := newSender(t, t.TempDir(), &fakePoster{})
	posters := map[string]Poster{"sender": sender, "notes": NewNotes(nil)}
	for name, invalidate := range map[string]func(*Status){
		"no context":            func(s *Status) { s.Context = "" },
		"space in the context":  func(s *Status) { s.Context = "quorate apply" },
		"line break in context": func(s *Status) { s.Context = "quorate\napply" },
		"short commit":          func(s *Status) { s.Commit = "1111" },
		"branch as commit":      func(s *Status) { s.Commit = strings.Repeat("main", 10) },
		"unknown state":         func(s *Status) { s.State = "maybe" },
		"line break in the URL": func(s *Status) { s.URL = "https://a\nb" },
	} {
		for kind, poster := range posters {
			t.Run(name+" to "+kind, func(t *testing.T) {
				s := applyStatus("ha", Success, "converged")
				invalidate(&s)
				if err := poster.Post(t.Context(), s); err == nil || errors.Is(err, outbox.ErrDeferred) {
					t.Errorf("Post() = %v, want an error that is not ErrDeferred", err)
				}
			})
		}
	}
}

func TestADescriptionOfAnyLengthKeepsItsCodeAndItsRemedy(t *testing.T) {
	for n := range 2 * MaxDescription {
		why := condition.Of(condition.Paused, "why", strings.Repeat("é", n))
		got := Describe(why)
		if !strings.HasSuffix(got, " [Paused]") || !strings.Contains(got, why.Remedy()) || utf8.RuneCountInString(got) > MaxDescription {
			t.Fatalf("cause of %d characters: Describe() = %q, want the code and the remedy within MaxDescription", n, got)
		}
	}
}

func TestALongDescriptionKeepsItsRemedy(t *testing.T) {
	long := strings.Repeat("long ", 40)
	for want, why := range map[string]condition.Condition{
		"…; approve the pull request [ApprovalsMissing]": condition.Of(condition.ApprovalsMissing, "subject", long, "needed", "2 approvals", "has", 1),
		"…; run quorate validate [ManifestInvalid]":      condition.Of(condition.ManifestInvalid, "why", long),
		"a.yaml:1:1: no plugin [ManifestInvalid]":        condition.Of(condition.ManifestInvalid, "why", condition.Long{Whole: long, Short: "a.yaml:1:1: no plugin"}),
		"access denied [RequestFailed]":                  condition.Of(condition.RequestFailed, "why", "read the trail: "+long+": access denied"),
		"…; run quorate check [HealthRegressed]":         condition.Of(condition.HealthRegressed, "why", long, "id", "kube-system/DaemonSet/ebs-csi-node"),
	} {
		if got := Describe(why); !strings.HasSuffix(got, want) || strings.HasPrefix(got, why.Remedy()) || utf8.RuneCountInString(got) > MaxDescription {
			t.Errorf("got %q, want it to end with %q", got, want)
		}
	}
}

func TestALongDescriptionDropsTheClusterNameBeforeTheCause(t *testing.T) {
	const cluster = ".production.eu-central-1.k8s.example.com"
	why := condition.Of(condition.NodeNotJoined, "instance", "i-0123456789abcdef0").Prefix("waiting 10 min: autoscaling-group/nodes-a" + cluster + ": ")
	if got := Describe(why, cluster); !strings.Contains(got, "nodes-a: instance i-0123456789abcdef0 has not joined Kubernetes") {
		t.Errorf("Describe() = %q, want the whole cause without the cluster name", got)
	}
}

func TestADescriptionHasNoEmoji(t *testing.T) {
	s, err := Status{Commit: strings.Repeat("a", 40), Context: "quorate/apply", State: Pending, Description: "paused: 🔥 → later"}.Normalize()
	if want := "paused: ? → later"; err != nil || s.Description != want {
		t.Errorf("description = %q (%v), want %q", s.Description, err, want)
	}
}
