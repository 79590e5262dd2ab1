package rules

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// An Outlook says what a change waits for, and when it can start. The zero value waits for nothing.
type Outlook struct {
	// Waits are in the order in which they end. Each completes the sentence "It waits for …".
	Waits []string `json:"waits,omitempty"`
	// Earliest is when the change starts if other clusters take only their [ClusterState.RolloutTime]. It has the environment's time
	// zone, or else UTC.
	Earliest time.Time `json:"earliest,omitzero"`
	// Zone is the abbreviation of that time zone, such as CET. A time in JSON keeps only its offset.
	Zone string `json:"zone,omitempty"`
	// IsScheduled is set if a window, a freeze or a soak that has begun decides Earliest. Otherwise it moves with the time of the request.
	IsScheduled bool `json:"-"`
}

// DescribeWaits returns a phrase such as "a soak of 30m, then the next window", or "" if the change waits for nothing.
func (o Outlook) DescribeWaits() string { return strings.Join(o.Waits, ", then ") }

// FormatEarliest returns a text such as "Mon 4 Jan 08:00 CET", also for an outlook that was read from JSON.
func (o Outlook) FormatEarliest() string {
	_, offset := o.Earliest.Zone()
	return FormatTime(o.Earliest.In(time.FixedZone(o.Zone, offset)))
}

// AfterPause returns the outlook of a change that first waits for its cluster to be resumed.
func (o Outlook) AfterPause() Outlook { return o.after("the end of the pause") }

// AfterConfirmation returns the outlook of a change that first waits for a user to confirm it.
func (o Outlook) AfterConfirmation() Outlook { return o.after("a confirmation") }

func (o Outlook) after(wait string) Outlook {
	o.Waits = slices.Concat([]string{wait}, o.Waits)
	return o
}

// Forecast returns all that a change waits for. It asks the gates of [Rules.Decide], which stops at the first that blocks.
func (r Rules) Forecast(request Request) Outlook {
	e := r.newEvaluation(request)

	outlook := Outlook{Earliest: request.Now}
	if !request.Overridden {
		outlook = e.forecastImages(e.forecastEarlierEnvironments())
		for _, peer := range e.checkPeerHealth().WaitsFor {
			outlook.Waits = append(outlook.Waits, peer+" to recover")
		}

		outlook = e.forecastSchedule(outlook)
	}

	if busy := e.checkConcurrency().WaitsFor; len(busy) > 0 {
		outlook.Waits = append(outlook.Waits, describeClusters(busy)+" to finish")
	}

	outlook.Earliest = outlook.Earliest.In(e.env.zone())
	outlook.Zone, _ = outlook.Earliest.Zone()
	return outlook
}

// forecastEarlierEnvironments returns the waits until each cluster of the earlier environments has soaked with the change.
func (e evaluation) forecastEarlierEnvironments() Outlook {
	var behind, unhealthy []string
	soakStart := Outlook{}

	for _, earlier := range e.env.After {
		// All clusters of an environment that have yet to begin have the same earliest start.
		var start *Outlook
		var rollouts time.Duration

		for _, other := range e.clustersIn(earlier) {
			before := e.rules.newEvaluation(Request{Now: e.Now, ClusterState: other, Others: e.Others})
			healthy := Outlook{Earliest: e.Now}
			switch since, verdict := e.findSoakStart(earlier, other); {
			case e.isPromotedFrom(other):
				continue
			case verdict.Answer == Proceed:
				healthy = Outlook{Earliest: since, IsScheduled: true}
			case other.UpToDate, verdict.Reason.Is(condition.EarlierUnwell):
				unhealthy = append(unhealthy, other.Cluster)
			case other.Begun:
				behind = append(behind, other.Cluster)
				healthy = before.forecastSchedule(healthy) // a freeze also stops a change halfway
			default:
				behind = append(behind, other.Cluster)
				if start == nil {
					start = new(before.forecastSchedule(before.forecastEarlierEnvironments()))
				}
				healthy = *start

				// Clusters that take turns need their share of the sum, and no less than the longest.
				rollouts += other.RolloutTime
				healthy.Earliest = healthy.Earliest.Add(max(other.RolloutTime, before.shareOf(rollouts)))
			}

			if healthy.Earliest.After(soakStart.Earliest) {
				soakStart = healthy
			}
		}
	}

	outlook := Outlook{Earliest: e.Now}
	if len(behind) > 0 {
		outlook.Waits = append(outlook.Waits, describeClusters(behind)+" to be up to date")
	}
	if len(unhealthy) > 0 {
		outlook.Waits = append(outlook.Waits, describeClusters(unhealthy)+" to be healthy")
	}

	soakEnd := soakStart.Earliest.Add(e.env.Soak)
	if !soakEnd.After(e.Now) {
		return outlook
	}

	outlook.Earliest = soakEnd
	outlook.IsScheduled = soakStart.IsScheduled
	if e.env.Soak > 0 {
		outlook.Waits = append(outlook.Waits, "a soak of "+printable.Duration(e.env.Soak))
	}
	return outlook
}

// shareOf returns the least time in which the clusters of the environment finish rollouts of that total, or zero if they take no turns.
func (e evaluation) shareOf(total time.Duration) time.Duration {
	var least time.Duration
	for _, limit := range []int{e.env.MaxConcurrent, e.rules.MaxConcurrent} {
		if limit > 0 {
			least = max(least, total/time.Duration(limit))
		}
	}
	return least.Truncate(time.Minute)
}

// forecastSchedule moves the start of an outlook past the freezes and to an open window.
func (e evaluation) forecastSchedule(outlook Outlook) Outlook {
	awaitsWindow := false
	for {
		e.Now = outlook.Earliest
		freeze, isFrozen := e.env.FreezeAt(e.Now)
		opening := e.checkWindows().Until

		switch {
		case isFrozen:
			outlook.Earliest = freeze.To
			outlook.Waits = append(outlook.Waits, freeze.describeEnd())
			awaitsWindow = false // the window that it waited for opens within the freeze
		case !opening.IsZero():
			outlook.Earliest = opening
			awaitsWindow = true
		case awaitsWindow:
			outlook.Waits = append(outlook.Waits, "the next window ("+e.env.DescribeWindows()+")")
			return outlook
		default:
			return outlook
		}
		outlook.IsScheduled = true
	}
}

// NextClosing returns when a window or a freeze next forbids changes after start, or zero if none does within a week.
func (e Environment) NextClosing(start time.Time) time.Time {
	if len(e.Windows)+len(e.Freezes) == 0 {
		return time.Time{}
	}

	end := start.AddDate(0, 0, 7)
	for at := start.Truncate(time.Minute).Add(time.Minute); at.Before(end); at = at.Add(time.Minute) {
		if _, isFrozen := e.FreezeAt(at); isFrozen || !isAnyOpen(e.Windows, at) {
			return at.In(e.zone())
		}
	}
	return time.Time{}
}

// FreezeAt returns the freeze that forbids changes at a time, if there is one.
func (e Environment) FreezeAt(at time.Time) (_ Freeze, found bool) {
	if i := slices.IndexFunc(e.Freezes, func(f Freeze) bool { return f.isActive(at) }); i >= 0 {
		return e.Freezes[i], true
	}
	return Freeze{}, false
}

// DescribeWindows returns a text such as "Mon Tue 08:00-18:00 Europe/Berlin", or "" if changes may begin at any time.
func (e Environment) DescribeWindows() string {
	if len(e.Windows) == 0 {
		return ""
	}
	return joinFunc(e.Windows, Window.String, "; ") + " " + e.zone().String()
}

func (e Environment) zone() *time.Location { return cmp.Or(e.TimeZone, time.UTC) }

func (f Freeze) describeEnd() string {
	text := "the end of the freeze on " + FormatTime(f.To)
	if f.Reason == "" {
		return text
	}
	return text + " (" + f.Reason + ")"
}

func describeClusters(names []string) string {
	const maxNamed = 3
	return printable.JoinFirst(names, maxNamed, ", ")
}
