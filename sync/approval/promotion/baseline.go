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

// A baseline is the last version of the rules that was approved (ADR 21). Without it, a refused change would get through with
// the commit that deletes quorate.yaml. So the baseline applies beside the rules of the head, until it allows the commits
// that changed them. It keeps texts and not only a commit, because a branch can be rewritten.
type baseline struct {
	Commit string `json:"commit"`
	// Rules and Owners are the texts of quorate.yaml and CODEOWNERS, empty for none.
	Rules  string `json:"rules,omitempty"`
	Owners string `json:"owners,omitempty"`
	// Paths are the files of clusters by their names: rules go by path, so that a move changes them, too. A removed cluster
	// stays, for it may return in another folder.
	Paths map[string]string `json:"manifests"`
}

// parse is false for rules that only an earlier version of Quorate could read.
func (b baseline) parse() (rules.Rules, bool) {
	if b.Rules == "" {
		return rules.Rules{}, true
	}
	parsed, problems := rules.Read([]byte(b.Rules))
	return parsed, len(problems) == 0
}

// owners of a cluster's manifest.
func (b baseline) owners(cluster string) []string {
	owners, _ := rules.Owners([]byte(b.Owners), path.Dir(b.Paths[cluster]), []string{b.Paths[cluster]}) // a file that cannot be read names none
	return owners
}

// affected are the clusters that have other rules or other owners in next, or that no longer wait for another cluster, sorted.
func (b baseline) affected(next baseline) []string {
	if b.Rules == next.Rules && b.Owners == next.Owners && maps.Equal(b.Paths, next.Paths) {
		return nil
	}
	before, _ := b.parse()
	after, _ := next.parse()
	keepsOrder := map[[2]string]bool{} // by the environments before and after
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.Paths)), func(cluster string) bool {
		from := b.Paths[cluster]
		to := cmp.Or(next.Paths[cluster], b.Paths[cluster])
		environments := [2]string{before.Of(from).Name, after.Of(to).Name}
		if _, known := keepsOrder[environments]; !known {
			ahead := after.Ahead(to, next.Paths)
			keepsOrder[environments] = !slices.ContainsFunc(before.Ahead(from, b.Paths), func(other string) bool { return !slices.Contains(ahead, other) })
		}
		return before.Alike(from, after, to) && keepsOrder[environments] &&
			(!before.AskOwners(from) || slices.Equal(b.owners(cluster), next.owners(cluster)) && slices.Equal(b.ownerLines(from), next.ownerLines(to)))
	})
}

func (b baseline) ownerLines(manifest string) []string {
	return rules.OwnerLines([]byte(b.Owners), path.Dir(manifest))
}

// at is the baseline as it would be with a commit.
func (b baseline) at(commit string, book Rulebook, paths map[string]string) baseline {
	next := baseline{Commit: commit, Rules: book.Text, Owners: book.Owners, Paths: map[string]string{}}
	maps.Copy(next.Paths, b.Paths)
	maps.Copy(next.Paths, paths)
	return next
}

// paths are the files of the head's clusters by their names. The caller holds p.mu.
func (p *Promotion) paths() map[string]string {
	paths := map[string]string{}
	for _, c := range p.clusters {
		if c.Digest != "" {
			paths[c.Name] = c.Path
		}
	}
	return paths
}

// noteHead makes the first rules the baseline, and tells it of new clusters. The caller holds p.mu.
func (p *Promotion) noteHead() {
	if len(p.book.Problems) > 0 {
		return
	}
	b := &p.state.Baseline
	known := p.paths()
	maps.Copy(known, b.Paths)
	b.Paths = known // a new cluster cannot bring the rules that exempt it
	if _, readable := b.parse(); b.Commit == "" || !readable {
		*b = b.at(p.head.Hash, p.book, p.paths())
	}
}

// Follow takes over the rules that the commits up to the head brought, as far as the earlier rules allow them. The caller
// does so after each [Promotion.SetHead]: rules must outlast their deletion even if no plan was judged by them. After an error
// [Promotion.Decide] tries again.
func (p *Promotion) Follow(ctx context.Context) error {
	_, _, err := p.advanceBaseline(ctx)
	return err
}

// A judge applies one version of the rules.
type judge func(rules.Question) rules.Verdict

// earlierRules judges a change by the baseline. It is nil if the baseline has reached the head.
func (p *Promotion) earlierRules(ctx context.Context, c change, risks []diff.Risk) (judge, error) {
	b, behind, err := p.advanceBaseline(ctx)
	if err != nil || !behind {
		return nil, err
	}
	earlier, _ := b.parse()
	path := cmp.Or(b.Paths[c.cluster.Name], c.cluster.Path)
	c.codeowners = &b.Owners
	origin := p.origins.of(ctx, c)
	p.origins.addTeams(ctx, &origin, earlier.Named(path, origin.owners, risks...))
	return func(q rules.Question) rules.Verdict {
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

// rulesBefore judges a change by the rules that stood before its first commit, where any author may change those: else the next
// commit would lift a refusal. It is nil where the rules ask for approvals, for the baseline guards them then.
func (p *Promotion) rulesBefore(c change, applied progress) (judge, error) {
	if applied.Applied == "" || applied.Digest == c.cluster.Digest {
		return nil, nil
	}
	commit, book, err := p.rulebookBefore(applied.Applied, c.head, c.touches)
	if err != nil || commit == "" || book.Rules.NeedsApproval(applied.Path, diff.Risks()...) {
		return nil, err
	}
	return func(q rules.Question) rules.Verdict {
		q.Path = applied.Path
		v := book.Rules.DecideOnPlan(q)
		if v.Answer != rules.Proceed {
			v.Reason = v.Reason.Suffix(fmt.Sprintf("; so say the rules of commit %.10s, which stood before this change", commit))
		}
		return v
	}, nil
}

// rulebookBefore returns the parent of the first commit after base that touches a cluster, and its rules. The commit is empty if
// there is none, or if its rules are invalid.
func (p *Promotion) rulebookBefore(base, head string, touches func(path string) bool) (commit string, book Rulebook, err error) {
	landings, err := p.cfg.History.Landings(base, head, touches)
	if errors.Is(err, gitrepo.ErrTooLarge) { // that would never end
		return "", book, nil
	}
	if err != nil || len(landings) == 0 || landings[len(landings)-1].Parent == "" {
		return "", book, err
	}
	commit = landings[len(landings)-1].Parent
	if since, err := p.cfg.History.Holds(commit, base); err != nil || !since {
		return "", book, err
	}
	if book, err = p.Read(commit); err != nil || len(book.Problems) > 0 {
		return "", book, err
	}
	return commit, book, nil
}

// advanceBaseline moves the baseline as far as it is approved, and reports whether it is still behind the head.
func (p *Promotion) advanceBaseline(ctx context.Context) (b baseline, behind bool, err error) {
	p.mu.Lock()
	before := p.state.Baseline
	head := p.head
	book := p.book
	if before.Commit == head.Hash || head.Hash == "" || len(book.Problems) > 0 {
		p.mu.Unlock()
		return before, before.Commit != head.Hash, nil
	}
	paths := p.paths()
	p.mu.Unlock()
	b, err = p.replay(ctx, before, head, paths)
	if err != nil && !errors.Is(err, errUndecided) {
		return before, true, err
	}
	if atHead := b.at(head.Hash, book, paths); err == nil && len(b.affected(atHead)) == 0 {
		b = atHead
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.Baseline.Commit == before.Commit && b.Commit != before.Commit {
		p.state.Baseline = b
		p.save()
	}
	return b, b.Commit != head.Hash, nil
}

// errUndecided keeps the baseline from passing a commit whose approvals the Git host has yet to tell.
var errUndecided = errors.New("the approvals of a change of the rules are unknown")

// replay goes through the commits that changed the rules since the baseline, oldest first, and moves it to each that it
// allows. An approved commit does not carry an earlier one that was not approved.
func (p *Promotion) replay(ctx context.Context, b baseline, head gitrepo.Commit, paths map[string]string) (baseline, error) {
	if holds, err := p.cfg.History.Holds(head.Hash, b.Commit); err != nil || !holds {
		return b, err // no reviewer approved a rewrite of the branch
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
	// Asked only for those that touch the rules, Landings would search all of history when there is none.
	landings, err := p.cfg.History.Landings(b.Commit, head.Hash, func(string) bool { return true })
	if err != nil && !errors.Is(err, gitrepo.ErrTooLarge) { // so many commits count as a rewrite
		return b, fmt.Errorf("how the rules were changed: %w", err)
	}
	landings = slices.DeleteFunc(landings, func(l gitrepo.Landing) bool { return !slices.ContainsFunc(l.Paths, touches) })
	for _, l := range slices.Backward(landings) {
		book, err := p.Read(l.Hash)
		if err != nil {
			return b, err
		}
		if len(book.Problems) > 0 {
			continue // nothing was applied under them
		}
		next := b.at(l.Hash, book, nil)
		for cluster, to := range moved {
			if _, err := p.cfg.History.File(l.Hash, to); err == nil {
				next.Paths[cluster] = to
			}
		}
		if b, err = p.step(ctx, b, next, head, touches); err != nil {
			return b, err
		}
	}
	return b, nil
}

// step is next if the baseline allows it, and else the baseline. For each affected cluster that takes what its riskiest change
// would. The error is [errUndecided].
func (p *Promotion) step(ctx context.Context, b, next baseline, head gitrepo.Commit, touches func(string) bool) (baseline, error) {
	affected := b.affected(next)
	if len(affected) == 0 {
		return next, nil
	}
	earlier, _ := b.parse()
	// The owners are the baseline's: a typo in a later CODEOWNERS must not keep its correction from being judged.
	origin := p.origins.of(ctx, change{base: b.Commit, head: next.Commit, touches: touches, codeowners: new("")})
	mergedBy := p.origins.of(ctx, change{base: b.Commit, head: head.Hash, touches: touches, codeowners: new("")}).mergedBy
	for _, cluster := range affected {
		q := rules.Question{
			Now: time.Now(), Cluster: cluster, Path: b.Paths[cluster], Author: origin.author, Owners: b.owners(cluster),
			Override: head.Trailers.Get(rules.OverrideTrailer), OverriddenBy: cmp.Or(mergedBy, head.Author), Vouched: mergedBy != "",
		}
		p.origins.addTeams(ctx, &origin, earlier.Named(q.Path, q.Owners, diff.Risks()...))
		q.Approvals = origin.approvals
		switch {
		case earlier.DecideOnChange(q).Answer == rules.Proceed: // what the host did not tell could only add approvals
		case origin.err != nil:
			return b, errUndecided
		default:
			return b, nil
		}
	}
	return next, nil
}
