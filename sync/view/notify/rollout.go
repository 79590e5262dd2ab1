package notify

import (
	"cmp"

	"github.com/quorate/quorate/sync/view/rollouts"
)

// The kinds that mark the ends of a rollout. One that halts gets [status.EventHalted] instead of Finished.
const (
	Started  Kind = "started"
	Finished Kind = "finished"
)

// Rollout is what a notification says about the rollout that it belongs to.
type Rollout struct {
	ID          string         `json:"id"`
	Change      string         `json:"change"`
	State       rollouts.State `json:"state"`
	PullRequest string         `json:"pullRequest,omitempty"` // URL
	Approvers   string         `json:"approvers,omitempty"`
	Instances   int            `json:"instances"`
	Replaced    int            `json:"replaced"`
}

func rolloutOf(r rollouts.Record) Rollout {
	return Rollout{r.ID, r.Change, r.State, r.PullRequest.URL, r.Approvers, r.Instances, r.Replaced}
}

// SendRollout queues the notification that a rollout has [Started] or [Finished]. The caller sends each once.
func (n *Notifier) SendRollout(r rollouts.Record, kind Kind) {
	notice := Notice{Cluster: r.Cluster, Commit: r.Commit, Kind: kind, Since: r.Started, Rollout: rolloutOf(r)}
	switch {
	case kind == Started && r.Approvers != "":
		notice.Sentence = r.Change + " (approved by " + r.Approvers + ")"
	case kind == Started:
		notice.Sentence = r.Change
	default:
		notice.Over, notice.Sentence = r.Ended, r.Change+": "+string(r.State)+" after "+r.Duration()
		if details := cmp.Or(r.Reason.Message, r.Statistics()); details != "" {
			notice.Sentence += "; " + details
		}
	}
	if n.cfg.Page != nil {
		notice.URL = n.cfg.Page(r.Cluster, r.Commit)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.enqueue(notice)
	n.save()
}
