package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/apply/quorum"
)

type question struct {
	text string
	ask  func(quorum.Cluster) quorum.Verdict
	out  []*ringSeat
	do   func(context.Context) error
}

func (g *gatekeeping) askMember(ctx context.Context) error {
	s := g.any(func(s *ringSeat) bool { return s.listed && !s.stray })
	return g.takeOut(ctx, "member "+s.name, []*ringSeat{s})
}

func (g *gatekeeping) askZone(ctx context.Context) error { return g.askOf(ctx, 1) }

func (g *gatekeeping) askZones(ctx context.Context) error { return g.askOf(ctx, 2) }

func (g *gatekeeping) askNobody(ctx context.Context) error {
	return g.put(ctx, question{text: "the cluster as it stands", ask: func(c quorum.Cluster) quorum.Verdict {
		return quorum.Decide(c, func(quorum.Member) bool { return false })
	}})
}

func (g *gatekeeping) askOf(ctx context.Context, n int) error {
	var some []string
	for _, i := range g.rng.Perm(len(g.seats)) {
		if s := g.seats[i]; s.listed && !s.stray && !slices.Contains(some, s.zone) && len(some) < n {
			some = append(some, s.zone)
		}
	}
	var out []*ringSeat
	for _, s := range g.seats {
		if s.listed && !s.stray && slices.Contains(some, s.zone) {
			out = append(out, s)
		}
	}
	return g.takeOut(ctx, "zones "+strings.Join(some, " "), out)
}

func (g *gatekeeping) takeOut(ctx context.Context, text string, out []*ringSeat) error {
	return g.put(ctx, question{text: text + " out", out: out, ask: func(c quorum.Cluster) quorum.Verdict {
		return quorum.Decide(c, func(m quorum.Member) bool {
			return slices.ContainsFunc(out, func(s *ringSeat) bool { return s.name == m.Name })
		})
	}, do: func(context.Context) error {
		for _, s := range out {
			g.stop(s)
			if !slices.Contains(g.out, s.zone) {
				g.out = append(g.out, s.zone)
			}
		}
		return nil
	}})
}

const (
	// patientTries take some five seconds.
	patientTries = 40
	// overloadLimit is how long a question waits for a computer that is too busy to run the members.
	overloadLimit = 10 * time.Minute
)

// answer asks until the gate agrees with the truth or says yes. Doubt may end when the members have a leader again, and a
// yes is final. A try does not count if this process, which runs the members, was late: the gate is right to doubt then.
func (g *gatekeeping) answer(ctx context.Context, q question, truth quorum.Answer) (v quorum.Verdict, err error) {
	for tries, began := 0, time.Now(); tries < patientTries; {
		if longestStall(func() { v = q.ask(g.observe(ctx)) }) < ringElection/4 {
			tries++
		}
		if v.Answer == truth || v.Answer == quorum.Proceed {
			break
		}
		if time.Since(began) > overloadLimit {
			return v, errors.New("this computer is too busy to judge the gate: lower -at-once")
		}
	}
	return v, nil
}

// longestStall runs f, and returns the longest time between two beats of this process meanwhile.
func longestStall(f func()) (longest time.Duration) {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	for last := time.Now(); ; last = time.Now() {
		select {
		case <-done:
			return max(longest, time.Since(last))
		case <-time.After(beat):
			longest = max(longest, time.Since(last))
		}
	}
}

// put asks the gate, compares with the truth, and does what the gate lets happen.
func (g *gatekeeping) put(ctx context.Context, q question) error {
	g.asked++
	truth, why := g.truth(q)
	v, err := g.answer(ctx, q, truth)
	if err != nil {
		return err
	}
	g.tell("may %s? %s: %s", q.text, v.Answer, v.Reason)
	if v.Answer != truth {
		g.broken = append(g.broken, fmt.Sprintf("the gate says %s to %s, and should %s: %s", v.Answer, q.text, truth, why))
	}
	if v.Answer != quorum.Proceed || q.do == nil {
		return nil
	}
	g.let++
	if err := q.do(ctx); err != nil {
		return err
	}
	if !g.writes(ctx) {
		g.lost++
		g.broken = append(g.broken, "quorum is lost: nothing can be written any more after the gate let "+q.text)
	}
	return nil
}

// truth is the answer from what really is, which the gate does not see.
func (g *gatekeeping) truth(q question) (quorum.Answer, string) {
	all, running := g.voters()
	voters, stay, healthy := len(all), 0, 0
	for _, s := range all {
		if slices.Contains(q.out, s) {
			continue
		}
		stay++
		if slices.Contains(running, s) && s != g.cut {
			healthy++
		}
	}
	switch {
	case g.blind():
		return quorum.Wait, "who asks sees no majority"
	case g.any(func(s *ringSeat) bool { return s.listed && s.stray }) != nil:
		return quorum.Wait, "nobody can vouch for a member that is listed"
	case g.any(func(s *ringSeat) bool { return s.listed && s.learner }) != nil:
		return quorum.Wait, "there is a learner"
	case slices.ContainsFunc(g.out, func(zone string) bool { return !concerns(q, zone) }):
		return quorum.Wait, "another zone is in progress"
	case spans(q.out):
		return quorum.Refuse, "it concerns two zones"
	case stay < voters/2+1:
		return quorum.Refuse, fmt.Sprintf("%d of %d voters can never be a majority", stay, voters)
	case healthy < voters/2+1:
		return quorum.Wait, fmt.Sprintf("%d of %d voters would be healthy", healthy, voters)
	}
	return quorum.Proceed, "nothing speaks against it"
}

// blind reports whether the members that who asks can reach are no majority: then every health is unknown.
func (g *gatekeeping) blind() bool {
	all, running := g.voters()
	reached := slices.DeleteFunc(running, func(s *ringSeat) bool { return s == g.cut })
	return len(reached) <= len(all)/2
}

func concerns(q question, zone string) bool {
	return slices.ContainsFunc(q.out, func(s *ringSeat) bool { return s.zone == zone })
}

func spans(out []*ringSeat) bool {
	return slices.ContainsFunc(out, func(s *ringSeat) bool { return s.zone != out[0].zone })
}
