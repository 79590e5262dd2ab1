package backstop

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/apply/action"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// actionFor returns the action that carries out a change.
func actionFor(change diff.Change) action.Action {
	switch change.Effect {
	case diff.Create:
		return action.Create{Resource: change.Want}
	case diff.Delete, diff.Replace:
		return action.Delete{Resource: change.Have}
	}
	return action.Update{Change: change}
}

func plan(effect diff.Effect, resource topology.Resource, fields ...string) event {
	change := diff.Change{Ref: resource.Ref(), Effect: effect, Want: resource, Have: resource}
	for _, path := range fields {
		change.Fields = append(change.Fields, diff.FieldChange{Path: path, Want: "0.10", Have: "0.100000", Effect: diff.InPlace})
	}
	return func(c *cluster) { c.others = []diff.Change{change} }
}

func write(c *cluster) {
	c.record.CountWrite(c.in, actionFor(c.others[0]), withVersion(c.latest+1), c.now)
}

func readBack(c *cluster) { c.others = nil }

func TestAWriteMustTakeEffect(t *testing.T) {
	queue := topology.Queue{Name: "events"}
	update := plan(diff.InPlace, queue, "retention")
	create := plan(diff.Create, queue)
	replace := plan(diff.Replace, queue, "fifo")
	newVersion := plan(diff.InPlace, topology.LaunchTemplate{Name: template.Name}, "spot")
	showVersion := func(c *cluster) { c.latest++ }
	longValues := func(c *cluster) {
		start := strings.Repeat(`{"Effect":"Allow"},`, 10)
		change := c.others[0]
		change.Fields = []diff.FieldChange{{Path: "policy", Want: start + "written", Have: start + "kept", Effect: diff.InPlace}}
		c.others = []diff.Change{change}
	}
	stopped := []event{update, write, write, after(5)}
	then := func(more ...event) []event { return slices.Concat(stopped, more) }

	const writes, waits, stops = "writes", "does not show the change yet", "retention was written as 0.10, but reads back as 0.100000"
	for name, tc := range map[string]struct {
		events []event
		want   string
	}{
		"a user may have undone the first write": {[]event{update, write, after(60)}, writes},
		"the read may be stale":                  {[]event{update, write, write, after(4)}, waits},
		"it cannot be stale any more":            {stopped, stops},
		"an unrelated commit":                    {then(unrelatedCommit), stops},
		"a pause":                                {then(inMode(input.ModeFinishInFlight), inMode(input.ModeApply)), stops},
		"a commit for the resource":              {then(plan(diff.InPlace, topology.Queue{Name: "events", Policy: "{}"}, "retention")), writes},
		"another field differs":                  {then(plan(diff.InPlace, queue, "policy")), writes},
		"it took effect, and drifts later":       {then(readBack, update), writes},
		"a retry is confirmed":                   {then(confirmRetry), writes},
		"the confirmation acts once":             {then(confirmRetry, write, write, after(5)), stops},

		"long values are shown from where they differ": {[]event{update, longValues, write, write, after(5)}, `"Allow"},kept`},

		"a creation never shows":          {[]event{create, write, write, after(5)}, "AWS does not list it"},
		"a deletion never shows":          {[]event{plan(diff.Delete, queue), write, write, after(5)}, "AWS still lists it"},
		"a replacement is created":        {[]event{create, write, replace, write, create}, writes},
		"a replacement is not done again": {[]event{create, write, replace, write, create, write, replace, after(5)}, "fifo was written as"},

		"the new version is not shown yet": {[]event{newVersion, write}, waits},
		"the new version differs":          {[]event{newVersion, write, showVersion}, "spot was written as"},
		"kops has written a later version": {[]event{newVersion, write, together(showVersion, showVersion)}, writes},
		"the template's own tags lag":      {[]event{plan(diff.InPlace, topology.LaunchTemplate{Name: template.Name}, "tags[team]"), write, showVersion}, writes},
	} {
		t.Run(name, func(t *testing.T) {
			c := play(t, tc.events...)

			change := c.others[0]
			reason := condition.First(c.in.Limits.Stopped[change.Ref], c.record.AdmitWrite(c.in, actionFor(change)))
			if got := cmp.Or(reason.Cause(), writes); !strings.Contains(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
