package promotion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
)

// A baseline is the last approved version of the rules (ADR 21). Without it, an author could get a refused change through by
// deleting quorate.yaml. The baseline therefore applies in addition to the rules at the head, until it allows the commits that
// changed the rules. It stores the file contents, not only a commit, because a branch can be rewritten.
type baseline struct {
	Commit string `json:"commit"`
	// Rules and Owners are the contents of quorate.yaml and CODEOWNERS. They are empty if the file does not exist.
	Rules  string `json:"rules,omitempty"`
	Owners string `json:"owners,omitempty"`
	// Paths maps each cluster name to the path of its manifest. Rules are selected by path, so moving a manifest changes its
	// rules. A removed cluster keeps its entry, because it may reappear in another folder.
	Paths map[string]string `json:"manifests"`
}

// parseRules parses the stored rules. It returns false if they are invalid, which means that only an earlier version of Quorate
// could read them.
func (b baseline) parseRules() (rules.Rules, bool) {
	if b.Rules == "" {
		return rules.Rules{}, true
	}
	parsed, problems := rules.Read([]byte(b.Rules))
	return parsed, len(problems) == 0
}

// manifestOwners returns the code owners of a cluster's manifest.
func (b baseline) manifestOwners(cluster string) []string {
	owners, _ := rules.Owners([]byte(b.Owners), path.Dir(b.Paths[cluster]), []string{b.Paths[cluster]}) // an invalid file names no owners
	return owners
}

// affectedClusters returns the sorted names of the clusters that next treats differently: they get other rules or other code
// owners, or they no longer wait for some other cluster.
func (b baseline) affectedClusters(next baseline) []string {
	if b.Rules == next.Rules && b.Owners == next.Owners && maps.Equal(b.Paths, next.Paths) {
		return nil
	}
	before, _ := b.parseRules()
	after, _ := next.parseRules()
	keepsOrder := map[[2]string]bool{} // cached by the cluster's old and new environment
	isUnaffected := func(cluster string) bool {
		from := b.Paths[cluster]
		to := cmp.Or(next.Paths[cluster], b.Paths[cluster])
		environments := [2]string{before.EnvironmentFor(from).Name, after.EnvironmentFor(to).Name}
		if _, known := keepsOrder[environments]; !known {
			ahead := after.EarlierClusters(to, next.Paths)
			keepsOrder[environments] = !slices.ContainsFunc(before.EarlierClusters(from, b.Paths), func(other string) bool { return !slices.Contains(ahead, other) })
		}
		if !before.EqualForPath(from, after, to) || !keepsOrder[environments] {
			return false
		}
		if !before.RequiresCodeOwners(from) {
			return true
		}
		return slices.Equal(b.manifestOwners(cluster), next.manifestOwners(cluster)) && slices.Equal(b.ownerLines(from), next.ownerLines(to))
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.Paths)), isUnaffected)
}

func (b baseline) ownerLines(manifest string) []string {
	return rules.OwnerLines([]byte(b.Owners), path.Dir(manifest))
}

// withCommit returns a baseline with the rules of the given commit. Its Paths are those of b, overlaid with paths.
func (b baseline) withCommit(commit string, book Rulebook, paths map[string]string) baseline {
	next := baseline{Commit: commit, Rules: book.Text, Owners: book.Owners, Paths: map[string]string{}}
	maps.Copy(next.Paths, b.Paths)
	maps.Copy(next.Paths, paths)
	return next
}

// manifestPaths maps the name of each readable cluster at the head to the path of its manifest. The caller holds p.mu.
func (p *Promotion) manifestPaths() map[string]string {
	paths := map[string]string{}
	for _, c := range p.clusters {
		if c.Digest != "" {
			paths[c.Name] = c.Path
		}
	}
	return paths
}

// updateBaselineFromHead adds new clusters to the baseline. If there is no usable baseline yet, the rules at the head become the
// baseline. The caller holds p.mu.
func (p *Promotion) updateBaselineFromHead() {
	if len(p.book.Problems) > 0 {
		return
	}
	b := &p.state.Baseline
	known := p.manifestPaths()
	maps.Copy(known, b.Paths)
	b.Paths = known // so that a commit cannot add a cluster together with rules that exempt it
	if _, readable := b.parseRules(); b.Commit == "" || !readable {
		*b = b.withCommit(p.head.Hash, p.book, p.manifestPaths())
	}
}

// SyncBaseline advances the baseline, the last approved version of the rules, toward the head, as far as the baseline allows the rule
// changes in between. Call it after each [Promotion.SetHead], so that rules still apply after their deletion even if no plan was
// ever checked against them. After an error, [Promotion.Decide] retries.
func (p *Promotion) SyncBaseline(ctx context.Context) error {
	_, _, err := p.advanceBaseline(ctx)
	return err
}

// A decideFunc evaluates a change against one version of the rules.
type decideFunc func(rules.Request) rules.Verdict

// baselineDecider returns a function that evaluates the change against the baseline. It returns nil if the baseline has reached
// the head.
func (p *Promotion) baselineDecider(ctx context.Context, c change, risks []diff.Risk) (decideFunc, error) {
	b, behind, err := p.advanceBaseline(ctx)
	if err != nil || !behind {
		return nil, err
	}
	earlier, _ := b.parseRules()
	path := cmp.Or(b.Paths[c.cluster.Name], c.cluster.Path)
	c.codeowners = &b.Owners
	origin := p.origins.resolve(ctx, c)
	p.origins.addTeams(ctx, &origin, earlier.EligibleApprovers(path, origin.owners, risks...))
	return func(q rules.Request) rules.Verdict {
		q.Path = path
		q.Approvals = origin.approvals
		q.Owners = origin.owners
		q.Others = slices.Clone(q.Others)
		for i, o := range q.Others {
			q.Others[i].Path = cmp.Or(b.Paths[o.Cluster], o.Path)
		}
		v := earlier.Decide(q)
		if v.Answer != rules.Proceed {
			v.Reason = v.Reason.Suffix(fmt.Sprintf("; so say the rules of commit %.10s, which count until they allow their change", b.Commit))
		}
		return v
	}, nil
}

// preChangeDecider returns a function that evaluates the change against the rules from before the change's first commit. This
// matters where rules can be edited without approval, since the next commit could otherwise lift a refusal. It returns nil if
// those rules require approvals, because the baseline protects them in that case.
func (p *Promotion) preChangeDecider(c change, applied progress) (decideFunc, error) {
	if applied.Applied == "" || applied.Digest == c.cluster.Digest {
		return nil, nil
	}
	commit, book, err := p.rulebookBefore(applied.Applied, c.head, c.touches)
	if err != nil || commit == "" || book.Rules.NeedsApproval(applied.Path, diff.Risks()...) {
		return nil, err
	}
	return func(q rules.Request) rules.Verdict {
		q.Path = applied.Path
		v := book.Rules.DecideOnPlan(q)
		if v.Answer != rules.Proceed {
			v.Reason = v.Reason.Suffix(fmt.Sprintf("; so say the rules of commit %.10s, which stood before this change", commit))
		}
		return v
	}, nil
}

// rulebookBefore finds the first commit after base that changes a path accepted by touches. It returns that commit's parent and
// the parent's rules. The returned commit is empty if there is no such commit, or if the rules are invalid.
func (p *Promotion) rulebookBefore(base, head string, touches func(path string) bool) (commit string, book Rulebook, err error) {
	mainline, err := p.cfg.History.MainlineCommits(base, head, touches)
	if errors.Is(err, gitrepo.ErrTooLarge) { // a retry would fail the same way
		return "", book, nil
	}
	if err != nil || len(mainline) == 0 || mainline[len(mainline)-1].Parent == "" {
		return "", book, err
	}
	commit = mainline[len(mainline)-1].Parent
	if isAfterBase, err := p.cfg.History.IsDescendant(commit, base); err != nil || !isAfterBase {
		return "", book, err
	}
	if book, err = p.Read(commit); err != nil || len(book.Problems) > 0 {
		return "", book, err
	}
	return commit, book, nil
}

// advanceBaseline moves the baseline past the approved rule changes, and reports whether it is still behind the head.
func (p *Promotion) advanceBaseline(ctx context.Context) (b baseline, behind bool, err error) {
	p.mu.Lock()
	before := p.state.Baseline
	head := p.head
	book := p.book
	if before.Commit == head.Hash || head.Hash == "" || len(book.Problems) > 0 {
		p.mu.Unlock()
		return before, before.Commit != head.Hash, nil
	}
	paths := p.manifestPaths()
	p.mu.Unlock()
	b, err = p.replayRuleChanges(ctx, before, head, paths)
	if err != nil && !errors.Is(err, errApprovalsUnknown) {
		return before, true, err
	}
	if atHead := b.withCommit(head.Hash, book, paths); err == nil && len(b.affectedClusters(atHead)) == 0 {
		b = atHead
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.Baseline.Commit == before.Commit && b.Commit != before.Commit {
		p.state.Baseline = b
		p.saveState()
	}
	return b, b.Commit != head.Hash, nil
}

// errApprovalsUnknown stops the baseline at a commit whose approvals the Git host has not reported yet.
var errApprovalsUnknown = errors.New("the approvals of a change of the rules are unknown")

// replayRuleChanges walks the commits that changed the rules since b, oldest first, and advances b to each one that b allows.
// Approving a later commit does not approve an earlier one.
func (p *Promotion) replayRuleChanges(ctx context.Context, b baseline, head gitrepo.Commit, paths map[string]string) (baseline, error) {
	if isAncestor, err := p.cfg.History.IsDescendant(head.Hash, b.Commit); err != nil || !isAncestor {
		return b, err // the branch was rewritten, and no reviewer approved that
	}
	moved := map[string]string{}
	files := append(host.OwnersFiles(), rules.File)
	for cluster, from := range b.Paths {
		if to := paths[cluster]; to != "" && to != from {
			moved[cluster] = to
			files = append(files, from, to)
		}
	}
	touches := func(path string) bool { return slices.Contains(files, path) }
	// List all commits and filter them below. With a filter that matches none of them, MainlineCommits would search the whole history.
	mainline, err := p.cfg.History.MainlineCommits(b.Commit, head.Hash, func(string) bool { return true })
	if err != nil && !errors.Is(err, gitrepo.ErrTooLarge) { // too many commits are treated like a rewrite
		return b, fmt.Errorf("how the rules were changed: %w", err)
	}
	mainline = slices.DeleteFunc(mainline, func(l gitrepo.MainlineCommit) bool { return !slices.ContainsFunc(l.Paths, touches) })
	for _, l := range slices.Backward(mainline) {
		book, err := p.Read(l.Hash)
		if err != nil {
			return b, err
		}
		if len(book.Problems) > 0 {
			continue // nothing was applied under invalid rules
		}
		next := b.withCommit(l.Hash, book, nil)
		for cluster, to := range moved {
			if _, err := p.cfg.History.File(l.Hash, to); err == nil {
				next.Paths[cluster] = to
			}
		}
		if b, err = p.tryRuleChange(ctx, b, next, head, touches); err != nil {
			return b, err
		}
	}
	return b, nil
}

// tryRuleChange returns next if b allows the change of rules, and b otherwise. For each affected cluster, the change must meet
// the requirements that b has for every kind of change, however risky. The only possible error is [errApprovalsUnknown].
func (p *Promotion) tryRuleChange(ctx context.Context, b, next baseline, head gitrepo.Commit, touches func(string) bool) (baseline, error) {
	affected := b.affectedClusters(next)
	if len(affected) == 0 {
		return next, nil
	}
	earlier, _ := b.parseRules()
	// Use the baseline's code owners. A syntax error in a later CODEOWNERS must not block the commit that fixes it.
	origin := p.origins.resolve(ctx, change{base: b.Commit, head: next.Commit, touches: touches, codeowners: new("")})
	mergedBy := p.origins.resolve(ctx, change{base: b.Commit, head: head.Hash, touches: touches, codeowners: new("")}).mergedBy
	for _, cluster := range affected {
		q := rules.Request{
			Now: time.Now(), Cluster: cluster, Path: b.Paths[cluster], Author: origin.author, Owners: b.manifestOwners(cluster),
			Override: head.Trailers.Get(rules.OverrideTrailer), OverriddenBy: cmp.Or(mergedBy, head.Author), OverrideVerified: mergedBy != "",
		}
		p.origins.addTeams(ctx, &origin, earlier.EligibleApprovers(q.Path, q.Owners, diff.Risks()...))
		q.Approvals = origin.approvals
		switch {
		case earlier.DecideOnRuleChange(q).Answer == rules.Proceed: // missing data from the host could only add approvals
		case origin.err != nil:
			return b, errApprovalsUnknown
		default:
			return b, nil
		}
	}
	return next, nil
}
