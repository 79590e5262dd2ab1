package rollouts

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/git/changelog"
	"github.com/quorate/quorate/sync/status"
)

// noChange describes commits that the cluster already matches, such as one that sets an annotation. Quorate may still write its own tags.
const noChange = "nothing to roll out"

// notPlanned describes commits that wait while no reconcile has planned their edits yet.
const notPlanned = "a change that waits"

// newRecord returns the record for a new rollout. It returns false if there is none: the manifests have no plan, they are known and
// only drift is corrected in place, or their rollout has halted. listCommits is called only if it is needed.
func newRecord(target Target, s status.Status, last Record, listCommits func() (CommitRange, Part), now time.Time) (Record, bool) {
	change, part := s.Reconcile.Change, partOf(s, last)
	unchanged := last.isFor(target.Digest, part)
	if target.Digest == "" || (unchanged && last.State == Halted) {
		return Record{}, false
	}

	maintenance := (unchanged && last.State == Succeeded) || change.Maintenance
	if part.Partial {
		admitted, _ := listCommits()
		maintenance = maintenance || len(admitted.Commits) == 0
	}
	replacesInstances := len(s.Stages) > 0 && change.AppliesPlan
	hasWork := change.Render != nil && (replacesInstances || !maintenance)
	isAlreadyApplied := s.Applied && (!unchanged || last.wasHandedOver())
	onlyWaits := change.AdmittedDone && len(change.Waiting) > 0 && !unchanged
	if !hasWork && !isAlreadyApplied && !onlyWaits {
		return Record{}, false
	}

	record := Record{
		ID:          rand.Text(),
		Cluster:     target.Cluster,
		Digest:      target.Digest,
		SpecDigest:  target.SpecDigest,
		Commit:      target.Head,
		Maintenance: maintenance && hasWork,
		Change:      noChange,
		State:       Waiting,
		Created:     now,
	}

	record.setRange(listCommits())
	if !hasWork {
		if onlyWaits {
			record.Change = notPlanned
		}
		record.inheritFrom(last, render.Plan{}, s.Stages)
		record.continueFrom(last)
		return record, true
	}

	plan := change.Render()
	record.describePlan(plan)
	record.inheritFrom(last, plan, s.Stages)
	record.Planned = listPlanned(last, plan)
	record.Removes = change.OnlyRemoves
	if maintenance && change.CorrectsDrift {
		record.Change = shortenText("correct drift: " + record.Change)
	}
	record.continueFrom(last)

	// The commit that confirms a step of a key rotation changes no spec, and yet begins another rollout.
	if plan.Rotation.IsSet() && record.Change != record.Earlier.Change {
		record.Earlier.HasAllChanges = false
	} else {
		record.keepDescription(last)
	}
	return record, true
}

// keepDescription takes over what the last record says of the change that this one goes on with. Say that a pause is committed once the
// new instance type is in the launch template: the plan then shows only old instances, and no longer why they are old.
func (r *Record) keepDescription(last Record) {
	if r.Carried == 0 || last.Change == notPlanned || last.Partial != r.Partial || len(last.Postponed) > 0 {
		return
	}
	if !r.addsChangeTo(last) {
		r.Change, r.Summary, r.Diff = last.Change, last.Summary, last.Diff
		return
	}

	isLeft := func(line DiffLine) bool {
		isEdit := func(edit changelog.Field) bool { return edit.Object == line.Resource && edit.Path == line.Field }
		isWanted := func(commit changelog.Commit) bool {
			return commit.SupersededBy == "" && slices.ContainsFunc(commit.Fields, isEdit)
		}
		isPlanned := func(own DiffLine) bool { return own.Resource == line.Resource && own.Field == line.Field }
		return slices.ContainsFunc(r.Commits[:r.Carried], isWanted) && !slices.ContainsFunc(r.Diff, isPlanned)
	}
	for _, line := range slices.Backward(last.Diff) {
		if isLeft(line) && len(r.Diff) < maxDiffLines {
			r.Diff = slices.Insert(r.Diff, 0, line)
		}
	}
}

// describePlan sets the record's Change, Diff and Summary. The diff shows the edited manifest fields or, if there are none, the
// changed AWS resources.
func (r *Record) describePlan(plan render.Plan) {
	summary := render.Summarize(plan)
	r.Change = shortenText(summary.Headline)

	r.Diff = listSettings(plan)
	if len(r.Diff) == 0 {
		r.Diff = listFields(plan)
	}
	if more := len(r.Diff) - maxDiffLines; more > 0 {
		r.Diff = append(r.Diff[:maxDiffLines], DiffLine{Resource: printable.AndMore(more)})
	}

	r.Summary = summary.LastingRows() // the record's Reason has the current blocker
}

// listSettings lists the edits of the Cluster and the InstanceGroups.
func listSettings(plan render.Plan) (lines []DiffLine) {
	for _, line := range plan.Lines {
		for _, setting := range line.Change.Settings() {
			object := "Cluster"
			if setting.Group != "" {
				object = "InstanceGroup " + setting.Group
			}

			lines = append(lines, DiffLine{
				Resource: shortenText(object),
				Field:    shortenText(setting.Path),
				Old:      shortenText(setting.Have),
				New:      shortenText(setting.Want),
			})
		}
	}
	return lines
}

// listFields lists the changes of AWS resources. The same field change in several resources is listed once.
func listFields(plan render.Plan) (lines []DiffLine) {
	add := func(line DiffLine) {
		isSameChange := func(other DiffLine) bool {
			return other.Field == line.Field && other.Old == line.Old && other.New == line.New
		}
		if line.Field == "" || !slices.ContainsFunc(lines, isSameChange) {
			lines = append(lines, line)
		}
	}

	for _, line := range plan.Lines {
		resource := shortenText(line.Change.Ref.String())
		switch line.Change.Effect {
		case diff.Create:
			add(DiffLine{Resource: resource, New: resource})
		case diff.Delete:
			add(DiffLine{Resource: resource, Old: resource})
		default:
			for _, field := range line.Change.Fields {
				add(DiffLine{
					Resource: resource,
					Field:    shortenText(field.Path),
					Old:      shortenText(field.Have),
					New:      shortenText(field.Want),
				})
			}
		}
	}
	return lines
}

// A Fingerprint is a short hash of a field of a launch template, with its desired value.
type Fingerprint string

func fingerprintOf(d diff.Difference) Fingerprint {
	return Fingerprint(fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, d.Ref, d.Path, " ", d.Want))))
}

// listPlanned returns [Record.Planned] for the plan that follows the last record. A refused plan hides what is still pending.
func listPlanned(last Record, plan render.Plan) (all []Fingerprint) {
	isRefused := slices.ContainsFunc(plan.Lines, func(l render.Line) bool { return l.Change.Effect == diff.Forbid })
	if isRefused && last.State != Succeeded {
		return last.Planned
	}

	for _, line := range plan.Lines {
		if line.Change.Ref.Kind != topology.KindLaunchTemplate {
			continue
		}
		for _, d := range line.Change.Differences() {
			all = append(all, fingerprintOf(d))
		}
	}
	return all
}
