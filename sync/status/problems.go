package status

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/condition"
)

// A source is the part of the service that finds a problem. Only a status to which it has contributed can show that the problem
// is over.
type source string

const (
	sourceGit       source = "git"       // a poll of the repository
	sourceReconcile source = "reconcile" // a reconcile that has failed, or whose plan is refused
	sourceDrift     source = "drift"     // the comparison of AWS with the applied manifests
	sourceHalt      source = "halt"      // a rollout that has halted
	sourceStep      source = "step"      // a step or a repair that waits
	sourceAge       source = "age"       // the launch times of the instances, and the keysets
)

// A problem is something in a status that a person must know about, apart from the cluster's health.
type problem struct {
	kind   EventKind
	source source
	why    condition.Condition
	// isMain is set for the reason why the sync is Failed or Blocked.
	isMain bool
}

var (
	// gitFailures say that Git is down. A restart of the service turns the first into the second.
	gitFailures = []condition.MessageID{condition.RepositoryUnreachable, condition.RepositoryUnavailable}
	// connectionFailures have one cause, whichever resource a request was for.
	connectionFailures = []condition.MessageID{
		condition.AWSUnreachable, condition.CredentialsFailed, condition.CredentialsMissing, condition.CredentialsRefused,
	}
	// driftSummaries sum up what [Status.Drifted] lists one by one.
	driftSummaries = []condition.MessageID{
		condition.DriftBlocked, condition.DriftForbidden, condition.DriftReturns, condition.UnmanagedGroup, condition.UnmanagedRuleExposes,
	}
	// reasonsNotToRun are the reasons for a reconcile that did not run.
	reasonsNotToRun = []condition.MessageID{condition.LeaseHeld, condition.CommitOvertaken, condition.FirstReconcile}
)

// key identifies a problem from one status to the next. It leaves out the message, which has durations and counts.
// It is "git", "halt RETRY-ID" or "KIND MESSAGE-ID SUBJECT". Keys are stored, so a new format reports open problems again.
func (p problem) key() string {
	subject := p.why.About
	switch {
	case p.source == sourceGit:
		return string(sourceGit)
	case p.source == sourceHalt:
		retryID, _ := p.why.Args["confirm"].(string) // each halt has its own
		return string(sourceHalt) + " " + retryID
	case p.why.Is(condition.AuthorityRetires):
		p.why.MessageID = condition.AuthorityExpires // the start of the rotation neither ends the problem nor is a new one
	case p.why.Is(condition.RotationUnconfirmed):
		subject = fmt.Sprint(p.why.Args["step"]) // a small cluster asks for distrust before the wait for promote counts as over
	case p.why.Is(condition.ManifestInvalid):
		subject = p.why.Cause() // a different mistake in the manifests is a different problem
	case p.why.Is(condition.AccessDenied):
		subject = fmt.Sprint(p.why.Shorten().Args["actions"]) // the short form names no resource
	case p.why.Is(connectionFailures...):
		subject = ""
	}
	return fmt.Sprintf("%s %s %s", p.kind, p.why.MessageID, subject)
}

func (p problem) isRefusal() bool { return p.source == sourceReconcile && p.kind == EventBlocked }

// isResolvedWith reports whether one commit resolves both problems. They are then two refusals, or drift that has one remedy.
func (p problem) isResolvedWith(other problem) bool {
	if p.source == sourceDrift {
		return other.source == sourceDrift && p.why.Is(other.why.MessageID)
	}
	return p.isRefusal() && other.isRefusal()
}

// listProblems returns all problems of the status.
func (s Status) listProblems() []problem {
	var problems []problem
	if s.Operation.Halt.IsSet() {
		problems = append(problems, problem{kind: EventHalted, source: sourceHalt, why: s.Operation.Halt})
	}

	for i, c := range s.Conditions {
		if p, isProblem := s.classifyCondition(c, i == 0); isProblem {
			problems = append(problems, p)
		}
	}

	for _, c := range s.Drifted {
		problems = append(problems, problem{kind: EventBlocked, source: sourceDrift, why: c})
	}

	for _, c := range s.Notices {
		switch {
		case c.Code == condition.CodeCertificatesExpire, c.Code == condition.CodeAuthorityExpires:
			problems = append(problems, problem{kind: EventWarning, source: sourceAge, why: c})
		case c.Is(condition.RotationLeftOpen): // a key that was to be replaced stays trusted, and no commit fails for it
			problems = append(problems, problem{kind: EventWarning, source: sourceAge, why: c})
		case c.Is(condition.DocumentDamaged, condition.AnnotationDamaged):
			problems = append(problems, problem{kind: EventWarning, source: sourceStep, why: c})
		}
	}

	// The notification of a halt says what the rollback does, so it waits until that has begun.
	if s.Reconcile.Halts {
		return slices.DeleteFunc(problems, func(p problem) bool { return p.source == sourceHalt })
	}
	return problems
}

// classifyCondition returns the problem that a condition stands for, if any. isFirst is set for the sync reason.
func (s Status) classifyCondition(c condition.Condition, isFirst bool) (_ problem, isProblem bool) {
	from := sourceStep
	if s.NoUsablePlan {
		from = sourceReconcile
	}

	switch {
	case c.Is(gitFailures...):
		return problem{kind: EventFailed, source: sourceGit, why: c}, true
	case s.isInconclusive():
		return problem{}, false
	case isFirst && s.Sync == Failed:
		return problem{kind: EventFailed, source: sourceReconcile, why: c, isMain: true}, true
	case c.Is(condition.RollStillHalted):
		return problem{}, false // the group only waits for the halt of another
	case c.IsHalt():
		return problem{kind: EventHalted, source: sourceHalt, why: c}, s.Operation.Halted // it remains while a fix waits for its turn
	case c.Is(driftSummaries...):
		return problem{}, false // listProblems adds each drifted field
	case s.Reconcile.Finished && c.Code == condition.CodeHealthRegressed:
		return problem{}, false // the watch's damage is notified as a problem of health
	case isFirst && s.Sync == Blocked:
		return problem{kind: EventBlocked, source: from, why: c, isMain: true}, true
	case s.needsOwnEvent(c):
		return problem{kind: EventBlocked, source: from, why: c}, true
	}
	return problem{}, false
}

// needsOwnEvent reports whether a condition waits for a person, who has not heard of its cause in another way.
func (s Status) needsOwnEvent(c condition.Condition) bool {
	switch {
	case !c.NeedsPerson(), !c.Until.IsZero(), c.Is(condition.Paused):
		return false
	case s.Sync == Failed && c.Is(s.SyncReason().MessageID):
		return false
	}
	return !s.IsOutage() || !s.isConsequence(c)
}

// isInconclusive reports whether the status says nothing about the cluster's sync: the reconcile did not run, or its plan is
// refused on the basis of a read that may be stale.
func (s Status) isInconclusive() bool {
	return s.SyncReason().Is(reasonsNotToRun...) || (s.NoUsablePlan && s.Sync == Waiting)
}

// canShow reports whether the status would have a problem from this source, if the problem still existed.
func (s Status) canShow(from source) bool {
	switch {
	case s.Applied, from == sourceGit, from == sourceReconcile:
		return true
	case s.NoUsablePlan:
		return false
	case from == sourceHalt:
		return !s.Operation.Halted // the cause of a halt is not in every status
	case from == sourceStep:
		return s.Sync != Paused && !s.IsOutage()
	}
	return true
}
