// Package audit records what Quorate did to a cluster, when, and because of which commit.
//
// Every reconcile that changed or refused something leaves one [Record] in the Git notes of the repository whose commit it
// applied. Records are chained by their hashes, so that editing, deleting or reordering one can be detected. [Trail.Verify]
// checks the chain, and needs only a clone. Start with [Record]. layout.go describes where records are stored, and [Log] is
// the journal to which the service adds them.
package audit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/changelog"
)

// Format is the version of the record format that this release writes.
const Format = 1

const (
	maxText  = 300 // maximum characters in a text field
	maxSteps = 500 // maximum steps in a record; Record.Omitted counts the rest

	maxClusterName   = 253 // the limit of a DNS name
	commitHashLength = 40  // hex digits of a SHA-1
)

// Result is the outcome of a reconcile, or the kind of a record that is not about a reconcile.
type Result string

// The results. A reconcile gets the first one that applies.
const (
	// Interrupted means that the reconcile stopped at an unknown point. Any of its steps may have happened.
	Interrupted Result = "interrupted"
	// Failed means that AWS rejected a request or did not answer. An operator must act.
	Failed Result = "failed"
	// Refused means that Quorate refused to make a requested change.
	Refused Result = "refused"
	// Changed means that the reconcile changed something, and none of the results above applies.
	Changed Result = "changed"
	// Noticed is not about a reconcile. It records an event on the branch, or drift, that operators may want to find later.
	Noticed Result = "noticed"
	// Command is not about a reconcile. It records that a user paused or resumed the cluster, or that another command began
	// or ended.
	Command Result = "command"
	// StatusChanged is not about a reconcile. It records a change in the cluster's health, or in whether AWS matches its
	// manifests. The record's Reason begins with the kind of the event.
	StatusChanged Result = "status"
)

// A Record describes what one reconcile did, or the result of a rollout. It contains names, digests, counts and messages.
// Values from a manifest or from AWS are hidden if they may be secret.
type Record struct {
	Format int `json:"format"`
	// ID identifies the reconcile. It makes writing a record idempotent.
	ID      string `json:"id"`
	Cluster string `json:"cluster"`
	// Sequence numbers the records of a cluster, starting at 1. Sequence, Previous and After are set when the record is pushed.
	Sequence int `json:"sequence"`
	// Previous is the SHA-256 of the cluster's previous record. It is empty for the first record.
	Previous string `json:"previous,omitempty"`
	// After links to the record that was written just before this one, for any cluster.
	After *Link `json:"after,omitempty"`

	// Rollout is the ID of the rollout (the reconciles that apply one version of the manifests) that the record belongs to, if
	// any. The record with the rollout's result has a Summary and no steps.
	Rollout string   `json:"rollout,omitempty"`
	Summary *Summary `json:"summary,omitempty"`

	// Commits are the commits that are being applied or refused, oldest first. Drift is what was corrected or noticed.
	Commits []changelog.Commit `json:"commits,omitempty"`
	Drift   []Drift            `json:"drift,omitempty"`
	// Base is the commit that was applied before Commits, if that is known. Gap is what they do not explain of the changes since then.
	Base string        `json:"base,omitempty"`
	Gap  changelog.Gap `json:"incomplete,omitzero"`
	// Partial is set in the result of a rollout that has left the edits of other commits since Base waiting.
	Partial bool `json:"partial,omitempty"`
	// Fields are the edits that a command is about to make to the manifests in the state store. They need be in no commit.
	Fields []changelog.ManifestEdit `json:"fields,omitempty"`

	// Commit is where the record's note is: 40 hex digits. Author has the authors of all Commits, and PullRequest and Approver are
	// set only if there is one. The result of a halt has all four of the commit that has caused it.
	Commit      string `json:"commit"`
	Author      string `json:"author,omitempty"`
	PullRequest string `json:"pullRequest,omitempty"`
	Approver    string `json:"approver,omitempty"`
	// Override is the confirmation ID that overrode the rules in quorate.yaml.
	Override string `json:"override,omitempty"`
	// PreflightOverridden lists the first few checks that failed before the change was applied, and that a user overrode with
	// a confirmation.
	PreflightOverridden string `json:"preflightOverridden,omitempty"`
	// Trigger is why the reconcile ran: poll, webhook, drift, retry, …
	Trigger string `json:"trigger,omitempty"`
	// Maintenance is set if the manifests were already fully applied, so that no commit requested these steps.
	Maintenance bool `json:"maintenance,omitempty"`
	// CorrectsDrift is set if the steps undo a change that was made outside Git.
	CorrectsDrift bool `json:"correctsDrift,omitempty"`
	// Manifest and Plan are hexadecimal digests of the manifests and of the plan's changes.
	Manifest string `json:"manifestDigest,omitempty"`
	Plan     string `json:"planDigest,omitempty"`
	// PlanSummary counts the planned changes, as in "12 create, 3 roll". Risk says how disruptive they are, as in "rolling".
	PlanSummary string `json:"plan,omitempty"`
	Risk        string `json:"risk,omitempty"`

	// Identity is where the cluster was observed. If it is nil, it is copied from the previous record when this one is pushed.
	Identity *Identity `json:"identity,omitempty"`

	Result Result    `json:"result"`
	Reason string    `json:"reason,omitempty"` // a sentence; set for every result except Changed
	Code   string    `json:"code,omitempty"`   // identifier of Reason, such as RollHalted; see docs/reference/conditions.md
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended"`
	// Steps are the steps that started. StepsBehind counts the later steps that did not start. Omitted counts the steps that were
	// dropped to limit the size of the record.
	Steps       []Step `json:"steps,omitempty"`
	StepsBehind int    `json:"stepsBehind,omitempty"`
	Omitted     int    `json:"stepsOmitted,omitempty"`
	// Requests are the mutating AWS requests that none of Steps lists. MoreRequests counts those beyond a limit.
	Requests     []Request `json:"requests,omitempty"`
	MoreRequests int       `json:"requestsOmitted,omitempty"`

	// Invocation is set if a command made the change. Author is then its user, and Commit is the service's when it took the record.
	Invocation Invocation `json:"invocation,omitzero"`

	Version string `json:"version,omitempty"` // version of Quorate
	Holder  string `json:"holder,omitempty"`  // replica that had the cluster's lock

	// Signer is the Ed25519 public key of the service that pushed the record, and Signature covers all other fields. Both are hex.
	Signer    string `json:"signer,omitempty"`
	Signature string `json:"signature,omitempty"`
	// TakesOverFrom is the Signer of the cluster's previous record, if that is another one.
	TakesOverFrom string `json:"takesOverFrom,omitempty"`
}

// An Identity is the AWS account, region and VPC of a cluster. It is empty once the cluster's deletion has been requested.
type Identity struct {
	Account string `json:"account,omitempty"`
	Region  string `json:"region,omitempty"`
	VPC     string `json:"vpc,omitempty"`
}

// A Drift is a change that was made outside Git. Field is empty for a whole resource.
type Drift struct {
	Resource string `json:"resource"`
	Field    string `json:"field,omitempty"`
	// Found is the value that AWS had, and Wanted that of the manifests.
	Found  string `json:"found,omitempty"`
	Wanted string `json:"wanted,omitempty"`
	// By, Call and At are CloudTrail's event that has probably caused it. They are zero if none was found in time.
	By   string    `json:"by,omitempty"`
	Call string    `json:"call,omitempty"`
	At   time.Time `json:"at,omitzero"`
}

// A Step is one step of a plan and its outcome.
type Step struct {
	Ref          string    `json:"ref"`
	Effect       string    `json:"effect"`
	State        string    `json:"state"` // done, waiting, failed, refused; unknown if the reconcile was interrupted
	Reason       string    `json:"reason,omitempty"`
	Code         string    `json:"code,omitempty"`
	Zone         string    `json:"zone,omitempty"` // zone whose control-plane node was taken out of service
	Began        time.Time `json:"began,omitzero"`
	Milliseconds int64     `json:"milliseconds,omitempty"`
	Quorum       *Quorum   `json:"quorum,omitempty"`
	// OrderReason explains the step's position in the plan.
	OrderReason string `json:"why,omitempty"`
	// Requests are the mutating AWS requests of the step, up to a limit. MoreRequests counts the rest.
	Requests     []Request `json:"requests,omitempty"`
	MoreRequests int       `json:"requestsOmitted,omitempty"`
}

// Quorum is Quorate's decision whether one etcd cluster keeps its quorum if a control-plane node is taken out of service, with
// the member counts that it was based on.
type Quorum struct {
	Cluster      string `json:"etcd"`
	Answer       string `json:"answer"`
	Voters       int    `json:"voters"`
	HealthyNow   int    `json:"healthyNow"`
	HealthyAfter int    `json:"healthyAfter"`
	Majority     int    `json:"majority"`
}

// String describes the decision for operators.
func (q Quorum) String() string {
	return fmt.Sprintf("quorum check of etcd %s: %s (%d of %d members healthy, %d without this node, %d needed)",
		q.Cluster, q.Answer, q.HealthyNow, q.Voters, q.HealthyAfter, q.Majority)
}

// A Request is one request to AWS. Its ID finds it in CloudTrail.
type Request struct {
	Operation string `json:"operation"`
	Resource  string `json:"resource,omitempty"` // the IDs and names in the request
	ID        string `json:"id,omitempty"`       // empty if AWS did not respond
	Failed    bool   `json:"failed,omitempty"`
}

// A Link identifies a record by cluster and sequence number, and pins its content by hash.
type Link struct {
	Cluster  string `json:"cluster"`
	Sequence int    `json:"sequence"`
	SHA256   string `json:"sha256"`
}

// normalize returns the record with its format set, its texts and steps cut to their limits, and its times truncated so that
// they survive a JSON round trip.
func (r Record) normalize() Record {
	r.Format = Format
	r.Invocation = r.Invocation.normalize()
	r.Began = truncateToMillis(r.Began)
	r.Ended = truncateToMillis(r.Ended)

	texts := []*string{
		&r.Author, &r.PullRequest, &r.Approver, &r.Override, &r.PreflightOverridden, &r.Trigger, &r.Reason, &r.Version, &r.Holder,
		&r.PlanSummary,
	}
	for _, text := range texts {
		*text = shortenText(*text)
	}

	r.Drift = slices.Clone(r.Drift[:min(len(r.Drift), maxSteps)])
	for i := range r.Drift {
		drift := &r.Drift[i]
		drift.At = truncateToMillis(drift.At)
		for _, text := range []*string{&drift.Resource, &drift.Field, &drift.Found, &drift.Wanted, &drift.By, &drift.Call} {
			*text = shortenText(*text)
		}
	}

	steps := r.Steps[:min(len(r.Steps), maxSteps)]
	r.Omitted += len(r.Steps) - len(steps)
	r.Steps = nil
	for _, step := range steps {
		step.Ref = shortenText(step.Ref)
		step.Reason = shortenText(step.Reason)
		step.Zone = shortenText(step.Zone)
		step.OrderReason = shortenText(step.OrderReason)
		step.Began = truncateToMillis(step.Began)
		r.Steps = append(r.Steps, step)
	}
	return r
}

func truncateToMillis(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

// shortenText returns one printable line of at most maxText characters. Texts can contain input from manifests and from AWS.
func shortenText(text string) string { return printable.Shorten(text, maxText) }

// hasChanges reports whether the reconcile changed something, or may have because it was interrupted.
func (r Record) hasChanges() bool {
	done := func(s Step) bool { return s.State == "done" }
	hasActed := slices.ContainsFunc(r.Steps, done) || r.HasWritten()
	return hasActed || r.Result == Changed || r.Result == Interrupted
}

// AllRequests returns the requests of the steps, and then the others.
func (r Record) AllRequests() (all []Request) {
	for _, step := range r.Steps {
		all = append(all, step.Requests...)
	}
	return append(all, r.Requests...)
}

// HasWritten reports whether AWS has accepted one of the requests, or may have because no response arrived.
func (r Record) HasWritten() bool {
	return slices.ContainsFunc(r.AllRequests(), func(request Request) bool { return !request.Failed || request.ID == "" })
}

// fingerprint returns a hash of the record's content, to recognize a repeated record. It ignores IDs, chain links, times, the
// trigger, AWS requests and the writing replica. It returns "" if the record cannot be encoded.
func (r Record) fingerprint() string {
	r = r.normalize() // this copies the steps, so the caller's stay as they are

	r.ID = ""
	r.Sequence = 0
	r.Previous = ""
	r.After = nil
	r.Trigger = ""
	r.PlanSummary = "" // the digest stands for the plan
	r.Risk = ""
	r.Began = time.Time{}
	r.Ended = time.Time{}
	r.Version = ""
	r.Holder = ""
	r.Requests = nil
	r.MoreRequests = 0

	for i := range r.Steps {
		step := &r.Steps[i]
		step.Began = time.Time{}
		step.Milliseconds = 0
		step.OrderReason = ""
		step.Requests = nil
		step.MoreRequests = 0
	}

	data, err := r.encode()
	if err != nil {
		return ""
	}
	return sha256Hex(data)
}

// clusterNamePattern matches a DNS name in lower case, which is safe as the name of a folder.
var clusterNamePattern = regexp.MustCompile(`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`)

// validateClusterAndCommit checks the two fields that determine where the record is stored: its path and its commit's note.
func (r Record) validateClusterAndCommit() error {
	if !clusterNamePattern.MatchString(r.Cluster) || len(r.Cluster) > maxClusterName {
		return fmt.Errorf("cannot write an audit record: %q is not the name of a cluster", r.Cluster)
	}
	if len(r.Commit) != commitHashLength || strings.Trim(r.Commit, "0123456789abcdef") != "" {
		return fmt.Errorf("cannot write an audit record of %s: %q is not a commit hash", r.Cluster, r.Commit)
	}
	return nil
}

// An Invocation is one run of a command, such as quorate apply, on one cluster. All of its records have the same one.
type Invocation struct {
	ID      string `json:"id"`
	Command string `json:"command"`
	Host    string `json:"host,omitempty"`
	// LocalCommit is the HEAD of the operator's clone, which the repository may not have. It is empty outside a clone.
	LocalCommit string `json:"localCommit,omitempty"`
	// OtherManifests is set if the operator's manifests differed from the service's.
	OtherManifests bool `json:"otherManifests,omitempty"`
	// Confirmations are the IDs in --confirm, separated by commas.
	Confirmations string `json:"confirmations,omitempty"`
}

// IsSet reports whether the record comes from a command.
func (i Invocation) IsSet() bool { return i.ID != "" }

// DescribeSource says where the command's manifests came from, as in "at local commit 6d1e607ed0".
func (i Invocation) DescribeSource() string {
	text := "outside a clone"
	if i.LocalCommit != "" {
		text = fmt.Sprintf("at local commit %.10s", i.LocalCommit)
	}
	if i.OtherManifests {
		text += ", with other manifests than the service's"
	}
	if i.Confirmations != "" {
		text += ", confirming " + i.Confirmations
	}
	return text
}

func (i Invocation) normalize() Invocation {
	for _, text := range []*string{&i.ID, &i.Command, &i.Host, &i.LocalCommit, &i.Confirmations} {
		*text = shortenText(*text)
	}
	return i
}
