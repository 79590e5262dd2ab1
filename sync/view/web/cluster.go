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
	// Pause is set while an operator has paused the cluster. The annotation quorate.dev/paused shows in Conditions only.
	Pause *state.Pause `json:"pause,omitempty"`
	// Backups is set if the cluster's backups are verified.
	Backups []Backup `json:"backups,omitempty"`
	// EstimatedEnd is the estimated time at which all stages finish. It is zero unless the sync is progressing.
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

// Reason returns [status.Status.MainCondition] for templates, or nil if there is no condition.
func (c Cluster) Reason() *condition.Condition {
	if why := c.MainCondition(); why.Code != "" {
		return &why
	}
	return nil
}

// Text returns the sentence to show for a cluster whose [Cluster.Reason] is nil.
func (c Cluster) Text() string {
	if !c.Applied {
		return "Changes were applied. The next reconcile verifies them."
	}
	text := "In sync with commit " + shortHash(c.Commit.Hash)
	if len(c.Notices) > 0 {
		text += "; " + condition.Join(c.Notices).String()
	}
	return text + "."
}

// Problems returns the health findings, if health needs attention, followed by the sync conditions.
func (c Cluster) Problems() []condition.Condition {
	if !c.Health.NeedsAttention() {
		return c.Conditions
	}
	return slices.Concat(c.Health.Findings, c.Conditions)
}

// Tone returns the state that determines the cluster's color: its health if that needs attention, and otherwise its sync state.
func (c Cluster) Tone() string {
	if c.Health.NeedsAttention() {
		return string(c.Health.State)
	}
	return string(c.Sync)
}

// Summarize converts a Cluster that was decoded from the API to a status, without the layout.
func (c Cluster) Summarize() status.Status {
	s := c.Status
	s.Commit = c.Commit.Hash
	s.Layout = status.Layout{}
	return s
}
