package rollouts

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/test/framework/statetest"
)

// withChange returns the result with a plan that also changes the named subnet.
func withChange(result reconcile.Result, subnet string) reconcile.Result {
	change := diff.Change{
		Ref:    topology.Ref{Kind: topology.KindSubnet, Name: subnet},
		Effect: diff.InPlace,
		Fields: []diff.FieldChange{{Path: "tags[team]", Want: "a", Effect: diff.InPlace}},
	}
	result.Planned.Plan.Changes = append(slices.Clip(result.Planned.Plan.Changes), change)
	result.Planned.Steps = append(slices.Clip(result.Planned.Steps), order.Step{Change: change})
	return result
}

func TestWhichStartsAndEndsAreAnnounced(t *testing.T) {
	const pausedPath = "metadata.annotations.quorate.dev/paused"
	var (
		image  = merged(1, "image", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.image", Old: "a", New: "b"})
		revert = merged(2, "revert", changelog.ManifestEdit{Object: "InstanceGroup nodes", Path: "spec.image", Old: "b", New: "a"})
		tag    = merged(3, "tag", changelog.ManifestEdit{Object: "Cluster", Path: "spec.cloudLabels.team", New: "a"})
		pause  = merged(4, "pause", changelog.ManifestEdit{Object: "Cluster", Path: pausedPath, New: "lunch"})
		resume = merged(5, "resume", changelog.ManifestEdit{Object: "Cluster", Path: pausedPath, Old: "lunch"})

		rolling = withChange(rollingResult(3, "a", "b"), "own")
		half    = withChange(rollingResult(3, "b"), "own")
		done    = rollingResult(3)
		halted  = repairingResult(condition.RollHalted)
		paused  = modified(half, func(r *reconcile.Result) { r.Mode = input.ModeFinishInFlight })

		// b stays, and is up to date again.
		reverted = modified(done, func(r *reconcile.Result) { r.Planned.State.Instances = half.Planned.State.Instances })
		// b is gone, and another resource is still to be changed.
		pausedAtEnd = modified(withChange(done, "own"), func(r *reconcile.Result) { r.Mode = input.ModeFinishInFlight })
	)
	type step struct {
		branch branch
		result reconcile.Result
	}
	begun := []step{{branch{image}, rolling}, {branch{image}, half}}

	for _, test := range []struct {
		name string
		// steps follow those of begun.
		steps []step
		want  []string
	}{
		{
			name: "a pause and a resume neither end nor start a rollout",
			steps: []step{
				{branch{image, pause}, paused},
				{branch{image, pause, resume}, half},
				{branch{image, pause, resume}, done},
			},
			want: []string{"image starts", "image succeeded, 2 of 2 instances replaced"},
		},
		{
			name: "a confirmed step of a key rotation starts",
			steps: []step{{branch{image, pause}, modified(half, func(r *reconcile.Result) {
				r.Planned.Plan.RecordRotation(diff.KeyRotation{Step: "promote", Keysets: []string{"kubernetes-ca"}}, nil)
			})}},
			want: []string{"image starts", "image starts"},
		},
		{
			name: "a node that is finished during a pause counts",
			steps: []step{
				{branch{image, pause}, paused},
				{branch{image, pause}, pausedAtEnd},
				{branch{image, pause, resume}, withChange(done, "own")},
				{branch{image, pause, resume}, done},
			},
			want: []string{"image starts", "image succeeded, 2 of 2 instances replaced"},
		},
		{
			name:  "a node counts that is first missed at the next commit",
			steps: []step{{branch{image, tag}, withChange(done, "tagged")}, {branch{image, tag}, done}},
			want:  []string{"image starts", "tag starts", "tag succeeded, 2 of 2 instances replaced"},
		},
		{
			name:  "another change starts, and both end together",
			steps: []step{{branch{image, tag}, withChange(half, "tagged")}, {branch{image, tag}, done}},
			want:  []string{"image starts", "tag starts", "tag succeeded, 2 of 2 instances replaced"},
		},
		{
			name: "a change that arrives in a pause starts with the resume",
			steps: []step{
				{branch{image, pause}, paused},
				{branch{image, pause, tag}, withChange(paused, "tagged")},
				{branch{image, pause, tag, resume}, withChange(half, "tagged")},
			},
			want: []string{"image starts", "tag starts"},
		},
		{
			name:  "a revert in a pause ends the rollout",
			steps: []step{{branch{image, pause}, paused}, {branch{image, pause, revert}, reverted}},
			want:  []string{"image starts", "image superseded, 1 of 2 instances replaced"},
		},
		{
			name:  "a tag in a halt starts nothing",
			steps: []step{{branch{image}, halted}, {branch{image, tag}, withChange(halted, "tagged")}},
			want:  []string{"image starts"},
		},
		{
			name:  "a commit that ends a halt starts",
			steps: []step{{branch{image}, halted}, {branch{image, revert}, half}, {branch{image, revert}, done}},
			want:  []string{"image starts", "revert starts", "revert succeeded, 1 of 1 instance replaced"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			doc := statetest.Document(t, filepath.Join(t.TempDir(), "rollouts.json"))
			tracker := Open(doc, slog.New(slog.DiscardHandler), func(string, []Record) {})

			var got []string
			isSent := map[string]bool{}
			announce := func(record Record, isDue bool, text string) {
				if isDue && !isSent[record.ID+text] {
					isSent[record.ID+text] = true
					got = append(got, text)
				}
			}
			publish := func() {
				for _, record := range slices.Backward(tracker.Records(cluster)) {
					announce(record, record.AnnouncesStart(), record.Commit+" starts")
					announce(record, record.AnnouncesEnd(), fmt.Sprintf("%s %s, %s", record.Commit, record.State, record.WithEarlier().Progress()))
				}
			}

			for _, step := range slices.Concat(begun, test.steps) {
				current := status.Build(step.result.StatusInput())
				if !step.result.Planned.Plan.Empty() {
					tracker.Start(step.branch.target(), current)
					publish()
				}
				tracker.Update(step.branch.target(), current)
				publish()
			}

			if d := cmp.Diff(test.want, got); d != "" {
				t.Errorf("announcements (-want +got):\n%s", d)
			}
		})
	}
}
