package watch

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/condition"
)

// A Check is one of the user's checks that has passed. It stays on record after the hour, because a soak may last for days.
type Check struct {
	// Source is [actual.CheckResult.Source].
	Source string `json:"source,omitempty"`
	// FailingSince is set while it fails, and Message says how.
	FailingSince time.Time `json:"failingSince,omitzero"`
	Message      string    `json:"message,omitempty"`
	// Commit is the one that the failure has followed.
	Commit string `json:"commit,omitempty"`
	// IsLate is set if it began to fail more than an hour after the last write.
	IsLate bool `json:"late,omitempty"`
	// IsDamaged is set from when its time is up until it passes.
	IsDamaged bool `json:"damaged,omitempty"`
	// RecoveredAt is when it last began to pass. IsFlapping is set if it has failed again soon after, and must now pass for a while.
	RecoveredAt time.Time `json:"recoveredAt,omitzero"`
	IsFlapping  bool      `json:"flapping,omitempty"`
	// IsRemoved is set while the rules do not have it. Say one commit removes a failing check, and the next restores it.
	IsRemoved bool `json:"removed,omitempty"`
}

func (p *pass) judgeChecks() {
	if p.HasChecks {
		p.readChecks()
	}

	for _, name := range slices.Sorted(maps.Keys(p.record.Checks)) {
		check := p.record.Checks[name]
		id := "check/" + name
		if p.isIgnored(id) {
			delete(p.record.Checks, name)
			continue
		}
		if check.FailingSince.IsZero() || check.IsRemoved {
			continue
		}

		// An alarm has waited for its own periods, so it needs more time only while nodes are moving.
		why := "check " + name + ": " + check.Message
		finding := condition.Of(condition.Degraded, "why", why, "id", id).WithSubject(subjectID(id)).WithSince(check.FailingSince)
		due := check.FailingSince.Add(p.Limit)
		switch {
		case check.IsLate:
			p.result.Regressions = append(p.result.Regressions, finding)
		case p.record.IsUnproven && p.At.Before(due) && !check.IsDamaged:
			p.dueAt(due)
			wait := condition.Of(condition.RecoveryAwaited, "why", why)
			p.waits = append(p.waits, wait.WithSubject(subjectID(id)).WithPeriod(check.FailingSince, due))
		default:
			check.IsDamaged = true
			p.record.Checks[name] = check
			p.addDamage(finding, check.Commit)
		}
	}
}

// readChecks updates the record with the results. A check that has failed throughout is not in it.
func (p *pass) readChecks() {
	checks := map[string]Check{}
	for _, result := range p.Checks {
		check, hasPassed := p.findCheck(result)
		id := "check/" + result.Name

		switch {
		case result.State == actual.CheckPassing:
			if !check.FailingSince.IsZero() {
				check.RecoveredAt = cmp.Or(check.RecoveredAt, p.At)
			}
			if end := check.RecoveredAt.Add(flapInterval); check.IsFlapping && p.At.Before(end) {
				p.dueAt(end)
				checks[result.Name] = check
			} else {
				checks[result.Name] = Check{Source: result.Source, RecoveredAt: check.RecoveredAt}
			}
		case result.State == actual.CheckFailing && hasPassed:
			if check.FailingSince.IsZero() {
				isFlapping := p.At.Sub(check.RecoveredAt) < flapInterval
				check = Check{FailingSince: p.At, Commit: p.findCause(), IsLate: !p.record.IsOpen(p.At), IsFlapping: isFlapping}
			}
			check.RecoveredAt = time.Time{}
			check.Source, check.Message, check.IsRemoved = result.Source, result.Message, false
			checks[result.Name] = check
		case result.State == actual.CheckUnknown && !p.isIgnored(id):
			why := "check " + result.Name + ": " + result.Message
			p.result.Unknown = condition.First(p.result.Unknown, condition.Of(condition.Degraded, "why", why, "id", id))
			p.awaitReading(id, why, hasPassed && p.record.IsOpen(p.At))
		}
	}

	// An unknown result may stand for all checks, as when their file is invalid. Only a complete list shows that one was removed.
	for name, check := range p.record.Checks {
		switch _, isRead := checks[name]; {
		case isRead:
		case p.result.Unknown.IsSet():
			checks[name] = check
		case p.isOpen:
			check.IsRemoved = true
			checks[name] = check
		}
	}
	p.record.Checks = checks
}

// findCheck returns what is on record of a check, under its name or another. Say a commit renames a check that a change has made fail.
// Without its past, it would be excused as one that has failed throughout.
func (p *pass) findCheck(result actual.CheckResult) (_ Check, hasPassed bool) {
	if check, isKnown := p.record.Checks[result.Name]; isKnown {
		return check, true
	}

	for _, name := range slices.Sorted(maps.Keys(p.record.Checks)) {
		isListed := slices.ContainsFunc(p.Checks, func(other actual.CheckResult) bool { return other.Name == name })
		if check := p.record.Checks[name]; check.Source == result.Source && !isListed {
			return check, true
		}
	}
	return Check{}, false
}
