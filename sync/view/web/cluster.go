package web

import (
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/rollouts"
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
	// Backups is set if the service is configured to test-restore the cluster's etcd backups.
	Backups []Backup `json:"backups,omitempty"`
	// EstimatedEnd is the estimated time at which the rolling updates of all instance groups finish. It is zero unless a
	// change is running.
	EstimatedEnd time.Time `json:"ends,omitzero"`
	// Rollouts are the recent rollouts, newest first.
	Rollouts []rollouts.Record `json:"rollouts,omitempty"`
	// Running is the reconcile in progress, if any.
	Running *Run `json:"running,omitempty"`
}

// A Commit is a commit as the pages show it.
type Commit struct {
	Hash    string `json:"hash"`
	Subject string `json:"subject,omitempty"`
	Author  string `json:"author,omitempty"`
}

// Reason returns the one problem to show for the cluster: its worst health problem, or else the main reason why AWS does not
// match the manifests. It returns nil if there is neither.
func (c Cluster) Reason() *condition.Condition {
	if why := c.MainCondition(); why.IsSet() {
		return &why
	}
	return nil
}

// Text returns the sentence to show for a cluster that has no problem to report.
func (c Cluster) Text() string {
	if !c.Applied {
		return "Changes were applied. The next reconcile verifies them."
	}
	text := "In sync with commit " + shortHash(c.Commit.Hash)
	if len(c.Notices) > 0 {
		text += "; " + condition.Join(condition.Fold(c.Notices)).String()
	}
	return text + "."
}

// Problems returns the health problems, if the cluster is unexpectedly not healthy, followed by the reasons why AWS does not
// match the manifests.
func (c Cluster) Problems() []condition.Condition {
	if !c.Health.NeedsAttention() {
		return c.Conditions
	}
	return slices.Concat(c.Health.Findings, c.Conditions)
}

// FailedWorkers returns the instances that are not Ready nodes. AWS may still have them in service.
func (c Cluster) FailedWorkers() InstanceSet {
	failed := InstanceSet{}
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

// An InstanceSet is keyed by instance ID.
type InstanceSet map[string]bool

// CountIn counts the instances of a group that are in the set.
func (s InstanceSet) CountIn(group status.Group) (count int) {
	for _, worker := range group.Nodes {
		if s[worker.Instance] {
			count++
		}
	}
	return count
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
	s.Layout = status.Layout{}
	return s
}
