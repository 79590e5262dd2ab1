package branch

import (
	"context"
	"maps"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/sync/branch/authorization"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/sync/rules/promotion"
)

// A Head is what the service may apply of a commit. It is a value: no one modifies it or its maps.
type Head struct {
	Commit gitrepo.Commit
	// Rules are the last authorized rules, or the commit's if those are invalid. RulesHold is why they are not the commit's.
	Rules     promotion.Rulebook
	RulesHold condition.Condition
	// Units are the folders and files of manifests in the service's folder, by path. Unmanaged are the clusters outside that folder.
	Units     map[string]manifests.Unit
	Unmanaged []promotion.Cluster
	// Holds has the clusters that stay at earlier manifests, by name.
	Holds map[string]authorization.Hold
}

// An Update is the result of [Branch.Accept]. It is zero if there is nothing to report and nothing new to apply.
type Update struct {
	// Head is complete only if IsNew is set, and then replaces Before. After a start, Before has at most the units of the commit
	// that the previous process saw last.
	Head
	Before Head
	IsNew  bool

	// HasRules is set if the rules of the head have been read, and are to be reported.
	HasRules bool
	// RulesErr and ManifestsErr are why the commit cannot be read. The previous head then stays in force.
	RulesErr, ManifestsErr error
	// IsReread is set if the commit is the one that is being applied already.
	IsReread bool
}

// HasNewRules reports whether the update brings other rules into force than before, or ends a hold of the rules.
func (u Update) HasNewRules() bool {
	return u.HasRules && !u.RulesHold.IsSet() && (u.Rules.Text != u.Before.Rules.Text || u.Before.RulesHold.IsSet())
}

// Accept saves a fetched commit as accepted unless it is refused, and returns what may be applied from now on. applied has the commit
// that was last applied to each cluster.
func (b *Branch) Accept(ctx context.Context, fetched Fetched, applied map[string]string) Update {
	if fetched.Commit.Hash == "" {
		return Update{}
	}

	// Choose the commit: the new one if it is trusted, and otherwise the one that was accepted last.
	commit, last := b.head.Commit, b.lastAccepted()
	isReread := false
	switch {
	case fetched.Commit.Hash != commit.Hash && !fetched.Refusal.IsSet():
		commit = fetched.Commit
		if last != "" && last != commit.Hash {
			commit.Previous = last // refused commits in between were never accepted
		}
		b.swapRefusal(refusal{})
		b.save(func(saved *savedHead) { saved.Commit, saved.IsChecked = commit.Hash, true })
	case commit.Hash != "":
		isReread = true
		commit.Previous = "" // what has changed since then is reported already
	case last != "" && b.isTrusted(last):
		commit.Hash = last // a service that starts on a refused head still needs manifests to repair its clusters
	default:
		return Update{}
	}

	// The same commit is read again only if kops could not be run on its templates, or if its approvals are due.
	needsKops := false
	for _, unit := range b.head.Units {
		needsKops = needsKops || unit.Retry
	}
	if isReread && !needsKops && !fetched.areApprovalsDue {
		return Update{}
	}

	// Read the rules first, because they say how the manifests are read.
	update := Update{Head: Head{Commit: commit, Rules: b.committedRules}, Before: b.head, IsReread: isReread}
	if !isReread {
		update.Rules, update.RulesErr = promotion.ReadRulebook(b.cfg.Repository, commit.Hash)
		if update.RulesErr != nil {
			return update
		}
	}

	head, err := b.readAuthorized(ctx, commit, update.Rules, applied)
	if ctx.Err() != nil {
		return Update{} // templates whose expansion was interrupted are not invalid
	}
	if err != nil {
		update.HasRules, update.ManifestsErr = !isReread, err
		return update
	}
	if isReread && !needsKops && head.hasSameHolds(b.head) {
		return Update{}
	}

	// The commit that the previous process saw last shows which manifests were removed while no service ran. The error is ignored,
	// because that commit may no longer exist.
	if update.Before.Units == nil && commit.Previous != "" {
		update.Before.Units, _ = b.cfg.Manifests.At(commit.Previous, head.Rules.Rules.StateStore)
	}

	b.extendHistory(b.head.Commit.Hash, commit.Hash)
	b.head, b.committedRules = head, update.Rules
	update.Head, update.HasRules, update.IsNew = head, true, true
	return update
}

// readAuthorized reads the manifests of a commit, and checks its approvals. committed are the commit's own rules.
func (b *Branch) readAuthorized(
	ctx context.Context, commit gitrepo.Commit, committed promotion.Rulebook, applied map[string]string,
) (head Head, err error) {
	head = Head{Commit: commit, Rules: committed}
	if b.approvals == nil {
		head.Units, head.Unmanaged, err = b.readManifests(commit.Hash, committed)
		return head, err
	}

	pass := b.approvals.Begin(ctx, commit.Hash, applied)
	if pass.RulesHold.IsSet() {
		head.Rules = promotion.Rulebook{Rules: pass.Rules, Text: pass.RulesText}
		head.RulesHold = pass.RulesHold
	}
	if head.Units, head.Unmanaged, err = b.readManifests(commit.Hash, head.Rules); err != nil {
		return Head{}, err
	}

	holds, record := pass.Finish(ctx, head.Units)
	if record != nil {
		b.save(func(saved *savedHead) { saved.Authorized = *record })
	}
	head.Holds = holds
	return head, nil
}

// hasSameHolds reports whether two heads of one commit keep the same from being applied, for the same reasons.
func (h Head) hasSameHolds(other Head) bool {
	return h.RulesHold.String() == other.RulesHold.String() && maps.EqualFunc(h.Holds, other.Holds, authorization.Hold.Equal)
}
