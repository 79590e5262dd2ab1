package web

import (
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/report/rollouts"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/status/upkeep"
)

// A Cluster is a cluster's status together with the other data that the UI and the API show for it. Most of its methods are
// called only from pages/pages.html.
type Cluster struct {
	status.Status
	Commit Commit `json:"commit"`
	// LastChange is the commit that has last changed the cluster's manifests. It is zero if that is not known.
	LastChange Commit `json:"lastChange,omitzero"`
	// Environment is the name of the cluster's environment in quorate.yaml, or empty.
	Environment string `json:"environment,omitempty"`
	// OutlookText says what a pending change waits for, as of the time at which the page is built.
	OutlookText string `json:"-"`
	// Pause is set while an operator has paused the cluster. A pause by the annotation quorate.dev/paused does not set it, and
	// appears only in Conditions.
	Pause *state.Pause `json:"pause,omitempty"`
	// Check is zero unless an operator has asked this process for one.
	Check Check `json:"-"`
	// Backups is set if the service is configured to test-restore the cluster's etcd backups.
	Backups []backups.Summary `json:"backups,omitempty"`
	// EstimatedEnd is the estimated time at which the rolling updates of all instance groups finish. It is zero unless a
	// change is running.
	EstimatedEnd time.Time `json:"ends,omitzero"`
	// Rollouts are the recent rollouts, newest first.
	Rollouts []rollouts.Record `json:"rollouts,omitempty"`
	// Running is the reconcile in progress, if any.
	Running *Reconcile `json:"running,omitempty"`
}

// A Commit is a commit as the pages show it.
type Commit struct {
	Hash    string `json:"hash"`
	Subject string `json:"subject,omitempty"`
	Author  string `json:"author,omitempty"`
}

// Reasons returns the fields of the cluster's headlines.
func (c Cluster) Reasons() []status.Explanation { return c.explainAll(c.Headlines()) }

func (c Cluster) explainAll(conditions []condition.Condition) (all []status.Explanation) {
	for _, why := range conditions {
		all = append(all, c.Explain(why))
	}
	return all
}

// Text returns the sentence to show for a cluster that has no problem to report.
func (c Cluster) Text() string {
	text := "In sync with commit " + printable.ShortHash(c.Commit.Hash)
	if len(c.Notices) > 0 {
		text += "; " + condition.Join(condition.Fold(c.Notices)).String()
	}
	return text + "."
}

// DescribeUpkeep returns the versions or the days left of one of the cluster's items.
func (c Cluster) DescribeUpkeep(item upkeep.Item) string { return item.Describe(time.Now()) }

// OtherProblems returns the conditions of health and sync that are not among the headlines.
func (c Cluster) OtherProblems() []status.Explanation {
	problems := slices.Clone(c.Conditions)
	if c.Health.NeedsAttention() {
		problems = slices.Concat(c.Health.Findings, problems)
	}

	headlines := c.Headlines()
	isShown := func(why condition.Condition) bool { return slices.ContainsFunc(headlines, why.IsSame) }
	return c.explainAll(slices.DeleteFunc(problems, isShown))
}

// ShownCauses returns the newest of the commits that the status is about.
func (c Cluster) ShownCauses() []status.Cause { return c.Causes[c.OlderCauses():] }

// OlderCauses counts the causes that are not shown.
func (c Cluster) OlderCauses() int { return max(0, len(c.Causes)-status.MaxShownCauses) }

// Notes returns the notices that [Cluster.Text] does not show, such as what stays in AWS after a hand-back. Those of the upkeep have
// their own table.
func (c Cluster) Notes() (notes []string) {
	if len(c.Headlines()) == 0 {
		return nil
	}

	for _, notice := range condition.Fold(c.Notices) {
		isUpkeep := func(item upkeep.Item) bool { return item.Why.IsSame(notice) }
		if !slices.ContainsFunc(c.Upkeep, isUpkeep) {
			notes = append(notes, condition.ShortenNames(notice.String(), c.Name))
		}
	}
	return notes
}

// FailedWorkers returns the IDs of the instances that are not Ready nodes. AWS may still have them in service.
func (c Cluster) FailedWorkers() map[string]bool {
	failed := map[string]bool{}
	for _, finding := range c.Health.Findings {
		if !finding.Is(condition.WorkerDown) {
			continue
		}
		for _, one := range finding.Cases {
			failed[one.Instance] = true
		}
	}
	return failed
}

// HasInvalidManifests reports whether the cluster waits for a commit that corrects an error in the manifests.
func (c Cluster) HasInvalidManifests() bool {
	return slices.ContainsFunc(c.Conditions, func(why condition.Condition) bool { return why.Is(condition.ManifestInvalid) })
}

// Tone returns the state that determines the cluster's color: its health if it is unexpectedly not healthy, and otherwise its
// sync state, such as Synced or Blocked.
func (c Cluster) Tone() string {
	if c.Health.NeedsAttention() {
		return string(c.Health.State)
	}
	return string(c.Sync)
}

// NeedsAttention reports whether a person should look at the cluster.
func (c Cluster) NeedsAttention() bool {
	return c.Health.NeedsAttention() || c.NeedsPerson() || c.Sync == status.Failed
}

// Summarize converts a Cluster that was decoded from the API to a status, without the details of its instances and zones.
func (c Cluster) Summarize() status.Status {
	s := c.Status
	s.Commit = c.Commit.Hash
	s.Layout = s.OnlyCounts()
	return s
}
