package promotion

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/quorate/quorate/sync/approval/rules"
)

// HealthChecks returns the checks and the bake time of a cluster whose manifest is at path. Two earlier versions of the rules
// count beside the head's: the baseline, until it allows their change, and the rules from before the cluster's current change,
// until that has succeeded. The error says that the rules are invalid, or that Git could not be read.
func (p *Promotion) HealthChecks(cluster, path string) (rules.HealthChecks, error) {
	p.mu.Lock()
	c := p.cluster(cluster)
	book := p.book
	head := p.head.Hash
	b := p.state.Baseline
	last := p.state.Progress[cluster]
	p.mu.Unlock()
	if why := book.Broken(); why.Code != "" {
		return rules.HealthChecks{}, errors.New(why.Cause())
	}
	checks := book.Rules.Of(path).Health
	if b.Commit != head {
		approved, _ := b.parse()
		checks = checks.WithEarlier(approved.Of(cmp.Or(b.Paths[cluster], path)).Health, b.Commit)
	}
	if last.Commit == "" || last.Commit == head {
		return checks, nil
	}
	moved := Cluster{Unit: cmp.Or(last.Unit, c.Unit)}
	// The rules are in the folder of a cluster at the root of the repository, but changing them is no change of it.
	touches := func(file string) bool { return file != rules.File && (c.Has(file) || moved.Has(file)) }
	commit, before, err := p.rulebookBefore(last.Commit, head, touches)
	if err != nil {
		return checks, fmt.Errorf("read the earlier rules: %w", err)
	}
	if commit != "" {
		checks = checks.WithEarlier(before.Rules.Of(cmp.Or(last.Path, path)).Health, commit)
	}
	return checks, nil
}
