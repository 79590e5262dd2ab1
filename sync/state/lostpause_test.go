package state_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/statetest"
)

// newSeenPause returns a store whose second pause a service has seen, and pause.json as it was between the two pauses.
func newSeenPause(t *testing.T) (store *state.Store, bucket *statetest.Bucket, resumed string) {
	t.Helper()
	ctx := t.Context()
	bucket = &statetest.Bucket{}
	store = state.New(bucket, "a/")

	_, err := store.SetPause(ctx, state.Request{Reason: "sale", By: "bob"})
	must(t, err)
	_, err = store.Resume(ctx, state.Request{By: "bob"})
	must(t, err)
	data, _, err := bucket.Get(ctx, "a/pause.json")
	must(t, err)

	_, err = store.SetPause(ctx, state.Request{Reason: "incident", By: "ann"})
	must(t, err)
	pauses, err := store.ReadPauses(ctx)
	must(t, err)
	must(t, state.Put(ctx, store, "settings.json", pauses.NextCopy()))
	return store, bucket, string(data)
}

func TestOnlyAResumeEndsAPauseThatWasSeen(t *testing.T) {
	for name, content := range map[string]string{
		"deleted":          "",
		"empty":            `{}`,
		"truncated":        `{"pause":`,
		"only its version": `{"formatVersion":1}`,
		"a misspelled key": `{"formatVersion":1,"paused":{"reason":"incident"}}`,
		"an older version": "older",
	} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			store, bucket, older := newSeenPause(t)
			must(t, bucket.Delete(ctx, "a/pause.json"))
			if content != "" {
				_, err := bucket.Put(ctx, "a/pause.json", []byte(strings.Replace(content, "older", older, 1)), "")
				must(t, err)
			}

			if pause, err := store.Pause(ctx); fmt.Sprint(pause) != "its record was lost: incident (by ann)" {
				t.Fatalf("after the loss, Pause = %v, %v", pause, err)
			}
			if ended, err := store.Resume(ctx, state.Request{By: "bob"}); ended == nil {
				t.Fatalf("Resume = %v, %v; want the pause", ended, err)
			}

			pauses, err := store.ReadPauses(ctx)
			must(t, err)
			if pauses.Current() != nil || pauses.NextCopy().SeenPause != nil {
				t.Errorf("after the resume, the records are %+v", pauses)
			}
		})
	}
}

func TestTheResumeOfAnEarlierReleaseEndsAPause(t *testing.T) {
	ctx := t.Context()
	store, bucket, _ := newSeenPause(t)
	const resumed = `{"formatVersion":1,"unaudited":[{"id":"1","action":"resume","time":%q,"by":"bob","source":"cli"}]}`
	_, err := bucket.Put(ctx, "a/pause.json", fmt.Appendf(nil, resumed, time.Now().Add(time.Minute).Format(time.RFC3339)), kopsstore.AnyETag)
	must(t, err)

	must(t, store.MarkAudited(ctx, []state.Event{{ID: "1"}}))
	if pause, err := store.Pause(ctx); pause != nil || err != nil {
		t.Errorf("once the resume is audited, Pause = %v, %v", pause, err)
	}
}

func TestAClockThatIsAheadNeitherKeepsNorEndsAPause(t *testing.T) {
	ctx := t.Context()
	store := state.New(&statetest.Bucket{}, "a/")
	ahead := &state.Pause{Reason: "sale", Since: time.Now().Add(time.Hour)}
	must(t, state.Put(ctx, store, "settings.json", state.PauseCopy{SeenPause: ahead}))

	_, err := store.Resume(ctx, state.Request{By: "bob"})
	must(t, err)
	if pause, err := store.Pause(ctx); pause != nil || err != nil {
		t.Fatalf("after the resume, Pause = %v, %v", pause, err)
	}

	_, err = store.SetPause(ctx, state.Request{Reason: "incident"})
	must(t, err)
	pauses, err := store.ReadPauses(ctx)
	must(t, err)
	if seen := pauses.NextCopy().SeenPause; seen == nil || seen.Reason != "incident" {
		t.Errorf("the next pause is copied as %v", seen)
	}
}
