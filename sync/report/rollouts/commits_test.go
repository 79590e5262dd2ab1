package rollouts

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

// A branch has the commits that have changed the cluster, oldest first.
type branch []changelog.Commit

func (b branch) list(query changelog.Query) (changelog.Range, bool) {
	listed := changelog.Range{Base: query.Base, Head: query.Head, Commits: slices.Clone(b[changelog.Index(b, query.Base)+1:])}
	for i, commit := range query.Pending {
		if changelog.Index(listed.Commits, commit.Hash) == i {
			listed.Commits[i] = commit
			listed.Carried++
		}
	}

	changelog.MarkSuperseded(listed.Commits)
	return listed, true
}

func (b branch) target() Target {
	head := b[len(b)-1].Hash
	target := Target{Cluster: cluster, Digest: head, Head: head, ListCommits: b.list}

	for _, commit := range b {
		if len(commit.Fields) == 0 || !strings.HasSuffix(commit.Fields[0].Path, "/paused") {
			target.SpecDigest = commit.Hash
		}
	}
	return target
}

// targetAt returns the target of a branch that has only one commit.
func targetAt(commit string) Target { return branch{{Hash: commit}}.target() }

func merged(number int, hash string, edit changelog.ManifestEdit) changelog.Commit {
	return changelog.Commit{Hash: hash, PullRequest: changelog.PullRequest{Number: number}, Fields: []changelog.Field{{ManifestEdit: edit}}}
}

func TestARolloutAppliesARangeOfCommits(t *testing.T) {
	var (
		ssh      = merged(1, "ssh", changelog.ManifestEdit{Object: "Cluster", Path: "spec.sshAccess", New: "a", IsItem: true})
		moreSSH  = merged(2, "more-ssh", changelog.ManifestEdit{Object: "Cluster", Path: "spec.sshAccess", New: "b", IsItem: true})
		note     = merged(3, "note", changelog.ManifestEdit{Object: "Cluster", Path: "metadata.annotations.note", New: "a"})
		image    = merged(4, "image", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.image", Old: "a", New: "b"})
		revert   = merged(5, "revert", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.image", Old: "b", New: "a"})
		otherOne = merged(6, "other", changelog.ManifestEdit{Object: "InstanceGroup batch", Path: "spec.image", Old: "a", New: "b"})

		rolling = rollingResult(3, "a")
		done    = rollingResult(3)
		halted  = repairingResult(condition.RollHalted)
		frozen  = modified(rolling, func(r *reconcile.Result) {
			r.Mode = input.ModeFinishInFlight
			r.Verdict = &rules.Verdict{Answer: rules.Wait}
		})
	)
	type step struct {
		branch branch
		result reconcile.Result
	}

	for _, tt := range []struct {
		name  string
		steps []step
		// wantAudited has the result, the commit that answers for it, and the range of each audited rollout.
		wantAudited []string
	}{
		{
			name:        "the commits of a freeze are applied together",
			steps:       []step{{branch{ssh}, frozen}, {branch{ssh, note}, frozen}, {branch{ssh, note}, rolling}, {branch{ssh, note}, done}},
			wantAudited: []string{"succeeded note [ssh note]"},
		},
		{
			name:        "a commit that adds to the same list continues the rollout",
			steps:       []step{{branch{ssh}, rolling}, {branch{ssh, moreSSH}, rolling}, {branch{ssh, moreSSH}, done}},
			wantAudited: []string{"continued ssh [ssh]", "succeeded more-ssh [ssh more-ssh]"},
		},
		{
			name:        "a revert supersedes the rollout",
			steps:       []step{{branch{image}, rolling}, {branch{image, revert}, done}},
			wantAudited: []string{"superseded image [image]", "succeeded revert [image revert]"},
		},
		{
			name:        "commits of one poll each get their own result",
			steps:       []step{{branch{ssh, image, revert}, rolling}, {branch{ssh, image, revert}, done}},
			wantAudited: []string{"succeeded revert [ssh image revert]"},
		},
		{
			name:        "a commit that needs no change is named, and an applied one is not named again",
			steps:       []step{{branch{ssh}, rolling}, {branch{ssh}, done}, {branch{ssh, note}, done}, {branch{ssh, note}, done}},
			wantAudited: []string{"succeeded ssh [ssh]", "succeeded note [note]"},
		},
		{
			name:        "a commit that a force push drops while it waits is not applied",
			steps:       []step{{branch{ssh, image}, frozen}, {branch{ssh, note}, rolling}, {branch{ssh, note}, done}},
			wantAudited: []string{"succeeded note [ssh note]"},
		},
		{
			name:        "a halt belongs to the commit of the poll that changed the group",
			steps:       []step{{branch{image, otherOne, note}, rolling}, {branch{image, otherOne, note}, halted}},
			wantAudited: []string{"halted image [image other note]"},
		},
		{
			name:        "the halt of a retry still belongs to the commit that changed the group",
			steps:       []step{{branch{image, ssh}, frozen}, {branch{image, ssh, note}, rolling}, {branch{image, ssh, note}, halted}},
			wantAudited: []string{"halted image [image ssh note]"},
		},
		{
			name:        "after a halt and its revert, the other commits succeed",
			steps:       []step{{branch{ssh, image}, rolling}, {branch{ssh, image}, halted}, {branch{ssh, image, revert}, done}},
			wantAudited: []string{"halted image [ssh image]", "succeeded revert [ssh image revert]"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			doc := statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json"))
			var records []Record
			for _, step := range tt.steps { // a new Tracker for each step, as after a leader change
				tracker := Open(doc, slog.New(slog.DiscardHandler), func(string, []Record) {})
				current := status.Build(step.result.StatusInput())
				if !step.result.Planned.Plan.Empty() {
					tracker.Start(step.branch.target(), current)
				}
				tracker.Update(step.branch.target(), current)
				records = tracker.Records(cluster)
			}

			if d := cmp.Diff(tt.wantAudited, describeAudited(records)); d != "" {
				t.Errorf("audited rollouts (-want +got):\n%s", d)
			}
		})
	}
}

func TestWhereTheNextRangeBegins(t *testing.T) {
	applied := Record{State: Succeeded, CommitRange: CommitRange{Base: "older", Head: "applied"}}
	unreadable := Target{Head: "missed", ListCommits: func(changelog.Query) (changelog.Range, bool) { return changelog.Range{}, false }}
	missed := Record{State: Succeeded}
	missed.CommitRange, _ = nextRange(unreadable, status.Status{}, []Record{applied}, Part{})
	if missed.Gap.IsZero() {
		t.Error("a range that could not be read does not say that it is incomplete")
	}

	for _, tt := range []struct {
		name string
		last Record
	}{
		{
			name: "at the head of the last rollout, also if a force push has left that without commits",
			last: applied,
		},
		{
			name: "before the commits that the last rollout could not read",
			last: missed,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if next, _ := nextRange(targetAt("next"), status.Status{}, []Record{tt.last}, Part{}); next.Base != "applied" {
				t.Errorf("Base = %q, want applied", next.Base)
			}
		})
	}
}

func describeAudited(records []Record) (described []string) {
	for _, record := range slices.Backward(records) {
		var hashes []string
		for _, commit := range record.Commits {
			hashes = append(hashes, commit.Hash)
		}
		if record.IsAudited() {
			described = append(described, fmt.Sprintf("%s %s %s", record.State, record.Attributed().Commit, hashes))
		}
	}
	return described
}
