package records

import (
	"context"
	"io/fs"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/rollout"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/state"
)

// memoryNotes is a folder with one writer.
type memoryNotes struct {
	kopsstore.Notes
	objects map[string][]byte
}

func (m memoryNotes) Get(_ context.Context, key string) ([]byte, string, error) {
	if m.objects[key] == nil {
		return nil, "", fs.ErrNotExist
	}
	return m.objects[key], "tag", nil
}

func (m memoryNotes) Put(_ context.Context, key string, data []byte, _ string) (string, error) {
	m.objects[key] = data
	return "tag", nil
}

func TestARecordFromEarlierInTheSameRolloutCountsAsLost(t *testing.T) {
	ctx, cluster := t.Context(), desired.Cluster{}
	notes := memoryNotes{objects: map[string][]byte{}}
	open := Store(func(context.Context, desired.Cluster) (*state.Store, error) { return state.New(notes, ""), nil })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	// The clock stands still, which is as bad as that of a process which is behind.
	now := func() time.Time { return time.Unix(1e9, 0) }
	act := func(digest string) (found Rollout) {
		found, err := open.LoadLatestRollout(ctx, cluster)
		must(err)
		must(open.NewRolloutWriter(cluster, found, nil, now).SaveRecord(ctx, rollout.Record{Active: true, Digest: digest}))
		must(open.CopyRolloutTime(ctx, cluster))
		return found
	}

	must(open.UpdateSettings(ctx, cluster, func(settings *desired.Settings) { settings.Name = "prod" }))
	act("first")
	earlier := notes.objects[rolloutDocument]
	if found := act("second"); found.Digest != "first" {
		t.Errorf("the latest record is read as %+v", found)
	}

	notes.objects[rolloutDocument] = earlier
	if found := act("third"); !found.IsEmpty() {
		t.Errorf("the earlier record is read as %+v", found)
	}
	if found := act("fourth"); found.Digest != "third" {
		t.Errorf("the record that has replaced it is read as %+v", found)
	}
}
