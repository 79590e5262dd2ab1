package promotion

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/quorate/quorate/sync/approval/rules"
)

// HealthChecks returns the health checks of the cluster whose manifest is at path, and how long it must stay healthy after its
// first node is replaced. It merges the rules at the head with two earlier versions:
//
//   - the last approved rules, until they allow the commits that changed them;
//   - the rules from before the cluster's current change, until that change has succeeded.
//
// It returns an error if the rules are invalid or Git cannot be read.
func (p *Promotion) HealthChecks(cluster, path string) (rules.HealthChecks, error) {
	p.mu.Lock()
	c := p.findCluster(cluster)
	book := p.book
	head := p.head.Hash
	b := p.state.Baseline
	last := p.state.Progress[cluster]
	p.mu.Unlock()
	if why := book.InvalidReason(); why.Code != "" {
		return rules.HealthChecks{}, errors.New(why.Cause())
	}
	checks := book.Rules.EnvironmentFor(path).Health
	if b.Commit != head {
		approved, _ := b.parseRules()
		checks = checks.WithEarlier(approved.EnvironmentFor(cmp.Or(b.Paths[cluster], path)).Health, b.Commit)
	}
	if last.Commit == "" || last.Commit == head {
		return checks, nil
	}
	former := Cluster{Unit: cmp.Or(last.Unit, c.Unit)}
	// If a cluster's folder is the repository root, it contains quorate.yaml. Changing that file does not change the cluster.
	touches := func(file string) bool { return file != rules.File && (c.HasFile(file) || former.HasFile(file)) }
	commit, before, err := p.rulebookBefore(last.Commit, head, touches)
	if err != nil {
		return checks, fmt.Errorf("read the earlier rules: %w", err)
	}
	if commit != "" {
		checks = checks.WithEarlier(before.Rules.EnvironmentFor(cmp.Or(last.Path, path)).Health, commit)
	}
	return checks, nil
}
