package state_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/statetest"
)

func TestNoRecordOfACommandIsLost(t *testing.T) {
	type record struct{ ID string }
	store := state.New(&statetest.Bucket{}, "a.example.com/")
	leave := func(id string) {
		if err := store.LeaveRecord(t.Context(), id, record{ID: id}); err != nil {
			t.Fatal(err)
		}
	}
	leave("1")
	leave("2")

	polls := []struct {
		name    string
		failing string
		arrives string
		want    []string
	}{
		{
			name:    "a record that fails does not hold up the next",
			failing: "1",
			want:    []string{"2"},
		},
		{
			name:    "the record that failed is tried again",
			arrives: "3",
			want:    []string{"1"},
		},
		{
			name: "a record that arrived during the last poll is found",
			want: []string{"3"},
		},
		{name: "no record is collected twice"},
	}
	for _, poll := range polls {
		doc, err := store.PauseState(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		err = state.CollectRecords(t.Context(), store, doc.NewestRecord, func(r record) error {
			if r.ID == poll.failing {
				return errors.New("the spool cannot be saved")
			}
			if poll.arrives != "" {
				leave(poll.arrives)
			}
			got = append(got, r.ID)
			return nil
		})

		if (err != nil) != (poll.failing != "") {
			t.Errorf("%s: error = %v", poll.name, err)
		}
		if !slices.Equal(got, poll.want) {
			t.Errorf("%s: collected %q, want %q", poll.name, got, poll.want)
		}
	}
}
