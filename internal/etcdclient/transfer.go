package etcdclient

import (
	"context"
	"errors"
	"fmt"
)

// errNoTransferee means that no member could take over. Removing the leader would then start an election that may have no
// winner.
var errNoTransferee = errors.New("no other voter agrees with the majority and has caught up")

// TransferLeadership moves leadership from the member to another voter that has caught up. It does nothing if the member
// does not lead. attempt counts from 0, and each one picks the next voter: a member can seem healthy and still be unable
// to campaign. A transfer that fails stalls writes until etcd aborts it, so callers must back off.
//
// If a leader dies instead, the writes in flight hang until their clients time out, and an election follows. A transfer
// avoids both.
func (p Prober) TransferLeadership(ctx context.Context, c Cluster, member string, attempt int) error {
	s := p.connect(ctx, c)
	defer s.close()

	answers := s.probeAll(ctx)
	current := findConsensus(answers)
	if current.isZero() {
		return errors.New("no majority agrees on a leader")
	}
	if current.memberName(current.leader) != member {
		return nil
	}

	candidates := findTransferees(c, member, current, answers)
	if len(candidates) == 0 {
		return errNoTransferee
	}
	leader, reachable := s.clients[member]
	if !reachable {
		return fmt.Errorf("member %s leads and has no address", member)
	}

	to := candidates[attempt%len(candidates)]
	ctx, cancel := context.WithTimeout(ctx, p.requestTimeout())
	defer cancel()
	if _, err := leader.MoveLeader(ctx, answers[to].id); err != nil {
		return fmt.Errorf("from member %s to %s: %w", member, to, err)
	}
	return nil
}

// findTransferees returns the other voters that agree with the majority and have caught up, in the order of c.Members.
func findTransferees(c Cluster, member string, current consensus, answers round) (names []string) {
	for _, m := range c.Members {
		a, asked := answers[m.Name]
		if !asked || m.Name == member || a.learner {
			continue
		}
		caughtUp := a.applied+maxLag >= current.index
		if current.isSharedBy(a) && caughtUp && current.memberName(a.id) == m.Name {
			names = append(names, m.Name)
		}
	}
	return names
}
