package status

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// A Cause is a commit whose edits a status is about.
type Cause struct {
	Commit  string `json:"commit"`
	Subject string `json:"subject,omitempty"`
	Author  string `json:"author,omitempty"`
	// PullRequest is a URL, or empty if none is known.
	PullRequest string `json:"pullRequest,omitempty"`
	// Revert is the command that takes the commit back.
	Revert string `json:"revert,omitempty"`
}

// String returns a text such as "6d1e607ed0 by Ada: Use larger workers".
func (c Cause) String() string {
	text := printable.ShortHash(c.Commit)
	if c.Author != "" {
		text += " by " + c.Author
	}
	if c.Subject != "" {
		text += ": " + c.Subject
	}
	return text
}

// MaxShownCauses is how many causes an output names. It counts the older ones.
const MaxShownCauses = 5

// WithCauses returns the status with the commits that it is about. During a halt, the newest of them is the one that has halted.
func (s Status) WithCauses(causes []Cause) Status {
	s.Causes = causes
	s.Operation.HaltedBy = ""
	if s.Operation.Halted && len(causes) > 0 {
		s.Operation.HaltedBy = causes[len(causes)-1].Commit
	}
	return s
}

// IsCause reports whether the status is about the edits of a commit.
func (s Status) IsCause(commit string) bool {
	return slices.ContainsFunc(s.Causes, func(cause Cause) bool { return cause.Commit == commit })
}

// CausesOf returns the commits that one of the cluster's conditions is about. A lost node, say, is about none.
func (s Status) CausesOf(id condition.MessageID) []Cause {
	isHalt := s.Operation.Halted && condition.Condition{MessageID: id}.IsHalt()
	isSyncReason := !s.Operation.Halted && s.SyncReason().Is(id) && !s.SyncReason().Is(driftSummaries...)
	if isHalt || isSyncReason {
		return s.Causes
	}
	return nil
}

// RevertCommand returns the command that takes back the causes, if the remedy is to revert them, and otherwise "".
func RevertCommand(remedy string, causes []Cause) string {
	if !strings.Contains(remedy, "revert") || len(causes) > MaxShownCauses {
		return ""
	}

	var commands []string
	for _, cause := range slices.Backward(causes) {
		commands = append(commands, cause.Revert)
	}
	return strings.Join(commands, " && ")
}
