package promotion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
)

// History reads files and commits from the repository. gitrepo.Repo implements it.
type History interface {
	File(commit, path string) ([]byte, error)
	MainlineCommits(older, newer string, touches func(path string) bool) ([]gitrepo.MainlineCommit, error)
	IsDescendant(commit, older string) (bool, error)
}

// Reviews reads pull requests, reviews and permissions from the Git host. host.Host implements it.
type Reviews interface {
	// Merged returns the pull request that merged a commit into a branch, or host.ErrNotFound if there is none.
	Merged(ctx context.Context, branch, commit string) (host.PullRequest, error)
	Reviews(ctx context.Context, number int) ([]host.Review, error)
	Role(ctx context.Context, user string) (host.Role, error)
	host.Teams
}

// An Approval is a reviewer's approval, given on a pull request, of one exact version of a cluster's manifests.
type Approval struct {
	By, Author  string
	PullRequest int
	// CoversUnapplied is true if the reviewer was shown the plan and approved a commit that has exactly these manifests.
	CoversUnapplied bool
}

// An originResolver finds out who wrote, merged and approved the changes on the branch.
type originResolver struct {
	cfg Config

	merges cache[merge]
	roles  cache[host.Role]
	teams  cache[bool] // by team and user
}

// maxIndexDelay is how long the Git host may take to associate a new commit with its pull request.
const maxIndexDelay = 2 * time.Minute

// A change is the commits after base, up to head, that touch certain files.
type change struct {
	base, head string
	// allowed is the last commit that the rules allowed the cluster to start applying. It is empty if there is none.
	allowed string
	touches func(path string) bool
	// cluster is the zero value for a change to the rules.
	cluster Cluster
	// formerPath is the cluster's Path at base; empty if it is unknown.
	formerPath string
	// codeowners, if set, is used instead of the repository's CODEOWNERS file.
	codeowners *string
}

// HasFile reports whether path is one of the cluster's manifests, or a file that they are generated from.
func (c Cluster) HasFile(path string) bool {
	return c.contains(path) || gitrepo.DependsOn(c.Inputs, path)
}

// filesSince returns a function that matches the cluster's files, both in its current folder and in the folder that it was last
// applied from. Otherwise the approval of a move would also cover unreviewed pushes to the old folder.
func (c Cluster) filesSince(applied progress) func(path string) bool {
	before := Cluster{Unit: cmp.Or(applied.Unit, c.Unit)}
	return func(path string) bool { return c.HasFile(path) || before.HasFile(path) }
}

// contains reports whether path is inside the folder, or is the file, of the cluster's manifests.
func (c Cluster) contains(path string) bool {
	if c.Unit == "" || c.Unit == "." { // the cluster's folder is the repository root
		return true
	}
	return path == c.Path || path == c.Unit || strings.HasPrefix(path, c.Unit+"/")
}

// An origin records who wrote a change and who approved it. A change can consist of several merges.
type origin struct {
	// author and pullRequest are those of the last merge.
	author, pullRequest string
	// mergedBy is the user who merged the head commit. It is empty unless the Git host reports it.
	mergedBy string
	// approvals are the reviewers who approved every merge, or the combined result, and who wrote none of them.
	approvals []rules.Person
	// owners are the code owners who own the changed files of every merge.
	owners []string
	// uncountedReason explains why some approvals may not have been counted.
	uncountedReason condition.Condition
	// err is set if Git or the Git host could not be read. The caller should retry.
	err error
}

// formatApprovers returns the approvers' names, sorted and separated by commas.
func (o origin) formatApprovers() string {
	var names []string
	for _, p := range o.approvals {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// A merge is what the Git host reports about one commit of the branch.
type merge struct {
	// found is true if a pull request merged the commit.
	found       bool
	pullRequest host.PullRequest
	approvers   []string
	// objectors are the reviewers whose latest review is not an approval.
	objectors []string
	// staleApprovals counts the approvals that were given for an earlier head of the pull request.
	staleApprovals int
}

// resolve finds the author and the approvers of a change. An approver has approved either each of its commits, or the plan that
// covers all of them.
func (o *originResolver) resolve(ctx context.Context, c change) origin {
	head, err := o.lookupMerge(ctx, c.head)
	if err != nil {
		return origin{err: err}
	}
	mainline, err := o.cfg.History.MainlineCommits(c.base, c.head, c.touches)
	if err != nil {
		return origin{err: fmt.Errorf("list the commits of the change: %w", err)}
	}
	out := origin{mergedBy: head.pullRequest.MergedBy}
	if o.cfg.Reviews == nil {
		out.uncountedReason = condition.Of(condition.ApprovalsNeedHost)
	}
	all := make([]branchCommit, len(mainline))
	for i, l := range mainline {
		all[i].MainlineCommit = l
		if all[i].merge, err = o.lookupMerge(ctx, l.Hash); err != nil {
			return origin{err: err}
		}
	}
	commits := all
	if c.cluster.Name != "" {
		commits = dropReverted(all, c.touches)
	}
	for i, b := range commits {
		if err := o.addCommit(ctx, &out, b, c, i == 0); err != nil {
			return origin{err: err}
		}
	}
	out.approvals = slices.DeleteFunc(out.approvals, func(p rules.Person) bool {
		return slices.ContainsFunc(commits, func(b branchCommit) bool { return strings.EqualFold(b.pullRequest.Author, p.Name) })
	})
	if err := o.addPlanApprovers(ctx, &out, c, all); err != nil {
		return origin{err: err}
	}
	return out
}

// addCommit folds one commit of a change into out. Commits must be added newest first. The newest sets the author, approvers and
// owners. Each older one narrows the approvers and owners to those that it shares.
func (o *originResolver) addCommit(ctx context.Context, out *origin, b branchCommit, c change, isNewest bool) error {
	mainlineCommit := b.MainlineCommit
	m := b.merge
	owners, err := o.findOwners(mainlineCommit, c)
	if err != nil {
		return err
	}
	stored, err := o.listApprovers(ctx, c, m, func(a Approval) bool { return isNewest || a.PullRequest == m.pullRequest.Number })
	if err != nil {
		return err
	}
	var reviewers []rules.Person
	for _, name := range slices.Concat(m.approvers, stored) {
		reviewers = append(reviewers, rules.Person{Name: name})
	}
	if isNewest {
		out.author = mainlineCommit.Author
		out.approvals = reviewers
		out.owners = owners
	} else {
		out.approvals = intersectByName(out.approvals, reviewers, func(m rules.Person) string { return m.Name })
		out.owners = intersectByName(out.owners, owners, func(name string) string { return name })
	}
	switch {
	case o.cfg.Reviews == nil:
	case b.isUnindexed():
		out.err = fmt.Errorf("the Git host does not know yet how commit %.10s came", mainlineCommit.Hash)
	case !m.found:
		out.uncountedReason = condition.Of(condition.DirectPush, "commit", fmt.Sprintf("%.10s", mainlineCommit.Hash))
	default:
		if isNewest {
			out.author = m.pullRequest.Author
			out.pullRequest = m.pullRequest.URL
		}
		if m.staleApprovals > 0 {
			out.uncountedReason = condition.Of(condition.ApprovalsStale, "number", m.pullRequest.Number, "count", m.staleApprovals)
		}
	}
	return nil
}

// addTeams records which of the named teams each approver belongs to. A team that the Git host refuses to show counts as empty.
func (o *originResolver) addTeams(ctx context.Context, out *origin, names []string) {
	if o.cfg.Reviews == nil {
		return
	}
	for i, person := range out.approvals {
		for _, name := range names {
			if strings.EqualFold(name, person.Name) {
				continue
			}
			isMember, err := o.teams.get(name+" "+person.Name, func() (bool, error) { return o.cfg.Reviews.InTeam(ctx, name, person.Name) })
			switch {
			case errors.Is(err, host.ErrRefused):
				out.uncountedReason = condition.Of(condition.TeamHidden, "team", name)
			case err != nil:
				out.err = err
			case isMember:
				out.approvals[i].Teams = append(out.approvals[i].Teams, name)
			}
		}
	}
}

// intersectByName returns the elements of one whose name also occurs in other, ignoring case. It modifies one.
func intersectByName[T any](one, other []T, name func(T) string) []T {
	return slices.DeleteFunc(one, func(a T) bool {
		return !slices.ContainsFunc(other, func(b T) bool { return strings.EqualFold(name(a), name(b)) })
	})
}

// lookupMerge returns the pull request and the reviews of a commit, from the cache if possible.
func (o *originResolver) lookupMerge(ctx context.Context, commit string) (merge, error) {
	if o.cfg.Reviews == nil {
		return merge{}, nil
	}
	return o.merges.get(commit, func() (merge, error) { return o.fetchMerge(ctx, commit) })
}

// fetchMerge reads the pull request of a commit from the Git host and classifies its reviews.
func (o *originResolver) fetchMerge(ctx context.Context, commit string) (merge, error) {
	pr, err := o.cfg.Reviews.Merged(ctx, o.cfg.Branch, commit)
	if errors.Is(err, host.ErrNotFound) {
		return merge{}, nil
	}
	if err != nil {
		return merge{}, err
	}
	m := merge{found: true, pullRequest: pr}
	reviews, err := o.cfg.Reviews.Reviews(ctx, pr.Number)
	if err != nil {
		return m, err
	}
	for _, r := range reviews {
		switch {
		case !r.Approved:
			m.objectors = append(m.objectors, r.Author)
		case r.Commit != "" && r.Commit != pr.Head:
			m.staleApprovals++ // an approval covers only the reviewed commit, unless the host reports no commit
		default:
			canWrite, err := o.hasWriteAccess(ctx, r.Author)
			if err != nil {
				return m, err
			}
			if canWrite {
				m.approvers = append(m.approvers, r.Author)
			}
		}
	}
	return m, nil
}

// hasWriteAccess reports whether a user may write to the repository. Only such users' approvals count, because any user can
// approve a pull request in a public repository.
func (o *originResolver) hasWriteAccess(ctx context.Context, user string) (bool, error) {
	role, err := o.roles.get(user, func() (host.Role, error) { return o.cfg.Reviews.Role(ctx, user) })
	return role >= host.Write, err
}

// findOwners returns the code owners who own all manifests that the commit changes. It reads CODEOWNERS from the commit's parent,
// so that authors cannot choose the owners of their own change.
func (o *originResolver) findOwners(l gitrepo.MainlineCommit, c change) ([]string, error) {
	var touched []string
	for _, file := range l.Paths {
		isInput := gitrepo.DependsOn(c.cluster.Inputs, file)
		switch {
		case !c.touches(file):
		case isInput && (!c.cluster.contains(file) || !gitrepo.IsYAML(file)):
			// A change to a shared input needs the owners of the cluster that uses it, not the owners of the input.
			touched = append(touched, c.cluster.Path, cmp.Or(c.formerPath, c.cluster.Path))
		case gitrepo.IsYAML(file):
			touched = append(touched, file)
		}
	}
	if len(touched) == 0 {
		touched = []string{c.cluster.Path}
	}
	if c.codeowners != nil {
		return rules.Owners([]byte(*c.codeowners), path.Dir(c.cluster.Path), touched)
	}
	if l.Parent == "" {
		return nil, nil
	}
	data, err := readOwners(o.cfg.History, l.Parent)
	if err != nil {
		return nil, err
	}
	return rules.Owners(data, path.Dir(c.cluster.Path), touched)
}

// readOwners returns the CODEOWNERS file that is in effect at a commit, or nil if there is none.
func readOwners(history History, commit string) ([]byte, error) {
	for _, name := range host.OwnersFiles() {
		if data, err := history.File(commit, name); !errors.Is(err, fs.ErrNotExist) {
			return data, err
		}
	}
	return nil, nil
}
