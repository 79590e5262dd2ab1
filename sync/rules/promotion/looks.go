package promotion

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/rules"
)

// maxLookAge is how much older than a change's first request the last reconcile of another cluster may be.
const maxLookAge = time.Minute

// looks keeps a change from beginning on what other clusters were like some time ago. It is not stored.
//
// Say that staging's alarm fires five minutes before its soak ends, or that staging breaks while the service is down. Only a reconcile
// evaluates checks and records health, and none is due before the next drift check. The record would still say that staging is well.
type looks struct {
	// seenAt is when this process last reconciled each cluster.
	seenAt map[string]time.Time
	// askedAt is since when nothing else has kept a cluster from beginning.
	askedAt map[asker]time.Time
	// awaited are the clusters that one of those waits for. The value is set until its reconcile has been asked for.
	awaited map[string]bool
	// lastWait is what each cluster has waited for before, at the present head.
	lastWait map[string]rules.Verdict
}

// An asker is a cluster, and the digest of the manifests that it asks for. Its head may wait while a part of that need not.
type asker struct{ cluster, digest string }

func newLooks() looks {
	return looks{seenAt: map[string]time.Time{}, askedAt: map[asker]time.Time{}, awaited: map[string]bool{}, lastWait: map[string]rules.Verdict{}}
}

// check returns the verdict of the rules, or a wait if it would let a change begin on an old look at another cluster.
func (l looks) check(rulebook rules.Rules, request rules.Request, digest string, verdict rules.Verdict) rules.Verdict {
	name := request.Cluster
	asking := asker{cluster: name, digest: digest}
	if verdict.Answer != rules.Proceed || request.Begun || request.Overridden {
		delete(l.askedAt, asking)
		l.lastWait[name] = verdict
		return verdict
	}
	if l.askedAt[asking].IsZero() {
		l.askedAt[asking] = request.Now
	}

	var outdated []string
	own := rulebook.EnvironmentFor(request.Path)
	for _, other := range request.Others {
		environment := rulebook.EnvironmentFor(other.Path).Name
		seenAt := l.seenAt[other.Cluster]

		isOld := l.askedAt[asking].Sub(seenAt) > maxLookAge

		// An environment may have a hundred peers. Their probes notice all but a failing check, and then ask for a reconcile.
		var isOutdated bool
		switch {
		case slices.Contains(own.After, environment):
			isOutdated = !request.Edits.AreNone() && (isOld || seenAt.Before(rulebook.FindSoakEnd(request, other)))
		case own.Name != "" && environment == own.Name && !other.Unreadable:
			isOutdated = seenAt.IsZero() || (isOld && len(own.Health.Checks) > 0)
		}
		if isOutdated {
			outdated = append(outdated, other.Cluster)
			l.awaited[other.Cluster] = true
		}
	}
	if len(outdated) == 0 {
		delete(l.askedAt, asking)
		delete(l.lastWait, name)
		return verdict
	}

	// This wait normally takes seconds, which are not worth another commit status.
	if wait, end := l.lastWait[name], l.askedAt[asking].Add(maxLookAge); wait.Answer == rules.Wait && request.Now.Before(end) {
		wait.Until = end
		return wait
	}
	return rules.Verdict{Answer: rules.Wait, Overridable: true, Reason: condition.Of(condition.OtherUnobserved, "cluster", outdated[0])}
}

// record notes a reconcile, and reports whether a change has waited for it.
func (l looks) record(outcome Outcome, now time.Time) (wasAwaited bool) {
	cluster := outcome.Cluster
	if outcome.Done {
		maps.DeleteFunc(l.askedAt, func(a asker, _ time.Time) bool { return a.cluster == cluster })
	}

	_, wasAwaited = l.awaited[cluster]
	delete(l.awaited, cluster)
	l.seenAt[cluster] = now
	return wasAwaited
}

// takeDue returns the clusters whose reconcile has yet to be asked for.
func (l looks) takeDue() (due []string) {
	for _, cluster := range slices.Sorted(maps.Keys(l.awaited)) {
		if l.awaited[cluster] {
			due = append(due, cluster)
			l.awaited[cluster] = false
		}
	}
	return due
}
