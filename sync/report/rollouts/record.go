// Package rollouts tracks the progress and the result of each change to a cluster.
//
// A rollout applies a range of commits to a cluster, over as many reconciles as that takes. Its [Record] is the single
// source for the audit log, notifications and the UI. A [Tracker] updates the records
// from the status after each reconcile, and saves them in the state store. No decision about a cluster depends on them.
package rollouts

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/report/cause"
)

// State is the current phase of a rollout, or its result.
type State string

// The states.
const (
	// Waiting means that the rollout has not started. It waits for a maintenance window, for an earlier environment such as
	// staging, or for other clusters to finish.
	Waiting    State = "waiting"
	InProgress State = "in progress"
	Paused     State = "paused"
	// Blocked means that a user must act, or that AWS rejects a request.
	Blocked State = "blocked"
	// Halted means that the rollout made something unhealthy. The record ends once the rollback has finished.
	Halted    State = "halted"
	Succeeded State = "succeeded"
	// Continued means that a later commit arrived before the rollout finished, and that the next rollout has its commits too.
	Continued State = "continued"
	// Superseded means that later commits took back or replaced all of the change, or removed the manifests.
	Superseded State = "superseded"
)

// A Record describes one rollout of one cluster. Times are UTC.
type Record struct {
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	// Digest is a hash of the manifests. Commit is the newest of [Record.Causes], and Author, PullRequest and Approvers are of that commit.
	// Without a cause, Commit is only where the manifests were read.
	Digest string `json:"manifestDigest"`
	// SpecDigest is that of [desired.Cluster], which a pause or a confirmation leaves as it is.
	SpecDigest string `json:"specDigest,omitempty"`
	Commit     string `json:"commit"`
	Author     string `json:"author,omitempty"`
	// PullRequest is zero for a direct push, for maintenance, and until the Git host has identified the pull request.
	PullRequest cause.PullRequest `json:"pullRequest,omitzero"`
	// Approvers is a list of user names, separated by commas. Override is the confirmation ID that overrode the rules in
	// quorate.yaml.
	Approvers string `json:"approvers,omitempty"`
	Override  string `json:"override,omitempty"`
	// Maintenance is set if the rollout replaces instances although the manifests did not change.
	Maintenance bool `json:"maintenance,omitempty"`

	CommitRange
	Part
	// Postponed has the commits that had to wait when the record ended, because others went ahead.
	Postponed []string `json:"postponed,omitempty"`
	// AppliedAt has the newest heads of the branch at which the plan was applied.
	AppliedAt []string `json:"appliedAt,omitempty"`

	// Change is the one-line summary of the rollout's first plan. Summary and Diff are its details, and are dropped when the
	// next rollout begins.
	Change  string       `json:"change"`
	Summary []render.Row `json:"summary,omitempty"`
	Diff    []DiffLine   `json:"diff,omitempty"`

	State State `json:"state"`
	// Reason is what the rollout waits for, or why it ended without success.
	Reason Reason `json:"reason,omitzero"`
	// Created is when the change was first planned. Started is zero until the plan may be applied. Ended is zero until the
	// rollout has a result.
	Created time.Time `json:"created"`
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`

	// Instances is the total number of instances to replace, and Replaced how many of them are gone. Remaining has the IDs of the
	// others. [Record.WithEarlier] has the counts of the whole change.
	Instances int      `json:"instances"`
	Replaced  int      `json:"replaced"`
	Remaining []string `json:"remaining,omitempty"`
	// Held is the number of outdated instances that stay because of drainAndTerminate: false. They are not among Instances.
	Held int `json:"held,omitempty"`
	// Removes is set if the instances are terminated without replacement.
	Removes bool `json:"removes,omitempty"`
	// LowestQuorum has the etcd member counts from when the rollout was closest to losing quorum. It is zero unless instances
	// are replaced and etcd was observed.
	LowestQuorum Quorum `json:"lowestQuorum,omitzero"`
	// Rollbacks names the Auto Scaling groups that were rolled back.
	Rollbacks []string `json:"rollbacks,omitempty"`

	// Inherited has, by Auto Scaling group, the earlier commit whose launch template this rollout goes on to roll out.
	Inherited map[string]cause.Commit `json:"inherited,omitempty"`
	// Groups names the groups whose instances the plan was to replace when the record was opened.
	Groups []string `json:"groups,omitempty"`
	// HaltedBy is the commit whose change has halted. AlsoSuspected has the older ones that fit the halt as well.
	HaltedBy      cause.Commit   `json:"haltedBy,omitzero"`
	AlsoSuspected []cause.Commit `json:"alsoSuspected,omitempty"`

	// Planned has how the first plan changes launch templates, by which the next rollout knows what was pending. It is dropped then.
	Planned []Fingerprint `json:"planned,omitempty"`

	// Earlier is zero unless the record continues a rollout that has started. BeganInHalt is set while a halt from before the record
	// lasts.
	Earlier     Earlier `json:"earlier,omitzero"`
	BeganInHalt bool    `json:"beganInHalt,omitempty"`
	// SetAside is Earlier for the rollout of the commits that wait, if that had started before this one went ahead.
	SetAside Earlier `json:"setAside,omitzero"`

	Published Published `json:"published,omitzero"`
}

// A DiffLine is one changed field. For a resource that is created or deleted, Field is empty and only one of Old and New is set.
type DiffLine struct {
	Resource string `json:"resource"`
	Field    string `json:"field,omitempty"`
	Old      string `json:"old,omitempty"`
	New      string `json:"new,omitempty"`
}

// A Reason is why a rollout waits or has failed, in the wording that it had when it first appeared.
type Reason struct {
	Code      condition.Code      `json:"code,omitempty"`
	MessageID condition.MessageID `json:"messageID,omitempty"`
	About     string              `json:"about,omitempty"`
	Who       condition.Actor     `json:"who,omitempty"`
	Message   string              `json:"message"`
	Remedy    string              `json:"remedy,omitempty"`
}

// Describe returns the fields of the reason. It leaves out the label of a halt, which the record's state repeats.
func (r Reason) Describe(cluster string) condition.Description {
	texts := condition.Sentences{Cause: strings.TrimPrefix(r.Message, "halted: "), Remedy: r.Remedy}
	return condition.Condition{MessageID: r.MessageID, Who: r.Who, Decoded: &texts}.Describe(cluster)
}

// A Quorum is how many voting members of an etcd cluster were healthy.
type Quorum struct {
	Healthy int `json:"healthy"`
	Members int `json:"members"`
}

func (q Quorum) String() string { return fmt.Sprintf("%d of %d", q.Healthy, q.Members) }

// Published records which outputs have been written, so that a replica that takes over writes the missing ones and repeats
// none.
type Published struct {
	// Start is set after the start notification, End after the result's notification and audit record, and Comment after the
	// final comments on the pull requests.
	Start   bool `json:"start,omitempty"`
	End     bool `json:"end,omitempty"`
	Comment bool `json:"comment,omitempty"`
	// Origin is set once it is known which pull request merged each commit, or that none did.
	Origin bool `json:"origin,omitempty"`
}

// IsOpen reports whether the rollout has no result yet.
func (r Record) IsOpen() bool { return r.Ended.IsZero() }

// wasHandedOver reports whether later manifests have ended the rollout before it had a result of its own.
func (r Record) wasHandedOver() bool { return r.State == Continued || r.State == Superseded }

// IsAudited reports whether the rollout's result belongs in the audit log. The commits of one that has only waited are in the next.
func (r Record) IsAudited() bool {
	changesManifests := len(r.Commits) > 0 || len(r.Gap.Fields) > 0

	// A rollout can halt, or be reverted, while the commit that continues it waits for a freeze.
	endsEarlier := (r.State == Superseded || r.State == Halted) && len(r.Earlier.IDs) > 0
	return !r.Started.IsZero() || endsEarlier || (r.State == Succeeded && changesManifests)
}

// Duration returns the time from start to end, formatted for display. It is empty unless the rollout has started and ended.
func (r Record) Duration() string {
	if r.Started.IsZero() || r.IsOpen() {
		return ""
	}
	return printable.Duration(max(r.Ended.Sub(r.Started), time.Second))
}

// Progress returns a text such as "1 of 3 instances replaced". It is empty if there are no instances to replace.
func (r Record) Progress() string {
	if r.Instances == 0 {
		return ""
	}

	verb := "replaced"
	if r.Removes {
		verb = "removed"
	}
	return fmt.Sprintf("%d of %s %s", r.Replaced, printable.Count(r.Instances, "instance"), verb)
}

// Statistics returns the progress, the held instances, the lowest quorum and the rollbacks in one line. It is empty if the record
// has none of them.
func (r Record) Statistics() string {
	var parts []string
	if r.Instances > 0 {
		parts = append(parts, r.Progress())
	}
	if r.Held > 0 {
		parts = append(parts, printable.Count(r.Held, "instance")+" held")
	}
	if r.LowestQuorum.Members > 0 {
		parts = append(parts, "lowest etcd quorum "+r.LowestQuorum.String())
	}
	if len(r.Rollbacks) > 0 {
		parts = append(parts, "rolled back "+printable.JoinFirst(r.Rollbacks, 3, ", "))
	}
	return strings.Join(parts, ", ")
}

// withoutDetails returns the record without the fields that only a cluster's newest record needs.
func (r Record) withoutDetails() Record {
	r.Summary = nil
	r.Diff = nil
	r.Remaining = nil
	r.Planned = nil
	r.Line = nil

	if r.IsAudited() && !r.Published.End {
		return r
	}

	// A later record has all commits of one that has not succeeded.
	if r.State != Succeeded {
		r.Commits = r.NewCommits()
		r.Carried = 0
	}
	r.CommitRange = r.trimForComments()
	return r
}
