package promotion

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
)

var ubuntu = desired.ImageUse{Image: "ssm:/ubuntu", Follow: true}

// release returns ami-N, which was published on day N.
func release(n int) rules.Image {
	return rules.Image{Use: ubuntu, AMI: fmt.Sprint("ami-", n), Name: fmt.Sprint("ubuntu-", n), Created: time.Unix(0, 0).UTC().AddDate(0, 0, n)}
}

func stagingHas(n int, outcome Outcome) event {
	outcome.Images = []rules.Image{release(n)}
	return reports(staging, outcome)
}

func stagingRuns(n int) event { return stagingHas(n, Outcome{Done: true, Applied: true}) }

func elapses(d time.Duration) event { return func(*company) { time.Sleep(d) } }

// Prod is pinned to ami-1, and its soak is an hour.
func TestTheSoakOfAnImageIsRecorded(t *testing.T) {
	hour, minute := elapses(time.Hour), elapses(time.Minute)
	idle := release(2)
	idle.Unused = true
	hasNoNode := reports(staging, Outcome{Done: true, Applied: true, Images: []rules.Image{idle}})

	for name, c := range map[string]struct {
		events []event
		want   string
		wait   condition.MessageID
	}{
		"the record is of an earlier release": {wait: condition.ImageUntested},
		"it has soaked":                       {events: []event{stagingRuns(2), hour, stagingRuns(2)}, want: "ami-2"},
		"it soaks, though no commit does":     {events: []event{stagingRuns(2), minute}, want: "ami-2", wait: condition.ImageSoaks},
		"its rollout is no soak":              {events: []event{stagingHas(2, Outcome{AtWork: true}), hour, stagingRuns(2)}, want: "ami-2", wait: condition.ImageSoaks},
		"it has halted": {
			events: []event{stagingHas(2, Outcome{Halted: true, NeedsPerson: true, Blocker: "halted"}), hour},
			want:   "ami-2", wait: condition.EarlierUnhealthy,
		},
		"a failure restarts the soak":   {events: []event{stagingRuns(2), hour, fails(staging), stagingRuns(2)}, want: "ami-2", wait: condition.ImageSoaks},
		"a reconcile has no plan":       {events: []event{stagingRuns(2), hour, rests(staging)}, want: "ami-2"},
		"a restart":                     {events: []event{stagingRuns(2), hour, restart}, want: "ami-2"},
		"the record is lost":            {events: []event{stagingRuns(2), hour, loseRecord}, wait: condition.EarlierLacksChange},
		"the record is rebuilt":         {events: []event{stagingRuns(2), hour, loseRecord, stagingRuns(2)}, want: "ami-2", wait: condition.ImageSoaks},
		"no node has run it":            {events: []event{hasNoNode, hour}, want: "ami-2", wait: condition.ImageNotRun},
		"its last node has gone":        {events: []event{stagingRuns(2), hour, hasNoNode}, want: "ami-2"},
		"staging moves on":              {events: []event{stagingRuns(2), hour, stagingRuns(3), minute, stagingRuns(4), restart}, want: "ami-2"},
		"staging moves on too soon":     {events: []event{stagingRuns(2), minute, stagingRuns(3)}, want: "ami-3", wait: condition.ImageSoaks},
		"staging goes back from an AMI": {events: []event{stagingRuns(3), hour, stagingRuns(2)}, want: "ami-2", wait: condition.ImageSoaks},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := playEvents(t, c.events).Earlier(desired.Cluster{Name: prod, File: prod}, nil).FindImage(ubuntu, release(1))
				if source.Image.AMI != c.want || source.Wait.Reason.MessageID != c.wait {
					t.Errorf("prod is offered %q, and waits for %q; want %q and %q", source.Image.AMI, source.Wait.Reason.MessageID, c.want, c.wait)
				}
			})
		})
	}
}

func TestAPullRequestThatChangesStagingsImageIsNotPromisedThePresentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := playEvents(t, []event{stagingRuns(2), elapses(time.Hour)})
		withoutGroups := desired.Cluster{Name: staging, File: staging}

		earlier := c.Earlier(desired.Cluster{Name: prod, File: prod}, []desired.Cluster{withoutGroups})
		if source := earlier.FindImage(ubuntu, release(1)); source.Cluster != "" {
			t.Errorf("prod is offered %+v, which the pull request takes from staging", source)
		}
	})
}

func TestAPlanIsMadeAgainIfItsImageWasTestedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := playEvents(t, nil)
		earlier := c.Earlier(desired.Cluster{Name: prod, File: prod}, nil)
		request := Request{
			Cluster:    prod,
			Digest:     c.digests[prod],
			NeededSlot: rules.OrdinarySlot,
			ImageWait:  earlier.FindImage(ubuntu, release(1)).Wait,
			Revision:   earlier.Revision,
		}
		if verdict := c.Decide(request); verdict.Answer != rules.Wait || !verdict.Until.IsZero() {
			t.Errorf("verdict = %+v, want a wait until staging reports", verdict)
		}

		stagingRuns(2)(c)
		if verdict := c.Decide(request); verdict.Answer != rules.Wait || !verdict.Until.Equal(time.Now()) {
			t.Errorf("verdict = %+v, want a wait that ends at once", verdict)
		}
	})
}
