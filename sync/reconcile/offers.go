package reconcile

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/rules"
	"github.com/quorate/quorate/sync/rules/edits"
)

// maxNamedCommits is how many commits a message names.
const maxNamedCommits = 5

// A releaseFailure is why the merge that an override names is not being applied. It is zero if there is no such merge.
type releaseFailure struct {
	obstacle edits.Obstacle
	// wait is set if it only waits, for a rule that no override skips.
	wait *rules.Verdict
}

// describeReleaseFailure returns why the plan of a released part is blocked.
func describeReleaseFailure(part edits.Part, tried Result) releaseFailure {
	failure := releaseFailure{obstacle: edits.Obstacle{ID: part.IDs[0], Others: part.Waiting}}

	switch why := findBlocker(tried); {
	case tried.inseparable != nil:
		failure.obstacle.Why = tried.inseparable.Error()
	case len(tried.Planned.Plan.Forbidden()) > 0 || !isGated(tried.Verdict):
		failure.obstacle.Why = why.Cause()
	default:
		failure.wait = tried.Verdict // a slot or a confirmation, whose ID is that of the part's plan
	}
	return failure
}

// withOffers returns the result of a head that waits, with the overrides that would release its merges.
func (r Result) withOffers(queue edits.Queue, failure releaseFailure) Result {
	if r.admitted.HasFinishedPart() || (r.admitted.IsPart && r.Planned.Pause().IsSet()) {
		r.waiting = queue.ListWaiting(queue.Unadmitted(), r.admitted.Ahead)
	}
	if r.Err != nil || !isGated(r.Verdict) {
		return r
	}

	ledger := r.Planned.Confirmations
	verdict := *r.Verdict
	all := verdict.Reason.Override
	r.Verdict = &verdict
	r.Planned.MarkOverridesInUse(failure.obstacle.ID)

	switch {
	case failure.wait != nil:
		r.Verdict = failure.wait
		return r
	case !verdict.Overridable:
		return r
	case failure.obstacle.ID != "":
		r.offers = verdict.Reason
		r.offers.Override = ""
		verdict.Reason = condition.Of(condition.OverrideNotEnough,
			"id", failure.obstacle.ID,
			"why", printable.Line(failure.obstacle.Why),
			"others", DescribeCommits(failure.obstacle.Others),
			"all", all,
		)
		return r
	}

	// The ID that comes first must not take a colleague's change along.
	offers := queue.ListOffers()
	if len(offers) == 0 {
		return r
	}
	var texts []string
	for _, offer := range offers {
		text := fmt.Sprintf("%s for commit %s (%s)", offer.Request.ID, printable.ShortHash(offer.Commit), rules.DescribeSettings(offer.Settings))
		if offer.Obstacle.ID != "" {
			text += ", only together with " + DescribeCommits(offer.Obstacle.Others)
		}
		texts = append(texts, text)
	}

	newest := offers[0]
	if newest.Obstacle.ID == "" {
		verdict.Reason.Override = ledger.Add(newest.Request).Value
	} else {
		verdict.Reason.Override = cmp.Or(strings.Join(newest.Together, ","), all)
		verdict.Reason = verdict.Reason.Suffix("; the override also releases " + DescribeCommits(newest.Obstacle.Others))
	}
	if isAlone := len(offers) == 1 && newest.Obstacle.ID == "" && r.admitted.IsDone && !r.Planned.HasUpkeep(); !isAlone {
		r.offers = condition.Of(condition.OverridesOffered, "offers", strings.Join(texts, "; "), "all", r.Planned.OverrideRequest().ID)
	}
	return r
}

// DescribeCommits names the commits that stand in the way of an override.
func DescribeCommits(hashes []string) string {
	var short []string
	for _, hash := range hashes {
		short = append(short, printable.ShortHash(hash))
	}

	switch len(short) {
	case 0:
		return "the earlier change"
	case 1:
		return "commit " + short[0]
	}
	return "the commits " + printable.JoinFirst(short, maxNamedCommits, ", ")
}
