package review

import (
	"fmt"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/host"
)

// A Commit is one of the base branch that a cluster has not applied yet.
type Commit struct{ Hash, Author, Subject string }

// maxUnappliedListed bounds the unapplied commits that a comment names for one cluster.
const maxUnappliedListed = 10

// markBehind marks the clusters whose files at the head differ from those of the merge result.
func (s *Service) markBehind(changes []change, head, merged string) {
	if head == merged {
		return
	}
	atHead := s.hashUnits(head)
	atMerge := s.hashUnits(merged)
	for i, c := range changes {
		changes[i].behind = !c.gone && (atHead[c.path] == "" || atHead[c.path] != atMerge[c.path])
	}
}

// hashUnits returns nothing for a commit that cannot be listed.
func (s *Service) hashUnits(commit string) map[string]string {
	listing, _ := s.cfg.Repository.Units(commit, s.cfg.Path)
	hashes := map[string]string{}
	for _, u := range listing.Units {
		hashes[u.Path] = u.TreeHash
	}
	return hashes
}

// findUnapplied finds which commits of the base branch the plans include.
func (s *Service) findUnapplied(pr host.PullRequest, t touched) (err error) {
	for i, c := range t.changes {
		if t.changes[i].unapplied, err = s.cfg.Unapplied(t.branch[c.name], pr.BaseCommit); err != nil {
			return err
		}
	}
	return nil
}

// conflict is why a pull request cannot be merged; zero if it can.
func (t touched) conflict(base string) condition.Condition {
	if len(t.conflicts) == 0 {
		return condition.Condition{}
	}
	files := condition.Long{Whole: printable.Some(t.conflicts, 5, ", "), Short: printable.Count(len(t.conflicts), "file")}
	return condition.Of(condition.MergeConflict, "base", base, "files", files)
}

// writeUnapplied tells reviewers what they approve besides the pull request's own diff.
func (f finding) writeUnapplied(b *strings.Builder) {
	for _, c := range f.touched.changes {
		if _, planned := f.rows[c.name]; !planned || len(c.unapplied) == 0 {
			continue
		}
		var commits []string
		for _, commit := range c.unapplied {
			commits = append(commits, fmt.Sprintf("%.10s %s", commit.Hash, span(printable.Shorten(commit.Subject, 60)+" ("+printable.Shorten(commit.Author, 30)+")")))
		}
		fmt.Fprintf(b, "\n**The plan of %s includes %s on %s:** %s. ", span(c.name), printable.Count(len(commits), "unapplied commit"), span(f.pr.Base),
			printable.Some(commits, maxUnappliedListed, ", "))
		if c.behind {
			fmt.Fprintf(b, "Approvals cover only this pull request's own diff until you merge %s into it.\n", span(f.pr.Base))
		} else {
			b.WriteString("If you approve now, you approve the whole plan.\n")
		}
	}
}
