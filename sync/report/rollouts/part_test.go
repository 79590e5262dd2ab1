package rollouts

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/report/cause"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

// A moment is one reconcile of a branch.
type moment struct {
	branch branch
	status status.Status
}

// play returns the tracker after the moments. It opens a new one for each, as after a leader change, and calls see with it.
func play(t *testing.T, moments []moment, see func(*Tracker)) (tracker *Tracker) {
	doc := statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json"))
	for _, now := range moments {
		tracker = Open(doc, slog.New(slog.DiscardHandler), func(string, []Record) {})
		if now.status.Reconcile.Change.Render != nil {
			tracker.Start(now.branch.target(), now.status)
		}
		tracker.Update(now.branch.target(), now.status)
		see(tracker)
	}
	return tracker
}

func statusOf(result reconcile.Result, waiting ...string) status.Status {
	s := status.Build(result.StatusInput())
	s.Name = cluster
	s.Reconcile.Change.Waiting = waiting
	return s
}

func listHashes(commits []cause.Commit) (hashes []string) {
	for _, commit := range commits {
		hashes = append(hashes, commit.Hash)
	}
	return hashes
}

func TestCommitsGoAheadOfThoseThatWait(t *testing.T) {
	var (
		image   = merged(1, "image", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.image", Old: "a", New: "b"})
		newer   = merged(2, "newer", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.image", Old: "b", New: "c"})
		urgent  = merged(3, "urgent", changelog.ManifestEdit{Object: "Cluster", Path: "spec.kubelet.maxPods", New: "50"})
		confirm = merged(4, "confirm", changelog.ManifestEdit{Object: "Cluster", Path: "metadata.annotations.quorate.dev/confirm", New: "now"})

		rolling = rollingResult(3, "a")
		inPlace = withChange(rollingResult(3), "drifted")
		halted  = repairingResult(condition.RollHalted)
		failed  = statusOf(reconcile.Result{Err: errors.New("AWS is down")})
		done    = statusOf(rollingResult(3))
		frozen  = modified(rolling, func(r *reconcile.Result) {
			r.Mode, r.Verdict = input.ModeFinishInFlight, &rules.Verdict{Answer: rules.Wait}
		})
	)
	rest := func(waiting ...string) status.Status {
		s := statusOf(frozen, waiting...)
		s.Reconcile.Change.AdmittedDone = true
		return s
	}
	both := branch{image, urgent}

	for _, test := range []struct {
		name    string
		moments []moment
		// wantAudited is as in TestARolloutAppliesARangeOfCommits. wantSent has the notifications, with their causes.
		wantAudited, wantSent []string
		// wantCauses are those of the last status.
		wantCauses []string
	}{
		{
			name:        "an urgent merge is finished while an older commit waits",
			moments:     []moment{{branch{image}, statusOf(frozen)}, {both, statusOf(rolling, "image")}, {both, rest("image")}, {both, rest("image")}},
			wantAudited: []string{"succeeded urgent [urgent]"},
			wantSent:    []string{"start [urgent]", "succeeded [urgent]"},
			wantCauses:  []string{"image"},
		},
		{
			name:        "the older commit gets its own rollout later",
			moments:     []moment{{both, statusOf(rolling, "image")}, {both, rest("image")}, {both, statusOf(rolling)}, {both, done}},
			wantAudited: []string{"succeeded urgent [urgent]", "succeeded image [image]"},
			wantSent:    []string{"start [urgent]", "succeeded [urgent]", "start [image]", "succeeded [image]"},
		},
		{
			name:        "a confirmation is applied with the merge, and is no cause",
			moments:     []moment{{both, statusOf(frozen)}, {branch{image, urgent, confirm}, statusOf(rolling, "image")}, {branch{image, urgent, confirm}, rest("image")}},
			wantAudited: []string{"succeeded urgent [urgent confirm]"},
			wantSent:    []string{"start [urgent]", "succeeded [urgent]"},
			wantCauses:  []string{"image"},
		},
		{
			name:        "a waiting commit has not halted the group that it edits",
			moments:     []moment{{branch{image}, statusOf(frozen)}, {both, statusOf(rolling, "image")}, {both, statusOf(halted, "image")}},
			wantAudited: []string{"halted urgent [urgent]"},
			wantSent:    []string{"start [urgent]"},
			wantCauses:  []string{"urgent"},
		},
		{
			name:        "a halt that ends by itself is finished too",
			moments:     []moment{{both, statusOf(rolling, "image")}, {both, statusOf(halted, "image")}, {both, rest("image")}},
			wantAudited: []string{"succeeded urgent [urgent]"},
			wantSent:    []string{"start [urgent]", "succeeded [urgent]"},
			wantCauses:  []string{"image"},
		},
		{
			name:        "a commit is not superseded by one that waits",
			moments:     []moment{{branch{image, newer}, statusOf(rolling, "newer")}, {branch{image, newer}, rest("newer")}},
			wantAudited: []string{"succeeded image [image]"},
			wantSent:    []string{"start [image]", "succeeded [image]"},
			wantCauses:  []string{"newer"},
		},
		{
			name:        "nor while it waits itself, and one that needs no change is finished",
			moments:     []moment{{branch{image, newer, urgent}, rest("image", "newer")}},
			wantAudited: []string{"succeeded urgent [urgent]"},
			wantCauses:  []string{"image", "newer"},
		},
		{
			name:        "a failed reconcile releases nothing",
			moments:     []moment{{both, statusOf(rolling, "image")}, {both, failed}},
			wantAudited: []string{"blocked urgent [urgent]"},
			wantSent:    []string{"start [urgent]"},
			wantCauses:  []string{"urgent"},
		},
		{
			name:        "another waiting commit starts nothing",
			moments:     []moment{{both, statusOf(rolling, "image")}, {branch{image, urgent, newer}, statusOf(rolling, "image", "newer")}},
			wantAudited: []string{"continued urgent [urgent]", "in progress urgent [urgent]"},
			wantSent:    []string{"start [urgent]"},
			wantCauses:  []string{"urgent"},
		},
		{
			name:        "the wait ends in mid-rollout",
			moments:     []moment{{both, statusOf(rolling, "image")}, {both, statusOf(rolling)}, {both, done}},
			wantAudited: []string{"continued urgent [urgent]", "succeeded image [urgent image]"},
			wantSent:    []string{"start [urgent]", "start [urgent image]", "succeeded [urgent image]"},
		},
		{
			name:       "drift that is corrected in place starts no rollout",
			moments:    []moment{{branch{image}, statusOf(inPlace, "image")}, {branch{image}, rest("image")}, {branch{image}, statusOf(inPlace, "image")}},
			wantCauses: []string{"image"},
		},
		{
			name:        "a node that is replaced meanwhile has no commit",
			moments:     []moment{{branch{image}, rest("image")}, {branch{image}, statusOf(rolling, "image")}},
			wantAudited: []string{"in progress image []"},
			wantSent:    []string{"start []"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			var sent []string
			isSent := map[string]bool{}
			tracker := play(t, test.moments, func(tracker *Tracker) {
				for _, record := range slices.Backward(tracker.Records(cluster)) {
					for _, event := range []string{"start", string(record.State)} {
						isDue := (event == "start" && record.AnnouncesStart()) || (event != "start" && record.AnnouncesEnd())
						if isDue && !isSent[record.ID+event] {
							isSent[record.ID+event] = true
							sent = append(sent, fmt.Sprint(event, " ", listHashes(record.Causes())))
						}
					}
					if record.State == Superseded {
						t.Errorf("the rollout of %s is superseded", record.Commit)
					}
				}
			})

			if d := cmp.Diff(test.wantAudited, describeAudited(tracker.Records(cluster))); d != "" {
				t.Errorf("audited rollouts (-want +got):\n%s", d)
			}
			if d := cmp.Diff(test.wantSent, sent); d != "" {
				t.Errorf("notifications (-want +got):\n%s", d)
			}
			last := test.moments[len(test.moments)-1]
			if d := cmp.Diff(test.wantCauses, listHashes(tracker.findStatusCauses(last.branch.target(), last.status, ""))); d != "" {
				t.Errorf("causes (-want +got):\n%s", d)
			}
		})
	}
}

func TestAnOvertakenRolloutEndsWithItsOwnCommit(t *testing.T) {
	image := merged(1, "image", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.image", New: "b"})
	both := branch{image, merged(2, "urgent", changelog.ManifestEdit{Object: "Cluster", Path: "spec.sshAccess", New: "a"})}
	rolling, rest := rollingResult(3, "a"), statusOf(modified(rollingResult(3, "a"), func(r *reconcile.Result) { r.Mode = input.ModeFinishInFlight }), "image")
	rest.Reconcile.Change.AdmittedDone = true

	moments := []moment{{branch{image}, statusOf(rolling)}, {both, statusOf(withChange(rollingResult(3), "ssh"), "image")}, {both, rest}, {both, statusOf(rollingResult(3))}}
	records := play(t, moments, func(*Tracker) {}).Records(cluster)

	own, urgent, first := records[0], records[1], records[2]
	if len(urgent.Earlier.IDs) > 0 {
		t.Errorf("the urgent rollout ends %v too", urgent.Earlier.IDs)
	}
	if !own.AnnouncesEnd() || !slices.Equal(own.Earlier.IDs, []string{first.ID}) {
		t.Errorf("the last rollout continues %v, want it to end the first", own.Earlier.IDs)
	}
}

func TestAPauseKeepsTheRolloutAndItsDescription(t *testing.T) {
	const path = "metadata.annotations.quorate.dev/paused"
	var (
		image  = merged(1, "image", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.image", New: "b"})
		pause  = merged(2, "pause", changelog.ManifestEdit{Object: "Cluster", Path: path, New: "lunch"})
		resume = merged(3, "resume", changelog.ManifestEdit{Object: "Cluster", Path: path, Old: "lunch"})
		rest   = rollingResult(3, "a")
	)

	var first []DiffLine
	play(t, []moment{
		{branch{image}, statusOf(withChange(rest, "first"))},
		{branch{image, pause}, statusOf(modified(rest, func(r *reconcile.Result) { r.Mode = input.ModeFinishInFlight }))},
		{branch{image, pause, resume}, statusOf(rest)},
	}, func(tracker *Tracker) {
		shown := ListForDisplay(tracker.Records(cluster))
		if first == nil {
			first = shown[0].Diff
		}
		if len(shown) != 1 || shown[0].Commit != "image" {
			t.Errorf("%d rollouts are listed, the newest of commit %s; want one of image", len(shown), shown[0].Commit)
		}
		if len(first) == 0 || !slices.Equal(first, shown[0].Diff) {
			t.Errorf("the diff is %v, want %v", shown[0].Diff, first)
		}
	})
}

func TestDamageBelongsToWhatWasAppliedAtAHead(t *testing.T) {
	pushed := branch{
		merged(1, "policy", changelog.ManifestEdit{Object: "Cluster", Path: "spec.additionalPolicies.node", Old: "a"}),
		merged(2, "size", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.maxSize", New: "9"}),
	}
	tracker := play(t, []moment{{pushed, statusOf(withChange(rollingResult(3), "policy"))}}, func(*Tracker) {})

	if got := tracker.Account(cluster, "size", "size").Damaging; !slices.Equal(got, []string{"policy"}) {
		t.Errorf("the damage follows %v, want policy", got)
	}
}

func TestManifestsWithoutARecordHaveTheirCause(t *testing.T) {
	pushed := branch{
		merged(1, "cidr", changelog.ManifestEdit{Object: "Cluster", Path: "spec.networkCIDR", New: "a"}),
		merged(2, "ssh", changelog.ManifestEdit{Object: "Cluster", Path: "spec.sshAccess", New: "a"}),
	}
	for _, why := range []condition.Condition{
		condition.Of(condition.ManifestRefused, "why", "spec.networkCIDR is not valid"),
		condition.Of(condition.NotApproved, "commit", "cidr"),
	} {
		s := status.Build(status.Input{Failure: why})
		if got := listHashes(new(Tracker).findStatusCauses(pushed.target(), s, "")); !slices.Equal(got, []string{"cidr"}) {
			t.Errorf("%s is about %v, want cidr", why.MessageID, got)
		}
	}
}
