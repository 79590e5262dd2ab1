package etcdclient

import (
	"context"
	"errors"
	"fmt"
)

// errNoTransferee: taking the leader out would then start an election that may have no winner.
var errNoTransferee = errors.New("no other voter agrees with the majority and has caught up")

// TransferLeadership moves leadership from the member to another voter that has caught up. It does nothing if the member
// does not lead. attempt counts from 0, and each one picks the next voter: a member can seem healthy and still be unable
// to campaign. A transfer that fails stalls writes until etcd aborts it, so callers must back off.
//
// Writes on their way through a leader that dies are lost until their clients give up waiting, and then a new leader has
// to be elected. A transfer costs neither.
func (p Prober) TransferLeadership(ctx context.Context, c Cluster, member string, attempt int) error {
	s := p.connect(ctx, c)
	defer s.close()
	answers := s.round(ctx)
	now := agreed(answers)
	if now.none() {
		return errors.New("no majority agrees on a leader")
	}
	if now.name(now.leader) != member {
		return nil
	}
	candidates := transferees(c, member, now, answers)
	if len(candidates) == 0 {
		return errNoTransferee
	}
	leader, reachable := s.clients[member]
	if !reachable {
		return fmt.Errorf("member %s leads and has no address", member)
	}
	to := candidates[attempt%len(candidates)]
	ctx, cancel := context.WithTimeout(ctx, p.patience())
	defer cancel()
	if _, err := leader.MoveLeader(ctx, answers[to].id); err != nil {
		return fmt.Errorf("from member %s to %s: %w", member, to, err)
	}
	return nil
}

// transferees are the other voters that have caught up, in the order of the cluster.
func transferees(c Cluster, member string, now view, answers round) (names []string) {
	for _, m := range c.Members {
		a, asked := answers[m.Name]
		if asked && m.Name != member && !a.learner && now.sharedBy(a) && a.applied+maxLag >= now.index && now.name(a.id) == m.Name {
			names = append(names, m.Name)
		}
	}
	return names
}
