package backstop

import (
	"testing"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

func TestRestoreMarks(t *testing.T) {
	keys := []string{topology.TagRolledFrom, topology.TagHalted, topology.TagUnhealthy}
	halt := func(c *cluster) {
		c.marks = topology.Tags{}
		for _, key := range keys {
			mark := action.Mark{Group: nodes.Name, Key: key, Value: topology.Mark{At: c.now}}
			c.marks[key] = mark.Value.String()
			c.record.CopyMark(mark)
		}
	}
	wipe := func(c *cluster) { c.marks = nil }
	unmark := func(c *cluster) { c.record.ForgetMarks(action.Unmark{Group: nodes.Name, Keys: keys}) }

	for name, test := range map[string]struct {
		events []event
		hold   condition.MessageID
		want   int
	}{
		"the tags are there":          {events: []event{halt}},
		"kops has deleted them":       {events: []event{halt, wipe}, want: 2},
		"in a pause":                  {events: []event{halt, wipe}, hold: condition.Paused},
		"Quorate has deleted them":    {events: []event{halt, unmark, wipe}},
		"kops's node does not join":   {events: []event{halt, wipe, launch("c", "new")}, want: 2},
		"the failed node is Ready":    {events: []event{launch("c", "new"), join("c"), after(15), halt, wipe}, want: 2},
		"the record was lost before":  {events: []event{halt, loseRecord, wipe}, want: 2},
		"kops's node proves the same": {events: []event{halt, wipe, launch("c", "new"), join("c")}},
	} {
		c := play(t, test.events...)
		c.in.Paused.MessageID = test.hold

		if got := c.record.RestoreMarks(c.in); len(got) != test.want {
			t.Errorf("%s: got %v, want %d writes", name, got, test.want)
		}
	}
}
