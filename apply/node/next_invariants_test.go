package node

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/quorate/quorate/actual/health"
)

// A model simulates a control plane with three nodes in three zones. The processes that roll it can crash after any action, and
// nodes fail and recover at random. It checks the safety invariants, independently of how Next maintains them.
type model struct {
	rng      *rand.Rand
	instance [3]instance
	// backupStarted is the tick at which the newest snapshot started. backupDone is set once that snapshot has completed.
	backupStarted, clock int
	backupDone           bool
	log                  []string
}

type instance struct {
	old, leaving bool
	targetState  health.Registration // at the only load balancer
	draining     int                 // ticks until its connections are drained
	pods         int
	cordoned     bool
	booting      int // ticks until the instance is up; 0 once it is
	broken       bool
	leads        bool
}

const snapshotMaxAge = 40 // in ticks

func (p *model) serves(i int) bool {
	m := p.instance[i]
	return m.targetState == health.Registered && m.booting == 0 && !m.broken
}

func (p *model) isMemberHealthy(i int) bool {
	return p.instance[i].booting == 0 && !p.instance[i].broken
}

// isReady reports whether the quorum gate counts node i as ready.
func (p *model) isReady(i int) bool { return p.serves(i) && !p.instance[i].leaving }

// countOthersServing returns how many nodes other than i serve clients.
func (p *model) countOthersServing(i int) int {
	n := 0
	for j := range p.instance {
		if j != i && p.serves(j) {
			n++
		}
	}
	return n
}

// facts returns what a process observes about node i.
func (p *model) facts(i int) Replacement {
	m := p.instance[i]
	f := Replacement{ID: fmt.Sprint("i-", i), Zone: fmt.Sprint("1", i), GateOpen: true, Leaving: m.leaving, HostsLeader: m.leads, Unhealthy: !p.isMemberHealthy(i)}
	for j := range p.instance {
		if j == i {
			continue
		}
		if !p.isReady(j) {
			f.GateOpen, f.GateReason = false, gateReason(fmt.Sprintf("%d is not back", j))
		}
		if !p.isMemberHealthy(j) && p.rng.IntN(3) > 0 { // otherwise the member's health is unknown
			f.OtherNodeFault = fmt.Sprint(j)
		}
	}
	f.Balancers = []health.Balancer{{Name: "api", State: m.targetState, Healthy: p.serves(i), HealthyInOtherZones: p.countOthersServing(i)}}
	b := health.Backup{Etcd: "main", SourceMember: "x"}
	if age := p.clock - p.backupStarted; p.backupStarted > 0 && age <= snapshotMaxAge {
		b.Fresh = p.backupDone
		if !p.backupDone {
			b.Pending = "soon"
		}
	}
	f.Backups = []health.Backup{b}
	f.Node = Node{HasAccess: true, Ready: p.isMemberHealthy(i)}
	return f
}

// reconcile runs one reconcile for node i, in a process that crashes after a random number of moves. It returns the first
// violated invariant.
func (p *model) reconcile(i int) error {
	f := p.facts(i)
	for range 1 + p.rng.IntN(12) {
		move := f.Next()
		p.log = append(p.log, fmt.Sprintf("%d: %d %s%s", p.clock, i, move.Verb, move.Wait))
		m := &p.instance[i]
		switch move.Verb {
		case "":
			return nil
		case TakeSnapshot:
			p.backupStarted, p.backupDone, f.Backups[0].Pending = p.clock, false, "begun"
		case UpdateGroup:
			f.GroupUpdated = true
		case MarkLeaving:
			m.leaving, f.Leaving = true, true
		case Deregister:
			if p.serves(i) && p.countOthersServing(i) == 0 {
				return fmt.Errorf("nobody else serves clients when %d leaves", i)
			}
			m.targetState, m.draining, f.Balancers[0].State = health.Draining, 3, health.Draining
		case Drain:
			m.cordoned, f.Node.Drained = true, true
			if m.pods = max(0, m.pods-1-p.rng.IntN(2)); m.pods > 0 {
				f.Node.RemainingPods = drainingReason("a pod")
			}
		case TransferLeadership:
			f.TransferAttempted = true
			p.transferLeadership(i)
			p.tick() // a transfer takes time
		case CheckAgain:
			p.tick() // the state can change during the check
			again := p.facts(i)
			again.GroupUpdated, again.TransferAttempted, again.CheckedAgain = f.GroupUpdated, f.TransferAttempted, true
			again.Node.Drained, again.Node.RemainingPods = f.Node.Drained, f.Node.RemainingPods
			f = again
		case Terminate:
			if err := p.checkTermination(i); err != nil {
				return err
			}
			p.instance[i] = instance{targetState: health.Deregistered, booting: 5}
			return nil
		case Release:
			m.targetState, m.draining, m.cordoned, m.leaving = health.Registered, 0, false, false
			return nil
		default:
			return fmt.Errorf("a control-plane node knows no %s", move.Verb)
		}
	}
	return nil
}

// transferLeadership moves leadership from node i to a healthy member, if there is one.
func (p *model) transferLeadership(i int) {
	for j := range p.instance {
		if j != i && p.isMemberHealthy(j) && p.instance[i].leads {
			p.instance[i].leads, p.instance[j].leads = false, true
		}
	}
}

// checkTermination returns the first invariant that is violated if instance i is terminated now.
func (p *model) checkTermination(i int) error {
	m := p.instance[i]
	for j := range p.instance {
		if j != i && !p.isMemberHealthy(j) {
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
	case m.pods > 0 && p.isMemberHealthy(i):
		return fmt.Errorf("%d ends with %d pods", i, m.pods)
	case m.leads && p.isMemberHealthy(i):
		return fmt.Errorf("%d ends and leads", i)
	case p.backupStarted == 0 || !p.backupDone || p.clock-p.backupStarted > snapshotMaxAge+1:
		return fmt.Errorf("%d ends without a fresh snapshot", i)
	case p.countOthersServing(i) == 0:
		return fmt.Errorf("%d ends and nobody serves clients", i)
	}
	return nil
}

// tick advances the clock by one step.
func (p *model) tick() {
	p.clock++
	if p.backupStarted > 0 && p.clock-p.backupStarted >= 4 {
		p.backupDone = true
	}
	for i := range p.instance {
		m := &p.instance[i]
		if m.draining > 0 {
			if m.draining--; m.draining == 0 && m.targetState == health.Draining {
				m.targetState = health.Deregistered
			}
		}
		if m.booting > 0 {
			if m.booting--; m.booting == 0 {
				m.targetState = health.Registered
			}
		}
	}
	// Only one member fails at a time, and it recovers by itself.
	switch i := p.rng.IntN(60); {
	case i < 3 && p.isMemberHealthy(0) && p.isMemberHealthy(1) && p.isMemberHealthy(2):
		p.instance[i].broken = true
		p.transferLeadership(i)
	case i < 20:
		for j := range p.instance {
			p.instance[j].broken = false
		}
	}
}

// This test simulates many rollouts, each with its own random faults.
func TestTerminationInvariantsHoldUnderRandomFaults(t *testing.T) {
	const rollouts, maxTicks = 4000, 5000
	longest := 0
	for seed := range uint64(rollouts) {
		p := &model{rng: rand.New(rand.NewPCG(seed, 1))}
		for i := range p.instance {
			p.instance[i] = instance{old: true, pods: p.rng.IntN(4), leads: i == int(seed%3)}
		}
		for !p.done() {
			if p.tick(); p.clock > maxTicks {
				t.Fatalf("seed %d: the rollout does not finish:\n%v", seed, p.log[max(0, len(p.log)-30):])
			}
			if err := p.reconcileNext(); err != nil {
				t.Fatalf("seed %d: %v:\n%v", seed, err, p.log[max(0, len(p.log)-30):])
			}
		}
		longest = max(longest, p.clock)
	}
	t.Logf("%d rolls, the longest of %d moments", rollouts, longest)
}

func (p *model) done() bool {
	for i := range p.instance {
		if p.instance[i].old || !p.isReady(i) {
			return false
		}
	}
	return true
}

// reconcileNext reconciles one outdated node, in the order of a plan: an unhealthy node first, then the node in progress, then
// any. Every other node in progress is returned to service.
func (p *model) reconcileNext() error {
	next, rank := -1, 3
	for i, m := range p.instance {
		r := 2
		switch {
		case !m.old:
			continue
		case !p.isMemberHealthy(i):
			r = 0
		case m.leaving:
			r = 1
		}
		if r < rank {
			next, rank = i, r
		}
	}
	for j := range p.instance {
		if m := &p.instance[j]; j != next && m.leaving {
			m.targetState, m.draining, m.cordoned, m.leaving = health.Registered, 0, false, false
		}
	}
	if next < 0 {
		return nil
	}
	return p.reconcile(next)
}
