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

// A Proposer opens and updates the upgrade pull requests of one repository. It keeps no state between runs.
type Proposer struct {
	Host host.Host
	// Mirror must not be the mirror that commits are applied from, because users' branches are fetched into it.
	Mirror *gitrepo.Repo
	// Branch is the branch that the service applies, and the base of the pull requests.
	Branch    string
	Reader    *manifests.Reader
	Channels  channel.Fetch
	Approvals *approval.Store
	// Head returns the commit that is applied, and its rules. The commit is empty before the first poll.
	Head func() (commit string, r rules.Rules)
	// Order decides whether the manifest at path may change yet. quorate.yaml groups clusters into ordered environments, and the
	// earlier ones must have applied the head and been healthy with it for the configured time.
	Order func(path string) rules.Verdict
	// IsSettled reports whether a cluster has applied the head and has been healthy with it.
	IsSettled func(cluster string) bool
	// IsLeader reports whether this service is still the leader. It is called before each write to the Git host.
	IsLeader func(context.Context) bool
	Log      *slog.Logger
}

// runTimeout bounds one run over all environments.
const runTimeout = 15 * time.Minute

var (
	errDeposed = errors.New("this service is no longer the leader")
	errBehind  = errors.New("the branch has a commit that the service has not read yet")
)

// Run proposes upgrades at the times that upgrades.schedule in quorate.yaml names, until ctx ends. A failed run is repeated at
// the next scheduled time. A run that found an unread commit on the branch is repeated as soon as the head has moved.
func (p *Proposer) Run(ctx context.Context) {
	tick := time.Tick(time.Second) // the schedule can change with any commit
	var schedule, staleHead string
	for lastChecked := time.Now(); ; {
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
		due := book.Upgrades.IsDue(lastChecked, now)
		if due || book.Upgrades.Text != schedule { // a new schedule does not catch up on earlier times
			lastChecked = now
			schedule = book.Upgrades.Text
		}
		retry := staleHead != "" && staleHead != commit && schedule != ""
		shouldRun := due || retry
		if !shouldRun || !p.IsLeader(ctx) {
			continue
		}
		staleHead = ""
		if err := p.ProposeAll(ctx, commit, book); errors.Is(err, errBehind) {
			staleHead = commit
		} else if err != nil && ctx.Err() == nil {
			p.Log.Error("cannot propose upgrades", "error", err)
		}
	}
}

// A proposalRun is the state of one call of [Proposer.ProposeAll].
type proposalRun struct {
	*Proposer
	author host.Author
	editor Editor
	// commit is the tip of the branch that is applied.
	commit string
}

// ProposeAll opens or updates a pull request for each environment that needs an upgrade, provided that the environments before it
// need none and are healthy.
func (p *Proposer) ProposeAll(ctx context.Context, commit string, book rules.Rules) (err error) {
	defer condition.Recover(&err)
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	r := proposalRun{Proposer: p, commit: commit, editor: Editor{Reader: p.Reader, Store: book.StateStore}}
	if r.author, _ = p.Host.(host.Author); r.author == nil {
		return errors.New("quorate.yaml has upgrades, and plain Git has no pull requests; give --host and a token, or run quorate upgrade yourself")
	}
	// If the service has not read the latest merge yet, it would propose the merged upgrade again.
	if tip, err := p.Mirror.Fetch(ctx, "refs/heads/"+p.Branch); err != nil || tip != commit {
		return cmp.Or(err, errBehind)
	}
	if r.editor.Listing, err = p.Mirror.Units(commit, p.Reader.Path); err != nil {
		return err
	}
	all, _ := manifests.ValidClusters(p.Reader.Read(r.editor.Listing, book.StateStore))
	if slices.ContainsFunc(r.editor.Listing.Units, func(u gitrepo.Unit) bool { return u.Template != nil }) {
		// Clusters outside the service's folder may share a file with those inside.
		if r.editor.Listing, err = p.Mirror.Units(commit, ""); err != nil {
			return err
		}
	}
	return r.proposeInOrder(ctx, all, book)
}

// proposeInOrder handles the environments in order, and then the clusters that are in no environment. An environment waits while
// one that it comes after is not fully upgraded.
func (r proposalRun) proposeInOrder(ctx context.Context, all []desired.Cluster, book rules.Rules) (err error) {
	notUpgraded := map[string]bool{}
	for _, env := range append(slices.Clone(book.Environments), rules.Environment{}) {
		clusters := slices.DeleteFunc(slices.Clone(all), func(c desired.Cluster) bool { return book.EnvironmentFor(c.File).Name != env.Name })
		waitsFor := slices.IndexFunc(env.After, func(name string) bool { return notUpgraded[name] })
		recommended := Recommend(ctx, r.Channels, clusters, "")
		notUpgraded[env.Name] = waitsFor >= 0 || len(recommended.Changes)+len(recommended.Failed) > 0
		switch {
		case len(recommended.Failed) > 0: // updating an open pull request would drop the changes of the failed clusters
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
			err = errors.Join(err, r.proposeEnvironment(ctx, env.Name, clusters, recommended.Changes))
		}
	}
	return err
}

var notInBranchName = regexp.MustCompile(`[^a-z0-9-]`)

// branchName returns the name of an environment's upgrade branch. It gets a hash as a suffix if two environments, or two services
// on one repository, could otherwise share a branch.
func (r proposalRun) branchName(environment string) string {
	plain := notInBranchName.ReplaceAllString(environment, "-")
	name := "quorate/upgrade"
	if environment != "" {
		name += fmt.Sprintf("-%.60s", plain)
	}
	nameWasAltered := plain != environment || len(plain) > 60
	isDefaultSource := r.Branch == "main" && cmp.Or(r.Reader.Path, ".") == "."
	if nameWasAltered || !isDefaultSource {
		name += fmt.Sprintf("-%.3x", sha256.Sum256(fmt.Appendf(nil, "%q", []string{environment, r.Branch, r.Reader.Path})))
	}
	return name
}

// proposeEnvironment opens or updates the pull request with the changes of one environment. It does nothing if the same upgrade
// was proposed before, or if the pull request is up to date. It never overwrites a user's commits.
func (r proposalRun) proposeEnvironment(ctx context.Context, environment string, clusters []desired.Cluster, changes []Change) error {
	name := r.branchName(environment)
	log := r.Log.With("environment", environment, "branch", name)
	edits := r.editor.Edit(changes)
	for _, failed := range edits.Failed {
		log.Warn("cannot upgrade", "cluster", failed.Cluster, "reason", failed.String())
	}
	if len(edits.Changes) == 0 {
		return nil
	}
	pr, err := r.author.FindPullRequest(ctx, r.Branch, name)
	if err != nil {
		return err
	}
	if !pr.Open && alreadyProposed(pr, edits.Changes) {
		log.Info("upgrade was already proposed", "pull", pr.Number, "merged", pr.Merged)
		return nil
	}
	// Gitea reports the tip of the branch as the head of a merged pull request, so reusing the branch would make its approvals stale.
	if pr.Merged && slices.ContainsFunc(clusters, func(c desired.Cluster) bool { return !c.Policy.Stopped && !c.Policy.Deletion && !r.IsSettled(c.Name) }) {
		log.Info("upgrade waits", "reason", "the clusters of this environment have not applied their last change yet, or are not healthy")
		return nil
	}
	if pr.Open && r.Approvals.UpgradePullRequest(pr.Number).Number == 0 { // the service stopped before it could record the pull request
		if err := r.Approvals.SaveUpgradePullRequest(approval.UpgradePullRequest{Number: pr.Number}); err != nil {
			return err
		}
	}
	branch, err := r.Mirror.FetchBranch(ctx, name, r.commit)
	if err != nil {
		return err
	}
	text := describePullRequest(environment, name, edits)
	switch {
	case pr.Open && branch.Merged: // the host is in the middle of the merge
		return nil
	case !branch.Replaceable && !r.wasMerged(ctx, pr, branch):
		log.Warn("upgrade branch has commits of a user, and is left alone; merge or delete it", "pull", pr.Number)
		return r.reportUserCommits(ctx, pr, name, edits.Changes)
	case pr.Open && r.branchHasEdits(pr, branch, edits) && pr.Equal(text):
		return nil
	}
	number, err := r.pushAndOpen(ctx, pr, name, branch, edits, text)
	if err == nil {
		log.Info("upgrade proposed", "pull", number, "title", text.Title)
	}
	return err
}

// wasMerged reports whether all commits of the branch were merged by the pull request, even if a squash or a rebase rewrote them.
func (r proposalRun) wasMerged(ctx context.Context, pr host.OwnPullRequest, branch gitrepo.Branch) bool {
	if !pr.Merged {
		return false
	}
	merged, err := r.Mirror.Fetch(ctx, pr.HeadRef)
	return err == nil && merged == branch.Tip
}

// branchHasEdits reports whether the branch already has exactly these edits. Unrelated commits on the base branch do not count:
// the branch is not rebased for them, because a push makes approvals stale.
func (r proposalRun) branchHasEdits(pr host.OwnPullRequest, branch gitrepo.Branch, edits Edits) bool {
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

// pushAndOpen pushes the edits to the branch if needed, and opens or updates the pull request. It returns the number of the pull
// request.
func (r proposalRun) pushAndOpen(ctx context.Context, pr host.OwnPullRequest, name string, branch gitrepo.Branch, edits Edits, text host.Description) (_ int, err error) {
	record := approval.UpgradePullRequest{Number: pr.Number, Head: branch.Tip, Manifests: edits.Digests}
	if !r.IsLeader(ctx) {
		return 0, errDeposed
	}
	if !pr.Open || !r.branchHasEdits(pr, branch, edits) {
		commit := gitrepo.NewCommit{Parent: r.commit, Message: commitMessage(text.Title, edits.Changes), Files: edits.Files}
		if record.Head, err = r.Mirror.PushBranch(ctx, name, branch.Tip, commit); err != nil {
			return 0, err
		}
	}
	switch {
	case !r.IsLeader(ctx):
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

// reportUserCommits explains in a comment that the pull request is no longer updated, because a user has pushed to its branch.
func (r proposalRun) reportUserCommits(ctx context.Context, pr host.OwnPullRequest, branch string, changes []Change) error {
	if pr.Number == 0 || !r.IsLeader(ctx) {
		return nil
	}
	body := fmt.Sprintf("A user has pushed to `%s`, so Quorate no longer updates that branch. Merge or delete it to get further upgrades.", branch)
	if pr.Open {
		body += " Where the rules require an approval, a changed manifest now needs two approvers, because one could be that user."
	}
	if !alreadyProposed(pr, changes) {
		body += "\n\nThe channel has newer recommendations: `quorate upgrade` adds them."
	}
	return r.Host.UpsertComment(ctx, pr.Number, host.StickyComment{Name: "upgrade", Body: body})
}

// closeObsolete closes the pull request of an environment that no longer needs an upgrade. It replaces the body with one that
// proposes nothing, so that the upgrade does not count as declined.
func (r proposalRun) closeObsolete(ctx context.Context, environment string) error {
	name := r.branchName(environment)
	pr, err := r.author.FindPullRequest(ctx, r.Branch, name)
	if err != nil || !pr.Open {
		return err
	}
	branch, err := r.Mirror.FetchBranch(ctx, name, r.commit)
	if err != nil {
		return err
	}
	if !branch.Replaceable || branch.Merged || !r.IsLeader(ctx) {
		return nil
	}
	r.Log.Info("upgrade is obsolete", "environment", environment, "pull", pr.Number)
	body := fmt.Sprintf("The clusters have what kops's channel recommends, so `%s` is no longer needed.", name)
	return r.author.EditPullRequest(ctx, pr.Number, host.Description{Title: pr.Title, Body: body}, true)
}
