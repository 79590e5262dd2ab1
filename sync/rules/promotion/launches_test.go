package promotion

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
)

// groupWith returns a group whose settings are given as PATH=VALUE. It has a node with them if hasNode is set.
func groupWith(name string, hasNode bool, settings ...string) rules.Launch {
	launch := rules.Launch{Group: name, HasRun: hasNode, Settings: map[string]string{}}
	for _, setting := range settings {
		path, value, _ := strings.Cut(setting, "=")
		launch.Settings[path] = value
	}
	return launch
}

func stagingLaunches(groups ...rules.Launch) event {
	return reports(staging, Outcome{Done: true, Applied: true, Launches: groups})
}

// Prod gives its group batch maxPods=50, unless a case has another edit. Its soak is an hour.
func TestAnEditWaitsUntilANodeHasRunIt(t *testing.T) {
	hour := elapses(time.Hour)
	web := groupWith("web", true, "maxPods=110")
	before := stagingLaunches(web, groupWith("batch", true, "maxPods=110", "hook=a"))
	idle := stagingLaunches(web, groupWith("batch", false, "maxPods=50"))
	tried := stagingLaunches(web, groupWith("batch", true, "maxPods=50"))
	failing := reports(staging, Outcome{Applied: true, UnhealthyReason: "down", Launches: []rules.Launch{groupWith("batch", true, "maxPods=50")}})

	mixed := func(untried ...string) event {
		batch := groupWith("batch", true, "instance type a=1", "instance type b=1", "instance type c=1")
		batch.Untried = untried
		return stagingLaunches(batch)
	}
	newTypes := []string{"instance type b=1", "instance type c=1"}

	poolWithNodeOf := func(age time.Duration) event {
		return func(c *company) {
			pool := groupWith("batch", true, "maxPods=50")
			pool.NewestNode = time.Now().Add(-age)
			stagingLaunches(pool)(c)
		}
	}

	for name, c := range map[string]struct {
		events []event
		edit   []string
		want   condition.MessageID
	}{
		"the record is of an earlier release": {want: condition.OtherUnobserved},
		"a node has run it":                   {events: []event{tried}},
		"the group has no such node":          {events: []event{before, idle, hour}, want: condition.EditNotRun},
		"it has never had a node":             {events: []event{idle, hour}, want: condition.EditNotRun},
		"another group shares the edit":       {events: []event{stagingLaunches(groupWith("web", true, "maxPods=50"), groupWith("batch", false, "maxPods=50"))}},
		"staging lacks the edit":              {events: []event{idle}, edit: []string{"maxPods=60"}},
		"the soak begins with the node":       {events: []event{before, idle, hour, tried}, want: condition.ChangeSoaks},
		"the node has gone again":             {events: []event{before, idle, tried, idle, restart, hour}},
		"the record of that is lost":          {events: []event{tried, loseRecord, idle, hour}, want: condition.EditNotRun},
		"staging failed with the node":        {events: []event{before, failing, idle, hour}, want: condition.EditNotRun},
		"another edit is untried":             {events: []event{tried, stagingLaunches(groupWith("batch", false, "maxPods=50", "hook=b"))}},
		"a removal is untried":                {events: []event{before, idle, idle, hour}, edit: []string{"hook="}, want: condition.EditNotRun},
		"a removal is tried":                  {events: []event{before, tried, hour}, edit: []string{"hook="}},
		"nodes have only the old type":        {events: []event{mixed("instance type b", "instance type c")}, edit: newTypes, want: condition.EditNotRun},
		"a node has one new type":             {events: []event{mixed("instance type b")}, edit: newTypes},
		"Karpenter's node is older":           {events: []event{before, poolWithNodeOf(time.Minute), hour}, want: condition.EditNotRun},
		"Karpenter's node is newer":           {events: []event{before, poolWithNodeOf(time.Minute), hour, poolWithNodeOf(time.Minute), hour}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				settings := c.edit
				if settings == nil {
					settings = []string{"maxPods=50"}
				}
				edit := rules.LaunchEdit{Settings: groupWith("", false, settings...).Settings, Groups: []string{"batch"}}

				earlier := playEvents(t, c.events).Earlier(desired.Cluster{Name: prod, File: prod}, nil)
				if got := earlier.CheckEdits([]rules.LaunchEdit{edit}, rules.Edits{}).Reason; got.MessageID != c.want {
					t.Errorf("prod waits for %q, want %q", got, c.want)
				}
			})
		})
	}
}
