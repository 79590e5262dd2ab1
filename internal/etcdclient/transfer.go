package etcdclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/internal/etcdstatus"
)

// maxTransfereeBacklog is how many of its own committed entries a new leader may have yet to apply. etcd expects some tens in a
// healthy member. It is stricter than [maxLag], because a transfer can pick another member or another moment.
const maxTransfereeBacklog = 100

// errNoTransferee means that no member could take over. Removing the leader would then start an election that may have no
// winner.
var errNoTransferee = errors.New("no other voter agrees with the majority and has caught up")

// TransferLeadership moves leadership from the member to another voter that has caught up. It does nothing if the member
// does not lead. attempt counts from 0, and each one picks the next voter: a member can seem healthy and still be unable
// to campaign. A transfer that fails stalls writes until etcd aborts it, so callers must back off.
//
// If a leader dies instead, the writes in flight hang until their clients time out, and an election follows. A transfer
// avoids both.
func (p Prober) TransferLeadership(ctx context.Context, cluster etcdstatus.Cluster, member string, attempt int) error {
	s := p.connect(ctx, cluster)
	defer s.close()

	answers := s.probeAll(ctx)
	current := findConsensus(answers)
	if current.isZero() {
		return errors.New("no majority agrees on a leader")
	}
	if current.memberName(current.leader) != member {
		return nil
	}

	candidates := findTransferees(cluster, member, current, answers)
	if len(candidates) == 0 {
		return errNoTransferee
	}
	leader, reachable := s.clients[member]
	if !reachable {
		return fmt.Errorf("member %s is the leader, but has no address", member)
	}

	ctx, cancel := context.WithTimeout(ctx, p.requestTimeout())
	defer cancel()

	transferee := candidates[attempt%len(candidates)]
	if _, err := leader.MoveLeader(ctx, answers[transferee].id); err != nil {
		return fmt.Errorf("member %s did not hand over to member %s: %w", member, transferee, err)
	}
	return nil
}

// findTransferees returns the other voters that agree with the majority and have caught up, in the order of cluster.Members.
func findTransferees(cluster etcdstatus.Cluster, leader string, current consensus, answers round) (names []string) {
	for _, candidate := range cluster.Members {
		answer, asked := answers[candidate.Name]
		if !asked || candidate.Name == leader || answer.learner {
			continue
		}
		caughtUp := answer.applied+maxTransfereeBacklog >= answer.index && answer.applied+maxLag >= current.index
		if current.isSharedBy(answer) && caughtUp && current.memberName(answer.id) == candidate.Name {
			names = append(names, candidate.Name)
		}
	}
	return names
}
