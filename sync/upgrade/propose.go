package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"time"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/sync/approval"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/hosts/host"
)

// A Proposer opens and updates the upgrade pull requests of one repository. It keeps nothing between two runs.
type Proposer struct {
	Host host.Host
	// Mirror must not be the one that commits are applied from: users' branches are fetched into it.
	Mirror *gitrepo.Repo
	// Branch is the one that is applied.
	Branch    string
	Reader    *manifests.Reader
	Channels  channel.Fetch
	Approvals *approval.Store
	// Head returns the commit that is applied, and its rules. The commit is empty before the first poll.
	Head func() (commit string, r rules.Rules)
	// Order says whether the environments before that of a manifest have applied the head, and have soaked.
	Order func(path string) rules.Verdict
	// IsSettled reports that a cluster has applied the head, and has been healthy with it.
	IsSettled func(cluster string) bool
	// Leads is called before each write to the Git host.
	Leads func(context.Context) bool
	Log   *slog.Logger
}

// runTimeout bounds one run over all environments.
const runTimeout = 15 * time.Minute

var (
	errDeposed = errors.New("this service is no longer the leader")
	errBehind  = errors.New("the branch has a commit that the service has not read yet")
)

// Run follows upgrades.schedule until ctx ends. What fails is tried again at the next scheduled time.
func (p *Proposer) Run(ctx context.Context) {
	tick := time.Tick(time.Second) // the schedule can change with any commit
	var schedule, behind string
	for checked := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		commit, book := p.Head()
		if commit == "" {
			continue
		}
		now := time.Now()
		due := book.Upgrades.IsDue(checked, now)
		if due || book.Upgrades.Text != schedule { // a new schedule does not make up for its past
			checked = now
			schedule = book.Upgrades.Text
		}
		if retry := behind != "" && behind != commit && schedule != ""; !due && !retry || !p.Leads(ctx) {
			continue
		}
		behind = ""
		if err := p.ProposeAll(ctx, commit, book); errors.Is(err, errBehind) {
			behind = commit
		} else if err != nil && ctx.Err() == nil {
			p.Log.Error("cannot propose upgrades", "error", err)
		}
	}
}

// A run is one call of [Proposer.ProposeAll].
type run struct {
	*Proposer
	author host.Author
	editor Editor
	// commit is the tip of the branch that is applied.
	commit string
}

// ProposeAll gives a pull request to each environment whose earlier ones need no upgrade and are healthy.
func (p *Proposer) ProposeAll(ctx context.Context, commit string, book rules.Rules) (err error) {
	defer condition.Recover(&err)
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	r := run{Proposer: p, commit: commit, editor: Editor{Reader: p.Reader, Store: book.StateStore}}
	if r.author, _ = p.Host.(host.Author); r.author == nil {
		return errors.New("quorate.yaml has upgrades, and plain Git has no pull requests; give --host and a token, or run quorate upgrade yourself")
	}
	// After a merge that the service has not read, it would propose the merged upgrade again.
	if tip, err := p.Mirror.Fetch(ctx, "refs/heads/"+p.Branch); err != nil || tip != commit {
		return cmp.Or(err, errBehind)
	}
	if r.editor.Listing, err = p.Mirror.Units(commit, p.Reader.Path); err != nil {
		return err
	}
	all, _ := manifests.Valid(p.Reader.Read(r.editor.Listing, book.StateStore))
	if slices.ContainsFunc(r.editor.Listing.Units, func(u gitrepo.Unit) bool { return u.Template != nil }) {
		// Clusters outside the service's folder may share a file with those inside.
		if r.editor.Listing, err = p.Mirror.Units(commit, ""); err != nil {
			return err
		}
	}
	return r.proposeInOrder(ctx, all, book)
}

func (r run) proposeInOrder(ctx context.Context, all []desired.Cluster, book rules.Rules) (err error) {
	behind := map[string]bool{}
	for _, env := range append(slices.Clone(book.Environments), rules.Environment{}) {
		clusters := slices.DeleteFunc(slices.Clone(all), func(c desired.Cluster) bool { return book.Of(c.File).Name != env.Name })
		waitsFor := slices.IndexFunc(env.After, func(name string) bool { return behind[name] })
		recommended := Recommend(ctx, r.Channels, clusters, "")
		behind[env.Name] = waitsFor >= 0 || len(recommended.Changes)+len(recommended.Failed) > 0
		switch {
		case len(recommended.Failed) > 0: // without these clusters, an open pull request would lose their changes
			err = errors.Join(err, errors.New(recommended.Failed[0].String()))
		case len(recommended.Changes) == 0:
			if len(clusters) > 0 {
				err = errors.Join(err, r.closeObsolete(ctx, env.Name))
			}
		case waitsFor >= 0:
			r.Log.Info("upgrade waits", "environment", env.Name, "reason", env.After[waitsFor]+" has not been upgraded yet")
		case r.Order(clusters[0].File).Answer != rules.Proceed:
			r.Log.Info("upgrade waits", "environment", env.Name, "reason", r.Order(clusters[0].File).Reason.String())
		default:
			err = errors.Join(err, r.propose(ctx, env.Name, clusters, recommended.Changes))
		}
	}
	return err
}

var notInBranchName = regexp.MustCompile(`[^a-z0-9-]`)

// branchOf has a suffix where two environments, or two services on one repository, could otherwise share a branch.
func (r run) branchOf(environment string) string {
	plain := notInBranchName.ReplaceAllString(environment, "-")
	name := "quorate/upgrade"
	if environment != "" {
		name += fmt.Sprintf("-%.60s", plain)
	}
	if plain != environment || len(plain) > 60 || r.Branch != "main" || cmp.Or(r.Reader.Path, ".") != "." {
		name += fmt.Sprintf("-%.3x", sha256.Sum256(fmt.Appendf(nil, "%q", []string{environment, r.Branch, r.Reader.Path})))
	}
	return name
}

func (r run) propose(ctx context.Context, environment string, clusters []desired.Cluster, changes []Change) error {
	name := r.branchOf(environment)
	log := r.Log.With("environment", environment, "branch", name)
	edits := r.editor.Edit(changes)
	for _, failed := range edits.Failed {
		log.Warn("cannot upgrade", "cluster", failed.Cluster, "reason", failed.String())
	}
	if len(edits.Made) == 0 {
		return nil
	}
	pr, err := r.author.FindPullRequest(ctx, r.Branch, name)
	if err != nil {
		return err
	}
	if !pr.Open && alreadyProposed(pr, edits.Made) {
		log.Info("upgrade was already proposed", "pull", pr.Number, "merged", pr.Merged)
		return nil
	}
	// Gitea reports the tip of the branch as the head of a merged pull request, so reusing the branch would make its approvals stale.
	if pr.Merged && slices.ContainsFunc(clusters, func(c desired.Cluster) bool { return !c.Policy.Stopped && !c.Policy.Deletion && !r.IsSettled(c.Name) }) {
		log.Info("upgrade waits", "reason", "the clusters of this environment have not applied their last change yet, or are not healthy")
		return nil
	}
	if pr.Open && r.Approvals.UpgradePullRequest(pr.Number).Number == 0 { // the service stopped before it could record it
		if err := r.Approvals.SaveUpgradePullRequest(approval.UpgradePullRequest{Number: pr.Number}); err != nil {
			return err
		}
	}
	branch, err := r.Mirror.FetchBranch(ctx, name, r.commit)
	if err != nil {
		return err
	}
	text := describe(environment, name, edits)
	switch {
	case pr.Open && branch.Merged: // the host is in the middle of the merge
		return nil
	case !branch.Replaceable && !r.wasMerged(ctx, pr, branch):
		log.Warn("upgrade branch has commits of a user, and is left alone; merge or delete it", "pull", pr.Number)
		return r.reportUserCommits(ctx, pr, name, edits.Made)
	case pr.Open && r.isCurrent(pr, branch, edits) && pr.Equal(text):
		return nil
	}
	number, err := r.publish(ctx, pr, name, branch, edits, text)
	if err == nil {
		log.Info("upgrade proposed", "pull", number, "title", text.Title)
	}
	return err
}

// wasMerged reports that all commits of the branch came in by a pull request, although a squash or a rebase has rewritten them.
func (r run) wasMerged(ctx context.Context, pr host.OwnPullRequest, branch gitrepo.Branch) bool {
	if !pr.Merged {
		return false
	}
	merged, err := r.Mirror.Fetch(ctx, pr.HeadRef)
	return err == nil && merged == branch.Tip
}

// isCurrent reports that the branch has the edits. It is not rebased for other commits: a push makes approvals stale.
func (r run) isCurrent(pr host.OwnPullRequest, branch gitrepo.Branch, edits Edits) bool {
	pushed := r.Approvals.UpgradePullRequest(pr.Number)
	if branch.Tip == "" || pushed.Head != branch.Tip || !slices.Equal(pushed.Manifests, edits.Digests) {
		return false
	}
	for path, want := range edits.Files {
		if data, err := r.Mirror.File(branch.Tip, path); err != nil || !bytes.Equal(data, want) {
			return false
		}
	}
	return true
}

// publish brings the branch and the pull request up to date, and returns the number of the pull request.
func (r run) publish(ctx context.Context, pr host.OwnPullRequest, name string, branch gitrepo.Branch, edits Edits, text host.Description) (_ int, err error) {
	record := approval.UpgradePullRequest{Number: pr.Number, Head: branch.Tip, Manifests: edits.Digests}
	if !r.Leads(ctx) {
		return 0, errDeposed
	}
	if !pr.Open || !r.isCurrent(pr, branch, edits) {
		commit := gitrepo.NewCommit{Parent: r.commit, Message: commitMessage(text.Title, edits.Made), Files: edits.Files}
		if record.Head, err = r.Mirror.PushBranch(ctx, name, branch.Tip, commit); err != nil {
			return 0, err
		}
	}
	switch {
	case !r.Leads(ctx):
		err = errDeposed
	case pr.Open:
		err = r.author.EditPullRequest(ctx, pr.Number, text, false)
	default:
		record.Number, err = r.author.CreatePullRequest(ctx, r.Branch, name, text)
	}
	if err != nil {
		return 0, err
	}
	return record.Number, r.Approvals.SaveUpgradePullRequest(record)
}

// reportUserCommits says on the pull request why it is not updated.
func (r run) reportUserCommits(ctx context.Context, pr host.OwnPullRequest, branch string, changes []Change) error {
	if pr.Number == 0 || !r.Leads(ctx) {
		return nil
	}
	body := fmt.Sprintf("A user has pushed to `%s`, so Quorate no longer updates that branch. Merge or delete it to get further upgrades.", branch)
	if pr.Open {
		body += " Where the rules require an approval, a changed manifest now needs two approvers, because one could be that user."
	}
	if !alreadyProposed(pr, changes) {
		body += "\n\nThe channel has newer recommendations: `quorate upgrade` adds them."
	}
	return r.Host.Keep(ctx, pr.Number, host.StickyComment{Name: "upgrade", Body: body})
}

// closeObsolete closes the pull request of an environment that needs no upgrade any more. The new body proposes nothing, so this
// does not count as declined.
func (r run) closeObsolete(ctx context.Context, environment string) error {
	name := r.branchOf(environment)
	pr, err := r.author.FindPullRequest(ctx, r.Branch, name)
	if err != nil || !pr.Open {
		return err
	}
	branch, err := r.Mirror.FetchBranch(ctx, name, r.commit)
	if err != nil || !branch.Replaceable || branch.Merged || !r.Leads(ctx) {
		return err
	}
	r.Log.Info("upgrade is obsolete", "environment", environment, "pull", pr.Number)
	body := fmt.Sprintf("The clusters have what kops's channel recommends, so `%s` is no longer needed.", name)
	return r.author.EditPullRequest(ctx, pr.Number, host.Description{Title: pr.Title, Body: body}, true)
}
