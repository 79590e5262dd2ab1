package promotion

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/condition"
)

// CheckWindow returns the zero condition if the time windows and no-change periods in quorate.yaml allow maintenance of the
// cluster whose manifest is at path. Otherwise the condition's Until is when to check again. While a change to the rules is not
// approved yet, the last approved rules apply too.
func (p *Promotion) CheckWindow(cluster, path string, now time.Time) condition.Condition {
	p.mu.Lock()
	book := p.book
	head := p.head.Hash
	b := p.state.Baseline
	p.mu.Unlock()
	if why := book.InvalidReason(); why.Code != "" {
		return why
	}
	verdict := book.Rules.DecideOnTime(path, now)
	if verdict.Reason.Code == "" && b.Commit != head {
		approved, _ := b.parseRules()
		verdict = approved.DecideOnTime(cmp.Or(b.Paths[cluster], path), now)
	}
	return verdict.Reason.WithPeriod(time.Time{}, verdict.Until)
}
