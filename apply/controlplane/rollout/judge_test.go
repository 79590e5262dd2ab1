package rollout

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// plane is a control plane of three control-plane nodes in three zones that is rolled by processes which die at any
// move, while things break and repair: a second account of what may happen to it, which knows the promises
// and nothing of how they are kept.
type plane struct {
	rng      *rand.Rand
	instance [3]instance
	// backup is when the newest snapshot was begun, and taken whether it is completed.
	backup, clock int
	taken         bool
	log           []string
}

type instance struct {
	old, marked bool
	at          State // at the one load balancer
	draining    int   // moments until its connections are drained
	pods        int
	cordoned    bool
	booting     int // moments until a successor is up; 0 for an instance that is
	broken      bool
	leads       bool
}

const fresh = 40 // moments for which a snapshot is

func (p *plane) serves(i int) bool {
	m := p.instance[i]
	return m.at == Registered && m.booting == 0 && !m.broken
}

func (p *plane) member(i int) bool { return p.instance[i].booting == 0 && !p.instance[i].broken }

// back is the gate's view of another control-plane node.
func (p *plane) back(i int) bool { return p.serves(i) && !p.instance[i].marked }

// others counts who serves besides i.
func (p *plane) others(i int) int {
	n := 0
	for j := range p.instance {
		if j != i && p.serves(j) {
			n++
		}
	}
	return n
}

// facts are what a process sees.
func (p *plane) facts(i int) Replacement {
	m := p.instance[i]
	f := Replacement{ID: fmt.Sprint("i-", i), Zone: fmt.Sprint("1", i), GateOpen: true, Leaving: m.marked, HostsLeader: m.leads, Unhealthy: !p.member(i)}
	for j := range p.instance {
		if j == i {
			continue
		}
		if !p.back(j) {
			f.GateOpen, f.GateReason = false, closed(fmt.Sprintf("%d is not back", j))
		}
		if !p.member(j) && p.rng.IntN(3) > 0 { // or it is unknown why nobody hears of it
			f.OtherNodeFault = fmt.Sprint(j)
		}
	}
	f.Balancers = []Balancer{{Name: "api", State: m.at, Healthy: p.serves(i), HealthyInOtherZones: p.others(i)}}
	b := Backup{Etcd: "main", SourceMember: "x"}
	if age := p.clock - p.backup; p.backup > 0 && age <= fresh {
		b.Fresh = p.taken
		if !p.taken {
			b.Pending = "soon"
		}
	}
	f.Backups = []Backup{b}
	f.Node = Node{HasAccess: true, Ready: p.member(i)}
	return f
}

// reconcile is one reconcile of a process for control-plane node i, which dies after a random number of moves. It returns the
// first promise that it broke.
func (p *plane) reconcile(i int) error {
	f := p.facts(i)
	for range 1 + p.rng.IntN(12) {
		move := f.Next()
		p.log = append(p.log, fmt.Sprintf("%d: %d %s%s", p.clock, i, move.Verb, move.Wait))
		m := &p.instance[i]
		switch move.Verb {
		case "":
			return nil
		case TakeBackup:
			p.backup, p.taken, f.Backups[0].Pending = p.clock, false, "begun"
		case UpdateGroup:
			f.GroupUpdated = true
		case MarkLeaving:
			m.marked, f.Leaving = true, true
		case Deregister:
			if p.serves(i) && p.others(i) == 0 {
				return fmt.Errorf("nobody else serves clients when %d leaves", i)
			}
			m.at, m.draining, f.Balancers[0].State = Draining, 3, Draining
		case Drain:
			m.cordoned, f.Node.Drained = true, true
			if m.pods = max(0, m.pods-1-p.rng.IntN(2)); m.pods > 0 {
				f.Node.RemainingPods = draining("a pod")
			}
		case TransferLeadership:
			f.TransferAttempted = true
			p.lead(i)
			p.moment() // that takes its time
		case RecheckGate:
			p.moment() // things happen while it looks
			again := p.facts(i)
			again.GroupUpdated, again.TransferAttempted, again.GateRechecked = f.GroupUpdated, f.TransferAttempted, true
			again.Node.Drained, again.Node.RemainingPods = f.Node.Drained, f.Node.RemainingPods
			f = again
		case Terminate:
			if err := p.judge(i); err != nil {
				return err
			}
			p.instance[i] = instance{at: Deregistered, booting: 5}
			return nil
		case Release:
			m.at, m.draining, m.cordoned, m.marked = Registered, 0, false, false
			return nil
		default:
			return fmt.Errorf("a control-plane node knows no %s", move.Verb)
		}
	}
	return nil
}

// lead moves leadership away from i, to one that can have it.
func (p *plane) lead(i int) {
	for j := range p.instance {
		if j != i && p.member(j) && p.instance[i].leads {
			p.instance[i].leads, p.instance[j].leads = false, true
		}
	}
}

// judge knows the promises about an instance that ends now.
func (p *plane) judge(i int) error {
	m := p.instance[i]
	for j := range p.instance {
		if j != i && !p.member(j) {
			return fmt.Errorf("%d ends while %d is away: quorum is lost", i, j)
		}
		if j != i && p.instance[j].booting > 0 {
			return fmt.Errorf("%d ends while the successor of %d boots", i, j)
		}
	}
	switch {
	case !m.old:
		return fmt.Errorf("%d ends and is as wanted", i)
	case p.serves(i) || m.draining > 0:
		return fmt.Errorf("%d ends while clients are connected", i)
	case m.pods > 0 && p.member(i):
		return fmt.Errorf("%d ends with %d pods", i, m.pods)
	case m.leads && p.member(i):
		return fmt.Errorf("%d ends and leads", i)
	case p.backup == 0 || !p.taken || p.clock-p.backup > fresh+1:
		return fmt.Errorf("%d ends without a fresh snapshot", i)
	case p.others(i) == 0:
		return fmt.Errorf("%d ends and nobody serves clients", i)
	}
	return nil
}

// moment lets time pass.
func (p *plane) moment() {
	p.clock++
	if p.backup > 0 && p.clock-p.backup >= 4 {
		p.taken = true
	}
	for i := range p.instance {
		m := &p.instance[i]
		if m.draining > 0 {
			if m.draining--; m.draining == 0 && m.at == Draining {
				m.at = Deregistered
			}
		}
		if m.booting > 0 {
			if m.booting--; m.booting == 0 {
				m.at = Registered
			}
		}
	}
	// One thing breaks at a time, and a member that broke repairs by itself.
	switch i := p.rng.IntN(60); {
	case i < 3 && p.member(0) && p.member(1) && p.member(2):
		p.instance[i].broken = true
		p.lead(i)
	case i < 20:
		for j := range p.instance {
			p.instance[j].broken = false
		}
	}
}

// TestWhateverHappensNoControlPlaneNodeGoesBeforeItsTime plays many rolls, each with its own accidents.
func TestWhateverHappensNoControlPlaneNodeGoesBeforeItsTime(t *testing.T) {
	const rolls, patience = 4000, 5000
	longest := 0
	for seed := range uint64(rolls) {
		p := &plane{rng: rand.New(rand.NewPCG(seed, 1))}
		for i := range p.instance {
			p.instance[i] = instance{old: true, pods: p.rng.IntN(4), leads: i == int(seed%3)}
		}
		for !p.done() {
			if p.moment(); p.clock > patience {
				t.Fatalf("seed %d: it does not end:\n%v", seed, p.log[max(0, len(p.log)-30):])
			}
			if err := p.turn(); err != nil {
				t.Fatalf("seed %d: %v:\n%v", seed, err, p.log[max(0, len(p.log)-30):])
			}
		}
		longest = max(longest, p.clock)
	}
	t.Logf("%d rolls, the longest of %d moments", rolls, longest)
}

func (p *plane) done() bool {
	for i := range p.instance {
		if p.instance[i].old || !p.back(i) {
			return false
		}
	}
	return true
}

// turn gives one control-plane node its reconcile, as the order of a plan does: an unhealthy one, then the one that is begun, then
// any; and every other that is begun is given back.
func (p *plane) turn() error {
	next, rank := -1, 3
	for i, m := range p.instance {
		r := 2
		switch {
		case !m.old:
			continue
		case !p.member(i):
			r = 0
		case m.marked:
			r = 1
		}
		if r < rank {
			next, rank = i, r
		}
	}
	for j := range p.instance {
		if m := &p.instance[j]; j != next && m.marked {
			m.at, m.draining, m.cordoned, m.marked = Registered, 0, false, false
		}
	}
	if next < 0 {
		return nil
	}
	return p.reconcile(next)
}
