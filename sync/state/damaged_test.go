package state_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/statetest"
)

// findCopy returns the key and the content of the only copy of a damaged document.
func findCopy(t *testing.T, bucket *statetest.Bucket, key string) (copyKey, content string) {
	t.Helper()
	copies, err := bucket.List(t.Context(), key+kopsstore.DamagedInfix)
	if err != nil || len(copies) != 1 {
		t.Fatalf("%s has the copies %v, and the error %v; want one copy", key, copies, err)
	}

	data, _, err := bucket.Get(t.Context(), copies[0].Key)
	must(t, err)
	return copies[0].Key, string(data)
}

func TestADamagedDocumentOfTheServiceIsKeptAsideAndReported(t *testing.T) {
	for name, stored := range map[string]string{
		"truncated":    `{"formatVersion":2,"term":"0","data":"precious`,
		"another type": `{"formatVersion":2,"term":"0","data":["precious"]}`,
	} {
		t.Run(name, func(t *testing.T) {
			bucket := &statetest.Bucket{}
			_, err := bucket.Put(t.Context(), "s/repo/doc.json", []byte(stored), "")
			must(t, err)

			_, doc := startTerm(t, bucket, t.TempDir(), "1")
			expectContent(t, doc, "")
			must(t, errors.Join(doc.Save("new"), doc.Flush()))

			key, content := findCopy(t, bucket, "s/repo/doc.json")
			if !strings.Contains(content, "precious") {
				t.Errorf("the copy has %s", content)
			}

			next, doc := startTerm(t, bucket, t.TempDir(), "2")
			expectContent(t, doc, "new")
			if got := next.ListDamaged(); len(got) != 1 || !strings.Contains(got[0].String(), ".quorate/"+key) {
				t.Errorf("the next leader reports %v, want the copy %s", got, key)
			}

			must(t, bucket.Delete(t.Context(), key))
			if got := next.ListDamaged(); len(got) > 0 {
				t.Errorf("without the copy, the leader reports %v", got)
			}
		})
	}
}

func TestADamagedDocumentIsOverwrittenOnlyAfterItsCopy(t *testing.T) {
	const damaged = `{"pause":`
	for name, write := range map[string]func(*state.Store) error{
		"pause": func(s *state.Store) error {
			_, err := s.SetPause(t.Context(), state.Request{Reason: "incident"})
			return err
		},
		"resume": func(s *state.Store) error {
			ended, err := s.Resume(t.Context(), state.Request{})
			if ended == nil || !strings.Contains(ended.Reason, "kept in .quorate/a/pause.json.damaged-") {
				t.Errorf("the resume has ended the pause %v, want one that names the copy", ended)
			}
			return err
		},
		"put": func(s *state.Store) error { return state.Put(t.Context(), s, "pause.json", state.PauseState{}) },
	} {
		t.Run(name, func(t *testing.T) {
			bucket := &statetest.Bucket{}
			_, err := bucket.Put(t.Context(), "a/pause.json", []byte(damaged), "")
			must(t, err)

			store := state.New(bucket, "a/")
			if err := store.MarkAudited(t.Context(), nil); err == nil {
				t.Error("an ordinary update takes the document for a missing one")
			}

			must(t, write(store))
			if _, content := findCopy(t, bucket, "a/pause.json"); content != damaged {
				t.Errorf("the copy has %s, want %s", content, damaged)
			}
			_, err = store.Pause(t.Context())
			must(t, err)
		})
	}
}
