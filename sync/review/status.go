package review

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/hosts/commitstatus"
	"github.com/quorate/quorate/sync/hosts/host"
)

// rollUp is the context that stands for a whole pull request, and of each cluster with its name behind it.
const rollUp = "quorate/plan"

// finding is all that is known of one pull request.
type finding struct {
	*pull
	pr host.PullRequest
	// blocked says why it is not planned until a user with write access asks for it.
	blocked condition.Condition
	// rules are those of the branch.
	rules rules.Rules
	// at is the time for which the rules are described.
	at time.Time
	// all is where the pages of the plans are; empty if nowhere.
	all string
}

// statuses are what is posted on the head: one for each cluster, and the roll-up.
func (f finding) statuses() []commitstatus.Status {
	var all []commitstatus.Status
	add := func(context string, state commitstatus.State, why condition.Condition, link string) {
		all = append(all, commitstatus.Status{Commit: f.pr.Head, Context: context, State: state, Description: commitstatus.Describe(why), URL: link})
	}
	for _, name := range f.touched.broken {
		add(rollUp+"/"+name, commitstatus.Failure, condition.Of(condition.ClusterNotPlanned), "")
	}
	if len(f.touched.conflicts) > 0 { // an earlier plan of the same head may have succeeded
		for _, name := range f.clusters() {
			add(rollUp+"/"+name, commitstatus.Failure, f.refused, "")
		}
	}
	for _, r := range f.sorted() {
		add(rollUp+"/"+r.name, r.state, r.why, r.link)
	}
	state, why := f.verdict()
	add(rollUp, state, why, f.all)
	return all
}

func (f finding) sorted() []row {
	return slices.SortedFunc(maps.Values(f.rows), func(a, b row) int { return strings.Compare(a.name, b.name) })
}

// verdict is the roll-up. It is green only if every cluster that is touched has a plan that may be carried
// out, or none is touched.
func (f finding) verdict() (commitstatus.State, condition.Condition) {
	switch problems := f.touched.errors(); {
	case f.refused.Code != "":
		return commitstatus.Failure, f.refused
	case len(problems) > 0:
		return commitstatus.Failure, condition.Of(condition.ManifestInvalid, "why", desired.Brief(problems))
	case f.blocked.Code != "":
		return commitstatus.Pending, f.blocked
	}
	state := commitstatus.Success
	why := noCondition(f.success())
	for _, r := range f.sorted() {
		if severity(r.state) > severity(state) {
			state, why = r.state, r.why.Prefix(r.name+": ")
		}
	}
	return state, why
}

// noCondition is the text of a status that waits for nothing.
func noCondition(text string) condition.Condition { return condition.Condition{Before: text} }

func severity(s commitstatus.State) int {
	return slices.Index([]commitstatus.State{commitstatus.Success, commitstatus.Pending, commitstatus.Failure, commitstatus.Error}, s)
}

func (f finding) success() string {
	switch len(f.rows) {
	case 0:
		if f.touched.rules {
			return "no cluster is touched; " + rules.File + " is valid" + f.touched.ruling()
		}
		return "no cluster is touched"
	case 1:
		r := f.sorted()[0]
		return r.name + ": " + r.why.String()
	}
	highest := func(r row) diff.Risk { return slices.Max(append([]diff.Risk{r.risk}, r.risks...)) } // a security change is named first
	riskiest := slices.MaxFunc(f.sorted(), func(a, b row) int { return cmp.Compare(highest(a), highest(b)) })
	return fmt.Sprintf("%d clusters are planned; the riskiest is %s: %s", len(f.rows), riskiest.name, riskiest.why)
}

// ruling says in a few words for whom the rules are others then.
func (t touched) ruling() string {
	clusters := 0
	for _, c := range t.ruled {
		clusters += len(c.Clusters)
	}
	switch {
	case len(t.ruled) == 0:
		return ", and means the same as before"
	case clusters == 0:
		return ", and changes rules of all clusters together"
	case clusters == 1:
		return ", and changes the rules of one cluster"
	}
	return fmt.Sprintf(", and changes the rules of %d clusters", clusters)
}

// postLimit bounds the posting of one status.
const postLimit = 10 * time.Second

// post says it even while the service stops. What could not be said is the poster's to try again.
func (s *Service) post(ctx context.Context, statuses ...commitstatus.Status) {
	for _, status := range statuses {
		if status.Context == rollUp && s.cfg.Shard != "" {
			status.Context += "@" + s.cfg.Shard
		}
		status.MergeCheck = true
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), postLimit)
		if err := s.cfg.Poster.Post(limited, status); err != nil {
			s.cfg.Log.Warn("status not posted yet", "context", status.Context, "commit", status.Commit, "error", err)
		}
		cancel()
	}
}
