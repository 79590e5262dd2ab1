package promotion

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/sync/rules"
)

// maxLookAge is how much older than a change's first request the last reconcile of an earlier cluster may be.
const maxLookAge = time.Minute

// looks keeps a change from beginning on what other clusters were like some time ago. It is not stored.
//
// Say that staging's alarm fires five minutes before its soak ends, or that staging breaks while the service is down. Only a reconcile
// evaluates checks and records health, and none is due before the next drift check. The record would still say that staging is well.
type looks struct {
	// seenAt is when this process last reconciled each cluster.
	seenAt map[string]time.Time
	// askedAt is since when nothing else has kept a cluster from beginning.
	askedAt map[string]time.Time
	// awaited are the clusters that one of those waits for. The value is set until its reconcile has been asked for.
	awaited map[string]bool
}

func newLooks() looks {
	return looks{seenAt: map[string]time.Time{}, askedAt: map[string]time.Time{}, awaited: map[string]bool{}}
}

// listOutdated returns the clusters that must be reconciled before a change that the rules allow may begin.
func (l looks) listOutdated(book rules.Rules, request rules.Request) (outdated []string) {
	if l.askedAt[request.Cluster].IsZero() {
		l.askedAt[request.Cluster] = request.Now
	}

	own := book.EnvironmentFor(request.Path)
	for _, other := range request.Others {
		environment := book.EnvironmentFor(other.Path).Name
		seenAt := l.seenAt[other.Cluster]

		isRecent := !seenAt.Before(other.Healthy.Add(own.Soak)) && l.askedAt[request.Cluster].Sub(seenAt) <= maxLookAge
		isPeer := own.Name != "" && environment == own.Name && !other.Unreadable
		if (slices.Contains(own.After, environment) && !isRecent) || (isPeer && seenAt.IsZero()) {
			outdated = append(outdated, other.Cluster)
			l.awaited[other.Cluster] = true
		}
	}
	return outdated
}

// record notes a reconcile, and reports whether a change has waited for it.
func (l looks) record(cluster string, now time.Time) (wasAwaited bool) {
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
