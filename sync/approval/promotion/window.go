package promotion

import (
	"cmp"
	"time"

	"github.com/quorate/quorate/condition"
)

// CheckWindow returns the zero condition if maintenance of the cluster whose manifest is at path may start. Otherwise its
// Until is when to ask again. The baseline's windows and freezes count too, until it allows their change.
func (p *Promotion) CheckWindow(cluster, path string, now time.Time) condition.Condition {
	p.mu.Lock()
	book := p.book
	head := p.head.Hash
	b := p.state.Baseline
	p.mu.Unlock()
	if why := book.Broken(); why.Code != "" {
		return why
	}
	verdict := book.Rules.DecideOnTime(path, now)
	if verdict.Reason.Code == "" && b.Commit != head {
		approved, _ := b.parse()
		verdict = approved.DecideOnTime(cmp.Or(b.Paths[cluster], path), now)
	}
	return verdict.Reason.Lasting(time.Time{}, verdict.Until)
}
