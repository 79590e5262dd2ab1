package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/internal/topology"
)

// gateRequest is a request to the quorum gate: its description, the call of the gate, the members to stop, and the action to
// take if the gate allows it.
type gateRequest struct {
	text    string
	decide  func(topology.EtcdCluster) quorum.Verdict
	members []*raftMember
	execute func(context.Context) error
}

func (g *gateTest) requestMember(ctx context.Context) error {
	m := g.randomMember(func(m *raftMember) bool { return m.listed && !m.stray })
	return g.requestRemoval(ctx, "member "+m.name, []*raftMember{m})
}

func (g *gateTest) requestOneZone(ctx context.Context) error { return g.requestZones(ctx, 1) }

func (g *gateTest) requestTwoZones(ctx context.Context) error { return g.requestZones(ctx, 2) }

func (g *gateTest) requestNoRemoval(ctx context.Context) error {
	return g.checkRequest(ctx, gateRequest{text: "the cluster as it stands", decide: func(c topology.EtcdCluster) quorum.Verdict {
		return quorum.Decide(c, func(topology.EtcdMember) bool { return false })
	}})
}

func (g *gateTest) requestZones(ctx context.Context, n int) error {
	var zones []string
	for _, i := range g.rng.Perm(len(g.members)) {
		if m := g.members[i]; m.listed && !m.stray && !slices.Contains(zones, m.zone) && len(zones) < n {
			zones = append(zones, m.zone)
		}
	}
	var out []*raftMember
	for _, m := range g.members {
		if m.listed && !m.stray && slices.Contains(zones, m.zone) {
			out = append(out, m)
		}
	}
	return g.requestRemoval(ctx, "zones "+strings.Join(zones, " "), out)
}

func (g *gateTest) requestRemoval(ctx context.Context, text string, out []*raftMember) error {
	return g.checkRequest(ctx, gateRequest{text: text + " out", members: out, decide: func(c topology.EtcdCluster) quorum.Verdict {
		return quorum.Decide(c, func(m topology.EtcdMember) bool {
			return slices.ContainsFunc(out, func(target *raftMember) bool { return target.name == m.Name })
		})
	}, execute: func(context.Context) error {
		for _, m := range out {
			g.stop(m)
			if !slices.Contains(g.stoppedZones, m.zone) {
				g.stoppedZones = append(g.stoppedZones, m.zone)
			}
		}
		return nil
	}})
}

const (
	// maxAttempts attempts take about five seconds.
	maxAttempts = 40
	// overloadTimeout is how long a request is retried on a host that is too busy to run the members.
	overloadTimeout = 10 * time.Minute
)

// pollGate asks the gate until it gives the expected answer or says Proceed. Any other answer may change once the members have
// elected a leader, but Proceed is final. An attempt does not count if this process, which runs the members, stalled: the gate
// is then right to wait.
func (g *gateTest) pollGate(ctx context.Context, q gateRequest, want quorum.Answer) (v quorum.Verdict, err error) {
	for tries, began := 0, time.Now(); tries < maxAttempts; {
		if longestStall(func() { v = q.decide(g.observe(ctx)) }) < raftElection/4 {
			tries++
		}
		if v.Answer == want || v.Answer == quorum.Proceed {
			break
		}
		if time.Since(began) > overloadTimeout {
			return v, errors.New("this computer is too busy to judge the gate: lower -at-once")
		}
	}
	return v, nil
}

// longestStall runs f, and returns the longest gap between two ticks of this process during the call.
func longestStall(f func()) (longest time.Duration) {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	for last := time.Now(); ; last = time.Now() {
		select {
		case <-done:
			return max(longest, time.Since(last))
		case <-time.After(tickInterval):
			longest = max(longest, time.Since(last))
		}
	}
}

// checkRequest asks the gate, compares its answer with the expected one, and carries out the request if the gate allows it.
func (g *gateTest) checkRequest(ctx context.Context, q gateRequest) error {
	g.requests++
	want, why := g.expectedAnswer(q)
	v, err := g.pollGate(ctx, q, want)
	if err != nil {
		return err
	}
	g.logEvent("may %s? %s: %s", q.text, v.Answer, v.Reason)
	if v.Answer != want {
		g.violations = append(g.violations, fmt.Sprintf("the gate says %s to %s, and should %s: %s", v.Answer, q.text, want, why))
	}
	if v.Answer != quorum.Proceed || q.execute == nil {
		return nil
	}
	g.allowed++
	if err := q.execute(ctx); err != nil {
		return err
	}
	if !g.acceptsWrites(ctx) {
		g.quorumLosses++
		g.violations = append(g.violations, "quorum is lost: nothing can be written any more after the gate let "+q.text)
	}
	return nil
}

// expectedAnswer returns the correct answer and its reason. It uses the actual state of the cluster, which the gate cannot see.
func (g *gateTest) expectedAnswer(q gateRequest) (quorum.Answer, string) {
	all, running := g.voters()
	voters, remaining, healthy := len(all), 0, 0
	for _, m := range all {
		if slices.Contains(q.members, m) {
			continue
		}
		remaining++
		if slices.Contains(running, m) && m != g.unreachable {
			healthy++
		}
	}
	switch {
	case g.isMajorityUnreachable():
		return quorum.Wait, "who asks sees no majority"
	case g.randomMember(func(m *raftMember) bool { return m.listed && m.stray }) != nil:
		return quorum.Wait, "nobody can vouch for a member that is listed"
	case g.randomMember(func(m *raftMember) bool { return m.listed && m.learner }) != nil:
		return quorum.Wait, "there is a learner"
	case slices.ContainsFunc(g.stoppedZones, func(zone string) bool { return !affectsZone(q, zone) }):
		return quorum.Wait, "another zone is in progress"
	case spansZones(q.members):
		return quorum.Refuse, "it concerns two zones"
	case remaining < voters/2+1:
		return quorum.Refuse, fmt.Sprintf("%d of %d voters can never be a majority", remaining, voters)
	case healthy < voters/2+1:
		return quorum.Wait, fmt.Sprintf("%d of %d voters would be healthy", healthy, voters)
	}
	return quorum.Proceed, "nothing speaks against it"
}

// isMajorityUnreachable reports whether the prober cannot reach a majority. The health of every member is then unknown.
func (g *gateTest) isMajorityUnreachable() bool {
	all, running := g.voters()
	reached := slices.DeleteFunc(running, func(m *raftMember) bool { return m == g.unreachable })
	return len(reached) <= len(all)/2
}

func affectsZone(q gateRequest, zone string) bool {
	return slices.ContainsFunc(q.members, func(m *raftMember) bool { return m.zone == zone })
}

func spansZones(out []*raftMember) bool {
	return slices.ContainsFunc(out, func(m *raftMember) bool { return m.zone != out[0].zone })
}
