package web

import (
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/sync/view/rollouts"
)

// A Cluster is its status, with what else the pages show of it.
type Cluster struct {
	status.Status
	Commit Commit `json:"commit"`
	// Pause is set while an operator has paused the cluster. The annotation quorate.dev/paused shows in Conditions only.
	Pause *state.Pause `json:"pause,omitempty"`
	// Backups is set if they are verified.
	Backups []Backup `json:"backups,omitempty"`
	// Ends is when all stages are finished, if nothing holds that up.
	Ends time.Time `json:"ends,omitzero"`
	// Rollouts are the latest ones, newest first.
	Rollouts []rollouts.Record `json:"rollouts,omitempty"`
	// Running is the reconcile that goes on.
	Running *Run `json:"running,omitempty"`
}

// A Commit is a commit as the pages show it.
type Commit struct {
	Hash    string `json:"hash"`
	Subject string `json:"subject,omitempty"`
	Author  string `json:"author,omitempty"`
}

// Reason is [status.Status.Why] for templates; nil if there is none.
func (c Cluster) Reason() *condition.Condition {
	if why := c.Why(); why.Code != "" {
		return &why
	}
	return nil
}

// Text describes a cluster that has no reason to show.
func (c Cluster) Text() string {
	if !c.Applied {
		return "Changes were applied. The next reconcile verifies them."
	}
	text := "In sync with commit " + short(c.Commit.Hash)
	if len(c.Notices) > 0 {
		text += "; " + condition.Join(c.Notices).String()
	}
	return text + "."
}

// Problems are the findings of health, and then the conditions of the sync.
func (c Cluster) Problems() []condition.Condition {
	if !c.Health.NeedsAttention() {
		return c.Conditions
	}
	return slices.Concat(c.Health.Findings, c.Conditions)
}

// Tone is the axis that colors the cluster: bad health, or else the sync.
func (c Cluster) Tone() string {
	if c.Health.NeedsAttention() {
		return string(c.Health.State)
	}
	return string(c.Sync)
}

// Summarize is the status without the layout, for a cluster that was read from the API.
func (c Cluster) Summarize() status.Status {
	s := c.Status
	s.Commit = c.Commit.Hash
	s.Layout = status.Layout{}
	return s
}
