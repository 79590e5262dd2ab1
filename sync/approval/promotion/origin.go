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

// History is the part of a repository that the rules are decided from; gitrepo.Repo is one.
type History interface {
	File(commit, path string) ([]byte, error)
	Landings(older, newer string, touches func(path string) bool) ([]gitrepo.Landing, error)
	Holds(commit, older string) (bool, error)
}

// Reviews is the part of a Git host that knows who agreed to what; a host.Host is one.
type Reviews interface {
	// Merged is the pull request that brought a commit to a branch; host.ErrNotFound if none did.
	Merged(ctx context.Context, branch, commit string) (host.PullRequest, error)
	Reviews(ctx context.Context, number int) ([]host.Review, error)
	Role(ctx context.Context, user string) (host.Role, error)
	host.Teams
}

// Approval is a person's approval, on a pull request, of exactly what the manifests of a cluster say.
type Approval struct {
	By, Author  string
	PullRequest int
	// CoversUnapplied says that the reviewer was shown the plan, and approved a commit that has exactly these manifests.
	CoversUnapplied bool
}

// origins tells how changes came to the branch, and who agreed to them.
type origins struct {
	cfg Config

	merges cache[merge]
	roles  cache[host.Role]
	teams  cache[bool] // by team and user
}

// indexLimit is how long a host may take to know which pull request brought a commit.
const indexLimit = 2 * time.Minute

// A change is the commits after base, up to head, that touch certain files.
type change struct {
	base, head string
	// allowed is the last commit that the rules let the cluster begin to apply; empty if there is none.
	allowed string
	touches func(path string) bool
	// cluster is zero for a change of the rules.
	cluster Cluster
	// formerPath is the cluster's Path at base; empty if it is unknown.
	formerPath string
	// codeowners, if set, is the text to go by instead of the repository's.
	codeowners *string
}

// Has reports whether a file is among the cluster's manifests, or among the files that they are made from.
func (c Cluster) Has(path string) bool {
	return c.contains(path) || gitrepo.DependsOn(c.Inputs, path)
}

// filesSince also matches the folder that the cluster was applied from: the approval of a move must not cover what was pushed there.
func (c Cluster) filesSince(applied progress) func(path string) bool {
	before := Cluster{Unit: cmp.Or(applied.Unit, c.Unit)}
	return func(path string) bool { return c.Has(path) || before.Has(path) }
}

func (c Cluster) contains(path string) bool {
	return c.Unit == "" || c.Unit == "." || path == c.Path || path == c.Unit || strings.HasPrefix(path, c.Unit+"/")
}

// An origin is who wrote a change, and who approved it. A change may have come by several merges.
type origin struct {
	// author and pullRequest are those of the last merge.
	author, pullRequest string
	// mergedBy is who put the head on its branch; empty unless the host says so.
	mergedBy string
	// approvals are of reviewers who approved every merge, or their result, and wrote none. owners own the files of all.
	approvals []rules.Person
	owners    []string
	// uncounted says why there may be approvals that do not count.
	uncounted condition.Condition
	// err says why Git or its host must be asked again.
	err error
}

func (o origin) approvers() string {
	var names []string
	for _, p := range o.approvals {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// A merge is what the host says of one commit of the branch.
type merge struct {
	found       bool
	pullRequest host.PullRequest
	approved    []string
	// against are those whose last word is no approval.
	against []string
	stale   int
}

// of finds who approved a change: those who approved each of its commits, and those who approved the plan of all of them.
func (o *origins) of(ctx context.Context, c change) origin {
	head, err := o.merge(ctx, c.head)
	if err != nil {
		return origin{err: err}
	}
	landings, err := o.cfg.History.Landings(c.base, c.head, c.touches)
	if err != nil {
		return origin{err: fmt.Errorf("list the commits of the change: %w", err)}
	}
	out := origin{mergedBy: head.pullRequest.MergedBy}
	if o.cfg.Reviews == nil {
		out.uncounted = condition.Of(condition.ApprovalsNeedHost)
	}
	all := make([]branchCommit, len(landings))
	for i, l := range landings {
		all[i].Landing = l
		if all[i].merge, err = o.merge(ctx, l.Hash); err != nil {
			return origin{err: err}
		}
	}
	commits := all
	if c.cluster.Name != "" {
		commits = dropReverted(all, c.touches)
	}
	for i, b := range commits {
		if err := o.join(ctx, &out, b, c, i == 0); err != nil {
			return origin{err: err}
		}
	}
	out.approvals = slices.DeleteFunc(out.approvals, func(p rules.Person) bool {
		return slices.ContainsFunc(commits, func(b branchCommit) bool { return strings.EqualFold(b.pullRequest.Author, p.Name) })
	})
	if err := o.supersede(ctx, &out, c, all); err != nil {
		return origin{err: err}
	}
	o.discountEditor(&out, commits, c.cluster.Digest)
	return out
}

// discountEditor keeps a user from approving their own commit in a pull request that the service opened. The host names the service as
// the author, and does not say who pushed: of two approvers, one is another user.
func (o *origins) discountEditor(out *origin, commits []branchCommit, digest string) {
	if o.cfg.IsEditedUpgrade == nil || slices.ContainsFunc(out.approvals, func(p rules.Person) bool { return !strings.EqualFold(p.Name, out.approvals[0].Name) }) {
		return
	}
	for _, m := range commits {
		if m.found && o.cfg.IsEditedUpgrade(m.pullRequest.Number, m.pullRequest.Head, digest) {
			out.approvals = nil
			out.uncounted = condition.Of(condition.UpgradeEdited, "number", m.pullRequest.Number)
		}
	}
}

// join takes in one merge of a change, newest first.
func (o *origins) join(ctx context.Context, out *origin, b branchCommit, c change, first bool) error {
	l := b.Landing
	p := b.merge
	owners, err := o.owners(l, c)
	if err != nil {
		return err
	}
	stored, err := o.listApprovers(ctx, c, p, func(a Approval) bool { return first || a.PullRequest == p.pullRequest.Number })
	if err != nil {
		return err
	}
	var reviewers []rules.Person
	for _, name := range slices.Concat(p.approved, stored) {
		reviewers = append(reviewers, rules.Person{Name: name})
	}
	if first {
		out.author = l.Author
		out.approvals = reviewers
		out.owners = owners
	} else {
		out.approvals = both(out.approvals, reviewers, func(p rules.Person) string { return p.Name })
		out.owners = both(out.owners, owners, func(name string) string { return name })
	}
	switch {
	case o.cfg.Reviews == nil:
	case b.isUnindexed():
		out.err = fmt.Errorf("the Git host does not know yet how commit %.10s came", l.Hash)
	case !p.found:
		out.uncounted = condition.Of(condition.DirectPush, "commit", fmt.Sprintf("%.10s", l.Hash))
	default:
		if first {
			out.author = p.pullRequest.Author
			out.pullRequest = p.pullRequest.URL
		}
		if p.stale > 0 {
			out.uncounted = condition.Of(condition.ApprovalsStale, "number", p.pullRequest.Number, "count", p.stale)
		}
	}
	return nil
}

// addTeams notes for each approver which of the named teams they are in. A team that the host hides counts as empty.
func (o *origins) addTeams(ctx context.Context, out *origin, names []string) {
	if o.cfg.Reviews == nil {
		return
	}
	for i, person := range out.approvals {
		for _, name := range names {
			if strings.EqualFold(name, person.Name) {
				continue
			}
			in, err := o.teams.get(name+" "+person.Name, func() (bool, error) { return o.cfg.Reviews.InTeam(ctx, name, person.Name) })
			switch {
			case errors.Is(err, host.ErrRefused):
				out.uncounted = condition.Of(condition.TeamHidden, "team", name)
			case err != nil:
				out.err = err
			case in:
				out.approvals[i].Teams = append(out.approvals[i].Teams, name)
			}
		}
	}
}

// both are those of the first list whose name is in the second, too.
func both[T any](one, other []T, name func(T) string) []T {
	return slices.DeleteFunc(one, func(a T) bool {
		return !slices.ContainsFunc(other, func(b T) bool { return strings.EqualFold(name(a), name(b)) })
	})
}

// merge asks the host about one commit.
func (o *origins) merge(ctx context.Context, commit string) (merge, error) {
	if o.cfg.Reviews == nil {
		return merge{}, nil
	}
	return o.merges.get(commit, func() (merge, error) { return o.ask(ctx, commit) })
}

func (o *origins) ask(ctx context.Context, commit string) (merge, error) {
	pr, err := o.cfg.Reviews.Merged(ctx, o.cfg.Branch, commit)
	if errors.Is(err, host.ErrNotFound) {
		return merge{}, nil
	}
	if err != nil {
		return merge{}, err
	}
	p := merge{found: true, pullRequest: pr}
	given, err := o.cfg.Reviews.Reviews(ctx, pr.Number)
	if err != nil {
		return p, err
	}
	for _, r := range given {
		switch {
		case !r.Approved:
			p.against = append(p.against, r.Author)
		case r.Commit != "" && r.Commit != pr.Head:
			p.stale++ // unless a host gives approvals to the pull request as a whole, they are for what was seen
		default:
			may, err := o.mayWrite(ctx, r.Author)
			if err != nil {
				return p, err
			}
			if may {
				p.approved = append(p.approved, r.Author)
			}
		}
	}
	return p, nil
}

// mayWrite tells whose word counts: any user may approve a public pull request.
func (o *origins) mayWrite(ctx context.Context, user string) (bool, error) {
	role, err := o.roles.get(user, func() (host.Role, error) { return o.cfg.Reviews.Role(ctx, user) })
	return role >= host.Write, err
}

// owners own all manifests that the landing touches, as the repository said before it: no author appoints the owners of
// their own change.
func (o *origins) owners(l gitrepo.Landing, c change) ([]string, error) {
	var touched []string
	for _, file := range l.Paths {
		isInput := gitrepo.DependsOn(c.cluster.Inputs, file)
		switch {
		case !c.touches(file):
		case isInput && (!c.cluster.contains(file) || !gitrepo.IsYAML(file)):
			// The owners of a shared file do not speak for the clusters that use it.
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

// readOwners reads the file of owners that counts at a commit; empty if it has none.
func readOwners(history History, commit string) ([]byte, error) {
	for _, name := range host.OwnersFiles() {
		if data, err := history.File(commit, name); !errors.Is(err, fs.ErrNotExist) {
			return data, err
		}
	}
	return nil, nil
}
