package notify

import (
	"cmp"

	"github.com/quorate/quorate/sync/view/rollouts"
)

// The kinds of notification for the start and the end of a rollout, which applies one version of a cluster's manifests. A
// rollout that stops because it made something unhealthy gets [status.EventHalted] instead of Finished.
const (
	Started  Kind = "started"
	Finished Kind = "finished"
)

// Rollout describes the rollout that a notification is about.
type Rollout struct {
	ID          string         `json:"id"`
	Change      string         `json:"change"`
	State       rollouts.State `json:"state"`
	PullRequest string         `json:"pullRequest,omitempty"` // URL
	Approvers   string         `json:"approvers,omitempty"`
	Instances   int            `json:"instances"`
	Replaced    int            `json:"replaced"`
}

func summarizeRollout(r rollouts.Record) Rollout {
	return Rollout{r.ID, r.Change, r.State, r.PullRequest.URL, r.Approvers, r.Instances, r.Replaced}
}

// SendRollout queues the notification that a rollout has [Started] or [Finished]. It does not detect duplicates.
func (n *Notifier) SendRollout(r rollouts.Record, kind Kind) {
	notice := Notice{Cluster: r.Cluster, Commit: r.Commit, Kind: kind, Since: r.Started, Rollout: summarizeRollout(r)}
	switch {
	case kind == Started && r.Approvers != "":
		notice.Sentence = r.Change + " (approved by " + r.Approvers + ")"
	case kind == Started:
		notice.Sentence = r.Change
	default:
		notice.Over = r.Ended
		notice.Sentence = r.Change + ": " + string(r.State) + " after " + r.Duration()
		if details := cmp.Or(r.Reason.Message, r.Statistics()); details != "" {
			notice.Sentence += "; " + details
		}
	}
	if n.cfg.PageURL != nil {
		notice.URL = n.cfg.PageURL(r.Cluster, r.Commit)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.enqueue(notice)
	n.saveState()
}
