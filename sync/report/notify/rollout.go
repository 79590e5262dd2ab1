package notify

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/sync/report/cause"
	"github.com/quorate/quorate/sync/report/rollouts"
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
	// Continues has the IDs of the earlier rollouts that end with this one.
	Continues []string `json:"continues,omitempty"`
}

func summarizeRollout(record rollouts.Record) Rollout {
	return Rollout{
		ID:          record.ID,
		Change:      record.Change,
		State:       record.State,
		PullRequest: record.PullRequest.URL,
		Approvers:   record.Approvers,
		Instances:   record.Instances,
		Replaced:    record.Replaced,
		Continues:   record.Earlier.IDs,
	}
}

// summarizeHalt returns a rollout for the notice of a halt that names commit, or zero if the rollout has not halted.
func summarizeHalt(record rollouts.Record, commit string) Rollout {
	if record.State != rollouts.Halted {
		return Rollout{}
	}

	// A commit that arrives during the halt has a record too. Its approvers have not approved what has failed.
	if record.Commit != commit {
		record.PullRequest, record.Approvers = cause.PullRequest{}, ""
	}
	return summarizeRollout(record)
}

// SendRolloutStart queues the notification that a rollout has [Started]. It does not detect duplicates.
func (n *Notifier) SendRolloutStart(record rollouts.Record) {
	n.Send(newRolloutNotice(record, Started, describeStart(record)))
}

// SendRolloutEnd queues the notification that a rollout has [Finished]. It does not detect duplicates.
func (n *Notifier) SendRolloutEnd(record rollouts.Record) {
	record = record.WithEarlier()
	notice := newRolloutNotice(record, Finished, describeEnd(record))
	notice.Over = record.Ended
	n.Send(notice)
}

func newRolloutNotice(record rollouts.Record, kind Kind, sentence string) Notice {
	notice := Notice{
		Cluster:  record.Cluster,
		Commit:   record.Commit,
		Kind:     kind,
		Sentence: sentence,
		Since:    record.Started,
		Rollout:  summarizeRollout(record),
	}
	notice.setCauses(cause.ForStatus(record.Causes()))
	return notice
}

// describeStart names the approvers only of a single commit, because those of the newest have not approved the others.
func describeStart(record rollouts.Record) string {
	if causes := record.Causes(); len(causes) > 1 {
		var authors []string
		for _, commit := range causes {
			if !slices.Contains(authors, commit.Author) {
				authors = append(authors, commit.Author)
			}
		}
		return fmt.Sprintf("%s (%d commits by %s)", record.Change, len(causes), strings.Join(authors, ", "))
	}
	if record.Approvers == "" {
		return record.Change
	}
	return record.Change + " (approved by " + record.Approvers + ")"
}

func describeEnd(record rollouts.Record) string {
	if record.State == rollouts.Superseded {
		return fmt.Sprintf("%s: stopped unfinished after %s, because %s", record.Change, record.Duration(), record.Reason.Message)
	}

	text := record.Change + ": succeeded after " + record.Duration()
	if details := record.Statistics(); details != "" {
		text += "; " + details
	}
	return text
}
