package backstop

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/groupstatus"
	"github.com/quorate/quorate/internal/topology"
)

func haltRollout(c *cluster) {
	c.marks[topology.TagHalted] = groupstatus.Halt{At: c.now}.String()
}

// undoTemplate is another client that puts the old template back.
func undoTemplate(c *cluster) { c.group.Template = "old" }

func loseTags(c *cluster) { c.marks = nil }

// syncTags ends a reconcile.
func syncTags(c *cluster) {
	for _, write := range c.record.SyncLimitTags(c.in) {
		if mark, isMark := write.(action.Mark); isMark {
			c.marks = c.marks.With(topology.Tags{mark.Key: mark.Value.String()})
		} else {
			delete(c.marks, topology.TagLimits)
		}
	}
}

func loseRecord(c *cluster) {
	syncTags(c)
	c.record = Record{}
	c.statuses = nil
	c.isLost = true
}

func TestWhatResetsTheLimitsOfAnUnprovenTemplate(t *testing.T) {
	// The template has cost one node and ten minutes, and its instance is gone.
	tried := []event{roll, recordCanary, terminate("a"), launch("c", "new"), after(10), terminate("c")}

	tests := []struct {
		name     string
		events   []event
		wantLost bool
		wantUsed time.Duration
	}{
		{
			name:     "another client's old template only stops the clock",
			events:   []event{undoTemplate, after(60), roll},
			wantLost: true,
			wantUsed: 10 * time.Minute,
		},
		{
			name:     "a working node of the old template proves nothing",
			events:   []event{undoTemplate, launch("d", "old"), join("d"), roll},
			wantLost: true,
			wantUsed: 10 * time.Minute,
		},
		{
			name:     "the tags are recovered from the record",
			events:   []event{loseTags, roll},
			wantLost: true,
			wantUsed: 10 * time.Minute,
		},
		{
			name:   "a commit to the group resets both",
			events: []event{undoTemplate, commit("newer"), roll},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := play(t, slices.Concat(tried, test.events)...)

			limits := c.in.Limits.Groups[nodes]
			if limits.CanaryLost != test.wantLost {
				t.Errorf("CanaryLost = %t, want %t", limits.CanaryLost, test.wantLost)
			}
			if used := c.now.Sub(c.statuses[nodes].BootCanary.ReadySince(c.now)); used != test.wantUsed {
				t.Errorf("the template has used %s, want %s", used, test.wantUsed)
			}
		})
	}
}

func TestWhatResetsTheCountOfRounds(t *testing.T) {
	mark := func(id, reason string) event { return func(c *cluster) { c.reasons[id] = reason } }
	act := conclude(Result{Rolled: []topology.Ref{nodes}})
	replace := func(old, successor string) event {
		return together(act, terminate(old), after(1), launch(successor, "old"), join(successor))
	}
	rest := conclude(Result{AtRest: true})

	once := []event{commit("old"), scale(1), terminate("b"), mark("a", "needs-update"), replace("a", "c"), after(15)}
	twice := slices.Concat(once, []event{rest, mark("c", "needs-update"), replace("c", "d"), syncTags, rest, after(15)})
	markAgain := mark("d", "needs-update")

	tests := []struct {
		name     string
		before   []event
		events   []event
		wantStop bool
	}{
		{
			name:   "a user may mark a new node while other groups still roll",
			before: once,
			events: []event{mark("c", "needs-update")},
		},
		{
			name:     "a third round is stopped",
			before:   twice,
			events:   []event{markAgain},
			wantStop: true,
		},
		{
			name:     "an unrelated commit does not allow it",
			before:   twice,
			events:   []event{markAgain, unrelatedCommit},
			wantStop: true,
		},
		{
			name:     "the loss of the record does not allow it",
			before:   twice,
			events:   []event{markAgain, loseRecord},
			wantStop: true,
		},
		{
			name:   "a confirmation allows it",
			before: twice,
			events: []event{markAgain, syncTags, confirmRetry},
		},
		{
			name:   "a day at rest allows it",
			before: twice,
			events: []event{after(24 * 60), markAgain},
		},
		{
			name:   "a node still reaches its maximum age",
			before: twice,
			events: []event{mark("d", "too old")},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := play(t, slices.Concat(test.before, test.events, []event{syncTags})...)

			if got := condition.First(c.in.Limits.Stopped[nodes], c.in.Halt()); got.IsSet() != test.wantStop {
				t.Errorf("got %q, want a stop: %t", got, test.wantStop)
			}
			if _, isTagged := c.marks[topology.TagLimits]; isTagged != test.wantStop {
				t.Errorf("the group has the tags %v, want %s only with a stop", c.marks, topology.TagLimits)
			}
		})
	}
}

func TestAnAttemptWithoutItsRecordIsHalted(t *testing.T) {
	confirm := func(c *cluster) { c.confirmed = []string{c.in.Halt().Args["confirm"].(string)} }

	for name, tc := range map[string]struct {
		events []event
		want   condition.MessageID
	}{
		"a change that has not begun needs no record": {
			events: []event{loseRecord},
		},
		"an attempt stays halted, although its node works": {
			events: []event{roll, loseRecord, launch("c", "new"), join("c"), unrelatedCommit},
			want:   condition.RecordLost,
		},
		"kops update cluster does not end that": {
			events: []event{roll, loseRecord, loseTags},
			want:   condition.RecordLost,
		},
		"a confirmation does": {
			events: []event{roll, loseRecord, confirm},
		},
		"it does not cover a second loss": {
			events: []event{roll, loseRecord, confirm, after(1), loseRecord},
			want:   condition.RecordLost,
		},
		"another template gets through": {
			events: []event{roll, loseRecord, commit("old")},
		},
		"a halt that the tag has kept needs no second confirmation": {
			events: []event{roll, haltRollout, loseRecord},
			want:   condition.RollStillHalted,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := play(t, tc.events...)

			if got := c.in.Halt().MessageID; got != tc.want {
				t.Errorf("Halt() = %q, want %q", got, tc.want)
			}
		})
	}
}
