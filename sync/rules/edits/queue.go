package edits

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/desired"
)

// A History is how a cluster's manifests got from [Record.Base] to the head. The zero value knows no commit.
type History struct {
	Base desired.Cluster
	// Commits are those that change the manifests and leave them valid, oldest first.
	Commits []Commit
}

// A Commit is one version in a [History].
type Commit struct {
	Hash    string
	Cluster desired.Cluster
	// JoinsNext is set if the next commit is, or may be, of the same pull request. No one has approved what lies between them.
	JoinsNext bool
}

// A Queue has the edits that lie between a cluster's admitted manifests and the head, each with its commit.
type Queue struct {
	record Record
	head   desired.Cluster

	// admitted has the workers that the head adds, because those never wait. finished is nil unless some edits are unfinished, and
	// known. wanted is the head.
	admitted, wanted version
	finished         values

	// steps[0] is the base, and stands for whatever no known commit explains.
	steps []step
	// waiting has the steps that have made each waiting edit, and unfinished those of each edit that is admitted and not applied.
	waiting, unfinished map[field][]int
}

type step struct {
	Commit
	values values
}

// CanSplit reports whether the edits of the head can be told apart. A deletion replaces all other edits, and a restore has its own way past
// the rules.
func (r Record) CanSplit(head desired.Cluster) bool {
	admitted, isReadable := r.Cluster()
	return r.IsKnown() && isReadable && !head.Policy.Deletion && admitted.Policy.Restore.Text == head.Policy.Restore.Text
}

// NewQueue returns the queue of a cluster. It is empty if the head cannot be taken apart.
func NewQueue(record Record, head desired.Cluster, history History) Queue {
	if !record.CanSplit(head) {
		return Queue{}
	}
	admitted, _ := record.Cluster()
	q := Queue{record: record, head: head, admitted: read(admitted.WithAtLeast(head.WorkerSizes())), wanted: read(head)}

	q.steps = []step{{Commit: Commit{Cluster: head}, values: q.wanted.values}}
	if last := len(history.Commits) - 1; last >= 0 && history.Commits[last].Cluster.SpecDigest == head.SpecDigest {
		q.steps = []step{{Commit: Commit{Cluster: history.Base}, values: read(history.Base).values}}
		for _, commit := range history.Commits {
			q.steps = append(q.steps, step{Commit: commit, values: read(commit.Cluster).values})
		}
	}

	q.waiting = map[field][]int{}
	for _, at := range differ(q.admitted.values, q.wanted.values) {
		q.waiting[at] = q.trace(at)
	}

	if finished, isKnown := record.Finished.Cluster(); isKnown {
		q.finished = read(finished).values
		q.unfinished = map[field][]int{}
		for _, at := range differ(read(finished.WithAtLeast(admitted.WorkerSizes())).values, read(admitted).values) {
			made := slices.IndexFunc(q.steps, func(s step) bool { return s.values[at] == q.admitted.values[at] })
			q.unfinished[at] = []int{max(made, 0)}
		}
	}
	return q
}

// trace returns the steps that have led a field away from its admitted value. One that returns to an earlier value cancels those in
// between, so an edit and its revert leave nothing.
func (q Queue) trace(at field) (steps []int) {
	passed := []string{q.admitted.values[at]}
	for i, s := range q.steps {
		if known := slices.Index(passed, s.values[at]); known >= 0 {
			passed, steps = passed[:known+1], steps[:known]
		} else {
			passed, steps = append(passed, s.values[at]), append(steps, i)
		}
	}
	return steps
}

// A Kind says why a part may go ahead of the rest of the head.
type Kind string

// The kinds, in the order in which [Queue.Admit] offers them.
const (
	// Released adds the edits of the merges that overrides name.
	Released Kind = "released"
	// Reverted takes back edits that are unfinished.
	Reverted Kind = "reverted"
	// InOrder adds the edits of the oldest commits that wait.
	InOrder Kind = "in order"
	// Admitted adds no edit. It lets their rollout go on, or drift be corrected.
	Admitted Kind = "admitted"
)

// A Part is the admitted manifests with some of the waiting edits, and with the pause, the confirmations and the added workers of the
// head.
type Part struct {
	Kind    Kind
	Cluster desired.Cluster
	// IsHead is set if Cluster is the head. Waiting has the commits of the edits that are left, as far as those are known, oldest first.
	IsHead  bool
	Waiting []string

	// The other fields are for the kind Released. IDs name the merges, which have these Commits.
	IDs, Commits []string
	// HasEarlier is set if edits of other commits are unfinished. Replaces is set if all unfinished edits are the merges' own, or are
	// overwritten by them.
	HasEarlier, Replaces bool
	// Before is the part without the merges' edits.
	Before desired.Cluster
}

// Admit returns the parts that may be applied while the head as a whole must wait. The caller takes the first that the rules allow.
//
// Edits are admitted in the order of their commits, with three exceptions: the merge that an override names, the revert of an
// unfinished rollout, and more workers.
func (q Queue) Admit() (parts []Part) {
	if !q.record.IsKnown() {
		return nil
	}
	add := func(kind Kind, fields []field) {
		if part, err := q.newPart(kind, fields); err == nil {
			parts = append(parts, part)
		}
	}

	if released, _ := q.release(); released.Kind != "" {
		parts = append(parts, released)
	}
	if reverts := q.listReverts(); len(reverts) > 0 {
		add(Reverted, reverts)
	}

	// Say that a rollout gives the nodes one instance type, and a commit that waits for staging chooses another. If the rollout went on,
	// it would replace each node twice, the first time with what its author no longer wants.
	isSuperseded := func(admitted []field) bool {
		for at := range q.unfinished {
			if _, waits := q.waiting[at]; waits && !slices.Contains(admitted, at) {
				return true
			}
		}
		return !q.record.IsDone && q.finished == nil && len(admitted) < len(q.waiting)
	}

	longer := len(q.waiting)
	for last := len(q.steps) - 2; last > 0; last-- {
		fields, others := q.split(func(i int) bool { return i <= last })
		if len(fields) > 0 && len(fields) < longer && len(others) == 0 && !q.steps[last].JoinsNext && !isSuperseded(fields) {
			add(InOrder, fields)
			longer = len(fields)
		}
	}

	if !isSuperseded(nil) {
		add(Admitted, nil)
	}
	return parts
}

// listReverts returns the waiting edits that return a field to what it was before an unfinished one.
func (q Queue) listReverts() (fields []field) {
	for at := range q.waiting {
		if _, isUnfinished := q.unfinished[at]; isUnfinished && q.wanted.values[at] == q.finished[at] {
			fields = append(fields, at)
		}
	}
	return fields
}

// split returns the waiting edits of some steps, and the other steps that edit one of the same fields.
func (q Queue) split(isChosen func(step int) bool) (fields []field, others []int) {
	for at, steps := range q.waiting {
		if slices.ContainsFunc(steps, isChosen) {
			fields = append(fields, at)
			others = append(others, slices.DeleteFunc(slices.Clone(steps), isChosen)...)
		}
	}
	return fields, others
}

// newPart returns the admitted manifests with some of the waiting edits. It fails if they are not valid.
func (q Queue) newPart(kind Kind, fields []field) (Part, error) {
	part := Part{Kind: kind, Cluster: q.head, IsHead: len(fields) == len(q.waiting)}

	left := maps.Clone(q.waiting)
	maps.DeleteFunc(left, func(at field, _ []int) bool { return slices.Contains(fields, at) })
	part.Waiting = q.listHashes(slices.Concat(slices.Collect(maps.Values(left))...))

	// The head may differ from equal manifests in the order of its documents. Their digest must not change for that, because a rollout
	// and a revert are recognized by it.
	edited := version{values: q.admitted.values.with(q.wanted.values, fields), steered: q.wanted.steered, documents: q.admitted.documents}
	digest := ""
	for _, known := range []desired.Copy{q.record.Finished, q.record.Copy} {
		if cluster, isKnown := known.Cluster(); isKnown && maps.Equal(read(cluster).values, edited.values) {
			digest = known.SpecDigest
		}
	}
	if part.IsHead && (digest == "" || digest == q.head.SpecDigest) {
		return part, nil
	}

	part.IsHead = false
	cluster, err := edited.build()
	if err != nil {
		return Part{}, err
	}
	if digest != "" {
		cluster.SpecDigest = digest
	}
	if cluster.KubernetesVersion == q.head.KubernetesVersion {
		cluster.ReviewedSteps = q.head.ReviewedSteps
	}
	cluster.File = q.head.File
	part.Cluster = cluster
	return part, nil
}

// listHashes returns the commits of some steps, oldest first.
func (q Queue) listHashes(steps []int) (hashes []string) {
	for i, s := range q.steps {
		if s.Hash != "" && slices.Contains(steps, i) {
			hashes = append(hashes, s.Hash)
		}
	}
	return hashes
}

// ListWaiting returns the commits whose edits are not being applied, oldest first. waiting are those of a [Part], and ahead are the
// commits that an override has taken past unfinished edits. The commits of those edits wait too.
func (q Queue) ListWaiting(waiting, ahead []string) (hashes []string) {
	unfinished := q.listHashes(slices.Concat(slices.Collect(maps.Values(q.unfinished))...))
	for _, s := range q.steps {
		isPassed := len(ahead) > 0 && slices.Contains(unfinished, s.Hash) && !slices.Contains(ahead, s.Hash)
		if isPassed || slices.Contains(waiting, s.Hash) {
			hashes = append(hashes, s.Hash)
		}
	}
	return hashes
}

// Unadmitted returns the commits of all waiting edits, oldest first.
func (q Queue) Unadmitted() []string {
	return q.listHashes(slices.Concat(slices.Collect(maps.Values(q.waiting))...))
}
