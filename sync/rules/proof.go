package rules

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/rules/edits"
)

// Say that staging is in a key rotation, which waits days for people, and prod needs a fix of its own sshAccess. Staging will never get
// that edit, so nothing that it has yet to do can say anything about it.

// Edits are the settings that a change edits. The zero value does not know them, and so waits for all that an earlier cluster has to prove.
type Edits struct {
	areKnown bool
	settings []edits.Setting
}

// EditsOf returns the edits of some settings. Without any, the change only corrects drift or replaces worn nodes.
func EditsOf(settings []edits.Setting) Edits {
	return Edits{areKnown: !slices.Contains(settings, edits.AnySetting), settings: settings}
}

// AreNone reports whether the change is known to have no edit.
func (e Edits) AreNone() bool { return e.areKnown && len(e.settings) == 0 }

// findShared returns the change's settings that overlap one of others.
func (e Edits) findShared(others ...edits.Setting) []edits.Setting {
	return slices.DeleteFunc(slices.Clone(e.settings), func(own edits.Setting) bool { return !slices.ContainsFunc(others, own.Overlaps) })
}

// A Proof says how far a cluster has got with each edit of its manifests at the head. The zero value knows of none, so only the cluster
// as a whole can prove a change.
type Proof struct {
	IsKnown bool
	// Pending are the settings whose edits are not applied yet. AwaitsPerson is set if the cluster's work cannot go on by itself.
	Pending      []edits.Setting
	AwaitsPerson bool
	// Soaks has, for each setting that was ever edited, since when the cluster has been well with it. That is zero while it is not.
	Soaks map[edits.Setting]time.Time
	// Problem says why the cluster is unwell now, also in the middle of a change. IsTransient is set if that may end by itself.
	Problem     string
	IsTransient bool
}

// isIndependentOf reports whether an earlier cluster is known to have applied all its edits of the same settings.
func (e Edits) isIndependentOf(other ClusterState) bool {
	return e.areKnown && other.Proof.IsKnown && len(e.findShared(other.Proof.Pending...)) == 0
}

// findSoakStart returns since when a cluster of an earlier environment has been well with the settings that the change edits, or what
// the change waits for first. The time is zero if the cluster has never edited them.
func (e evaluation) findSoakStart(environment string, other ClusterState) (time.Time, Verdict) {
	if e.Edits.AreNone() {
		return time.Time{}, proceed
	}

	whole := e.checkEarlierCluster(environment, other, "")
	proof := other.Proof
	if !e.Edits.areKnown || !proof.IsKnown {
		return other.Healthy, whole
	}

	if shared := e.Edits.findShared(proof.Pending...); len(shared) > 0 {
		var edit string
		if !slices.Contains(proof.Pending, edits.AnySetting) {
			edit = "; it has yet to apply its edit of " + DescribeSettings(shared)
		}
		if proof.AwaitsPerson {
			edit += "; that waits for a person"
		}
		return other.Healthy, e.checkEarlierCluster(environment, other, edit)
	}

	var since time.Time
	isWell := proof.Problem == "" && !other.Failed
	for _, setting := range slices.Sorted(maps.Keys(proof.Soaks)) {
		if began := proof.Soaks[setting]; len(e.Edits.findShared(setting)) > 0 {
			isWell = isWell && !began.IsZero()
			since = slices.MaxFunc([]time.Time{since, began}, time.Time.Compare)
		}
	}

	switch {
	case whole.Answer == Proceed && (!isWell || other.Healthy.Before(since)):
		return other.Healthy, proceed
	case isWell:
		return since, proceed
	case other.UpToDate:
		return time.Time{}, whole
	}

	reason := condition.Of(condition.EarlierUnwell,
		"order", condition.Long{Whole: e.env.Name + " comes after " + environment + ", and "},
		"cluster", other.Cluster,
		"why", reasonSuffix(cmp.Or(proof.Problem, other.Blocker)),
	)
	if proof.IsTransient && !other.Failed {
		reason = reason.WithActor(condition.Service)
	}
	return time.Time{}, Verdict{Answer: Wait, Reason: reason}
}

// FindSoakEnd returns when a cluster of an earlier environment has soaked a change that it no longer holds back.
func (r Rules) FindSoakEnd(request Request, earlier ClusterState) time.Time {
	e := r.newEvaluation(request)
	since, _ := e.findSoakStart(r.EnvironmentFor(earlier.Path).Name, earlier)
	return since.Add(e.env.Soak)
}

// DescribeSettings returns a short list of settings for a message.
func DescribeSettings(settings []edits.Setting) string {
	const maxNamed, maxLength = 3, 120
	return printable.Shorten(printable.Line(printable.JoinFirst(settings, maxNamed, ", ")), maxLength)
}
