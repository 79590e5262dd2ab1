package edits

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/quorate/quorate/internal/confirm"
)

// OverrideEffect is the [confirm.Request.Effect] of the override of one merge.
const OverrideEffect = "apply the edits of this merge without waiting for a window, a freeze or an earlier environment"

// A merge is the steps from first to last. It is several if a pull request was rebased.
type merge struct{ first, last int }

func (m merge) has(step int) bool { return m.first <= step && step <= m.last }

// request returns the override of a merge. Its ID covers the fields and their new values, and no hash of a commit. So a pull request can
// show it, and it stays the same however that is merged, and whatever else is merged before.
func (q Queue) request(m merge) confirm.Request {
	before, after := q.steps[m.first-1].values, q.steps[m.last].values

	sum := sha256.New()
	for _, at := range differ(before, after) {
		fmt.Fprintf(sum, "%q %q %q\n", at.document, at.path, after[at])
	}

	for uses := 0; ; uses++ {
		facts := []string{strconv.FormatInt(q.record.Epoch, 10), fmt.Sprintf("%x", sum.Sum(nil)), strconv.Itoa(uses)}
		if request := q.head.Confirmations().Request(confirm.OverrideRules, OverrideEffect, facts...); !slices.Contains(q.record.Used, request.ID) {
			return request
		}
	}
}

// findMerge returns the merge that an ID names. An ID that was in the manifests before that merge was given for an earlier one.
func (q Queue) findMerge(id string) (_ merge, found bool) {
	for first := len(q.steps) - 1; first > 0; first-- {
		if slices.Contains(q.steps[first-1].Cluster.Policy.Confirm, id) {
			continue
		}
		for last := first; last < len(q.steps); last++ {
			if m := (merge{first: first, last: last}); q.request(m).ID == id {
				return m, true
			}
		}
	}
	return merge{}, false
}

// An Obstacle is why the merge that an override names cannot be applied by itself. It is zero if there is none.
type Obstacle struct {
	ID  string
	Why string
	// Others are the commits that would have to be released with it, as far as they are known.
	Others []string
}

// FindObstacle returns the obstacle to an override in the head's annotation.
func (q Queue) FindObstacle() Obstacle {
	_, obstacle := q.release()
	return obstacle
}

// release returns the part that the overrides in the head's annotation name, or the zero value. Merges that edit the same field go
// together if each has its own ID.
func (q Queue) release() (_ Part, obstacle Obstacle) {
	merges := map[string]merge{}
	for _, id := range q.record.ListFreshIDs(q.head) {
		if m, found := q.findMerge(id); found {
			merges[id] = m
		}
	}

	ids := slices.Sorted(maps.Keys(merges))
	if part, _ := q.releaseMerges(ids, slices.Collect(maps.Values(merges))); part.Kind != "" {
		return part, Obstacle{}
	}
	for _, id := range ids {
		part, why := q.releaseMerges([]string{id}, []merge{merges[id]})
		if part.Kind != "" {
			return part, Obstacle{}
		}
		if why.ID != "" {
			obstacle = why
		}
	}
	return Part{}, obstacle
}

// releaseMerges returns the part with the edits of some merges, or why there is none. Both are zero if nothing of them is left to do.
func (q Queue) releaseMerges(ids []string, merges []merge) (Part, Obstacle) {
	isChosen := func(step int) bool { return slices.ContainsFunc(merges, func(m merge) bool { return m.has(step) }) }
	fields, others := q.split(isChosen)

	var earlier []int
	hasOwnWork := len(fields) > 0
	for at, steps := range q.unfinished {
		_, isEditedLater := q.waiting[at]
		switch {
		case slices.Contains(fields, at):
		case !slices.ContainsFunc(steps, isChosen):
			earlier = append(earlier, steps...)
		case isEditedLater:
			others = append(others, q.waiting[at]...)
		default:
			hasOwnWork = true
		}
	}
	if !hasOwnWork {
		return Part{}, Obstacle{}
	}

	if len(others) > 0 {
		return Part{}, Obstacle{ID: ids[0], Why: "another commit edits the same field", Others: q.listHashes(others)}
	}
	if len(fields) == 0 && len(earlier) > 0 {
		return Part{}, Obstacle{ID: ids[0], Why: "its rollout has begun together with other edits", Others: q.listHashes(earlier)}
	}
	part, err := q.newPart(Released, fields)
	if err != nil {
		rest := slices.Concat(slices.Collect(maps.Values(q.waiting))...)
		return Part{}, Obstacle{ID: ids[0], Why: err.Error(), Others: q.listHashes(slices.DeleteFunc(rest, isChosen))}
	}

	part.IDs = ids
	for i, s := range q.steps {
		if isChosen(i) {
			part.Commits = append(part.Commits, s.Hash)
		}
	}
	part.HasEarlier = len(earlier) > 0 || (!q.record.IsDone && q.finished == nil)
	part.Replaces = len(q.unfinished) > 0 && !part.HasEarlier

	before, err := q.newPart(Admitted, nil)
	if err != nil {
		return Part{}, Obstacle{ID: ids[0], Why: err.Error()}
	}
	part.Before = before.Cluster
	return part, Obstacle{}
}

// An Offer is the override of one merge that waits.
type Offer struct {
	Request confirm.Request
	// Commit is the merge's last, and Settings are those that it edits.
	Commit   string
	Settings []Setting
	// Obstacle is set if the override would not be enough. Together then has the IDs of the merges that it needs, with its own first. It is
	// empty if only the whole plan can be released.
	Obstacle Obstacle
	Together []string
}

// maxOffers bounds the work for a cluster with a long queue.
const maxOffers = 10

// ListOffers returns an offer for each of the last merges with edits that wait, newest first.
func (q Queue) ListOffers() (offers []Offer) {
	var merges []merge
	for last := len(q.steps) - 1; last > 0 && len(merges) < maxOffers; {
		m := merge{first: last, last: last}
		for m.first > 1 && q.steps[m.first-1].JoinsNext {
			m.first--
		}
		last = m.first - 1

		if fields, _ := q.split(m.has); len(fields) > 0 {
			merges = append(merges, m)
			offers = append(offers, Offer{Request: q.request(m), Commit: q.steps[m.last].Hash, Settings: listSettings(fields)})
		}
	}

	for i := range offers {
		ids, chosen := []string{offers[i].Request.ID}, []merge{merges[i]}
		_, offers[i].Obstacle = q.releaseMerges(ids, chosen)

		for obstacle := offers[i].Obstacle; obstacle.ID != ""; {
			next := slices.IndexFunc(merges, func(m merge) bool {
				isInTheWay := func(s step) bool { return slices.Contains(obstacle.Others, s.Hash) }
				return !slices.Contains(chosen, m) && slices.ContainsFunc(q.steps[m.first:m.last+1], isInTheWay)
			})
			if next < 0 {
				break
			}

			ids, chosen = append(ids, offers[next].Request.ID), append(chosen, merges[next])
			if _, obstacle = q.releaseMerges(ids, chosen); obstacle.ID == "" {
				offers[i].Together = ids
			}
		}
	}
	return offers
}
