package rollouts

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/git/changelog"
)

// OfPullRequest returns what has become of a pull request in one cluster, whose records are ordered from new to old. It returns
// false if they do not tell.
func OfPullRequest(records []Record, number int) (Record, bool) {
	isMerged := func(commit changelog.Commit) bool { return commit.PullRequest.Number == number }
	newest := slices.IndexFunc(records, func(r Record) bool { return slices.ContainsFunc(r.Commits, isMerged) })
	if newest < 0 {
		return Record{}, false
	}
	latest := records[newest]

	// After a rebase, a pull request has several commits.
	commits := slices.DeleteFunc(slices.Clone(latest.Commits), func(commit changelog.Commit) bool { return !isMerged(commit) })
	last := commits[len(commits)-1]
	isSuperseded := !slices.ContainsFunc(commits, func(commit changelog.Commit) bool { return commit.SupersededBy == "" })

	first := slices.IndexFunc(records, func(r Record) bool { return changelog.Index(r.NewCommits(), last.Hash) >= 0 })
	if first < 0 {
		return Record{}, false
	}

	shown := records[first].OfOwnChange()
	hasArrivedWithSuperseder := changelog.Index(records[first].NewCommits(), last.SupersededBy) >= 0
	lacksOwnResult := hasArrivedWithSuperseder || shown.wasHandedOver() || shown.IsOpen()
	isOver := shown.wasHandedOver() || (shown.State == Halted && latest.State == Succeeded)
	switch {
	case isSuperseded && lacksOwnResult:
		shown.Ended = cmp.Or(shown.Ended, latest.Created)
		shown.setUnfinished(Superseded, "commit %.10s changed the manifests again", last.SupersededBy)
	case isOver && !isSuperseded:
		shown = latest
		shown.Own = OwnChange{}
	}

	if shown.Instances > 0 {
		shown.Rollbacks = listRollbacks(records[newest : first+1])
	}
	shown.Change = describeChange(records[first], commits)
	shown.Override = cmp.Or(shown.Override, records[first].Override)
	shown.Approvers = originOf(last, "").Approvers
	return shown, true
}

// describeChange summarizes the commits of a pull request, which are new in the record. If its plan does not tell them apart from
// other commits, their fields do.
func describeChange(record Record, commits []changelog.Commit) string {
	hasArrivedAlone := len(record.NewCommits()) == len(commits)
	isSetApart := record.Carried == 0 || record.Own.AlsoPending != ""
	if (hasArrivedAlone && isSetApart) || len(commits[0].Fields) == 0 {
		return record.OfOwnChange().Change
	}

	text := commits[0].Fields[0].String()
	count := 0
	for _, commit := range commits {
		count += len(commit.Fields) + commit.FieldsOmitted
	}
	if count > 1 {
		text += ", and " + printable.Count(count-1, "other field")
	}
	return text
}

func listRollbacks(records []Record) (groups []string) {
	for _, record := range records {
		groups = append(groups, record.Rollbacks...)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}
