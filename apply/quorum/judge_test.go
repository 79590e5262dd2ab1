package quorum

import "github.com/quorate/quorate/internal/topology"

// referenceDecide is a slow, independent implementation of Decide. Decide compares a count with the majority. The reference tries
// every subset of the voters, and checks whether it outnumbers the rest. It shares no code with the package, and reads only the
// fields of Cluster.
func referenceDecide(c topology.EtcdCluster, out []bool) Answer {
	for i := range c.Members {
		switch c.Members[i].Health {
		case topology.MemberHealthy, topology.MemberUnhealthy:
		default:
			if !out[i] {
				return Wait
			}
		}
	}
	for i := range c.Members {
		if c.Members[i].Learner {
			return Wait
		}
	}
	touched := map[string]bool{}
	for i, m := range c.Members {
		if out[i] {
			touched[m.Zone] = true
		}
	}
	for _, z := range c.InProgress {
		if !touched[z] {
			return Wait
		}
	}
	if len(touched) > 1 {
		return Refuse
	}
	return referenceVotes(c.Members, out)
}

// referenceVotes searches for a subset of voters that remains and outnumbers the rest, and for one that is also healthy.
func referenceVotes(voters []topology.EtcdMember, out []bool) Answer {
	possible, certain := false, false
	for subset := range 1 << len(voters) {
		inside, outside, stays, healthy := 0, 0, true, true
		for i, m := range voters {
			if subset&(1<<i) == 0 {
				outside++
				continue
			}
			inside++
			stays = stays && !out[i]
			healthy = healthy && m.Health == topology.MemberHealthy
		}
		if inside > outside && stays {
			possible = true
			certain = certain || healthy
		}
	}
	switch {
	case certain:
		return Proceed
	case possible:
		return Wait
	}
	return Refuse
}

// hasMajority reports whether the voters that are up outnumber the other voters.
func hasMajority(c topology.EtcdCluster, up func(i int) bool) bool {
	balance := 0
	for i, m := range c.Members {
		switch {
		case m.Learner:
		case up(i):
			balance++
		default:
			balance--
		}
	}
	return balance > 0
}
