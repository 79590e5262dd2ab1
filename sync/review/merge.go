package review

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/host"
)

// A Commit is a commit of the base branch that a cluster has not applied yet.
type Commit struct{ Hash, Author, Subject string }

// maxUnappliedListed bounds the unapplied commits that a comment names for one cluster.
const maxUnappliedListed = 10

// markBehind marks the clusters whose files at the pull request's head differ from those of the merge result, because the base
// branch has changed them too.
func (s *Service) markBehind(changes []change, head, merged string) {
	if head == merged {
		return
	}
	atHead := s.hashUnits(head)
	atMerge := s.hashUnits(merged)
	for i, c := range changes {
		changes[i].behind = !c.removed && (atHead[c.path] == "" || atHead[c.path] != atMerge[c.path])
	}
}

// hashUnits maps the path of each cluster's folder or file at a commit to its tree hash. The map is empty if the commit cannot be
// listed.
func (s *Service) hashUnits(commit string) map[string]string {
	listing, _ := s.cfg.Repository.Units(commit, s.cfg.Path)
	hashes := map[string]string{}
	for _, u := range listing.Units {
		hashes[u.Path] = u.TreeHash
	}
	return hashes
}

// findUnapplied records in each change the unapplied commits of the base branch that its plan includes.
func (s *Service) findUnapplied(pr host.PullRequest, impact pullImpact) (err error) {
	for i, c := range impact.changes {
		if impact.changes[i].unapplied, err = s.cfg.Unapplied(impact.baseClusters[c.name], pr.BaseCommit); err != nil {
			return err
		}
	}
	return nil
}

// conflictReason returns the condition that describes the merge conflicts, or the zero condition if there are none.
func (impact pullImpact) conflictReason(base string) condition.Condition {
	if len(impact.conflicts) == 0 {
		return condition.Condition{}
	}
	files := condition.Long{Whole: printable.JoinFirst(impact.conflicts, 5, ", "), Short: printable.Count(len(impact.conflicts), "file")}
	return condition.Of(condition.MergeConflict, "base", base, "files", files)
}

// writeUnapplied lists the unapplied commits of the base branch, which reviewers approve along with the pull request's own diff.
func (res reviewResult) writeUnapplied(b *strings.Builder) {
	for _, c := range res.impact.changes {
		if _, planned := res.plans[c.name]; !planned || len(c.unapplied) == 0 {
			continue
		}
		var commits []string
		for _, commit := range c.unapplied {
			commits = append(commits, fmt.Sprintf("%.10s %s", commit.Hash, codeSpan(printable.Shorten(commit.Subject, 60)+" ("+printable.Shorten(commit.Author, 30)+")")))
		}
		fmt.Fprintf(b, "\n**The plan of %s includes %s on %s:** %s. ", codeSpan(c.name), printable.Count(len(commits), "unapplied commit"), codeSpan(res.pr.Base),
			printable.JoinFirst(commits, maxUnappliedListed, ", "))
		if c.behind {
			fmt.Fprintf(b, "Approvals cover only this pull request's own diff until you merge %s into it.\n", codeSpan(res.pr.Base))
		} else {
			b.WriteString("If you approve now, you approve the whole plan.\n")
		}
	}
}
