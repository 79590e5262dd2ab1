package quorum

import (
	"iter"
	"slices"

	"github.com/quorate/quorate/internal/topology"
)

// The tests enumerate all inputs of Decide with up to seven members, except for two symmetries: the order of the members, and the
// names of the three zones. TestNamesAndOrderChangeNothing verifies by brute force that neither affects the result.

var (
	zoneNames   = []string{"a", "b", "c"}
	memberNames = []string{"m0", "m1", "m2", "m3", "m4", "m5", "m6"}
)

// memberKinds returns the six states of a member in each of the three zones, ordered by zone.
func memberKinds() []topology.EtcdMember {
	var all []topology.EtcdMember
	for _, zone := range zoneNames {
		for _, h := range []topology.MemberHealth{topology.MemberUnknown, topology.MemberHealthy, topology.MemberUnhealthy} {
			for _, l := range []bool{false, true} {
				all = append(all, topology.EtcdMember{Zone: zone, Health: h, Learner: l})
			}
		}
	}
	return all
}

// memberListsOf yields every list of exactly n members of the given kinds, ignoring order. It reuses the slice between
// iterations.
func memberListsOf(kinds []topology.EtcdMember, n int) iter.Seq[[]topology.EtcdMember] {
	return func(yield func([]topology.EtcdMember) bool) {
		fillMembers(make([]topology.EtcdMember, n), kinds, 0, 0, yield)
	}
}

// fillMembers fills members[at:] with kinds[from:], so that each multiset is yielded once.
func fillMembers(members []topology.EtcdMember, kinds []topology.EtcdMember, at, from int, yield func([]topology.EtcdMember) bool) bool {
	if at == len(members) {
		return yield(members)
	}
	for k := from; k < len(kinds); k++ {
		members[at] = kinds[k]
		members[at].Name = memberNames[at]
		if !fillMembers(members, kinds, at+1, k, yield) {
			return false
		}
	}
	return true
}

// orderedLists yields every list of exactly n members in every order.
func orderedLists(n int) iter.Seq[[]topology.EtcdMember] {
	all := memberKinds()
	return func(yield func([]topology.EtcdMember) bool) {
		members := make([]topology.EtcdMember, n)
		total := 1
		for range n {
			total *= len(all)
		}
		for number := range total {
			for i := range members {
				members[i] = all[number%len(all)]
				members[i].Name = memberNames[i]
				number /= len(all)
			}
			if !yield(members) {
				return
			}
		}
	}
}

// isCanonical reports whether the list represents all lists that differ from it only in their zone names. In that list, the zones
// are in descending order of their member counts per state.
func isCanonical(members []topology.EtcdMember) bool {
	var counts [3][6]int
	for _, m := range members {
		zone := slices.Index(zoneNames, m.Zone)
		state := 2 * int(m.Health)
		if m.Learner {
			state++
		}
		counts[zone][state]++
	}
	return slices.Compare(counts[0][:], counts[1][:]) >= 0 && slices.Compare(counts[1][:], counts[2][:]) >= 0
}

// zoneSets returns all eight sets of zones.
func zoneSets() [][]string {
	var sets [][]string
	for bits := range 1 << len(zoneNames) {
		var set []string
		for i, z := range zoneNames {
			if bits&(1<<i) != 0 {
				set = append(set, z)
			}
		}
		sets = append(sets, set)
	}
	return sets
}

// candidates yields the sets of members to remove: each single member, and all members of each set of zones, including the empty
// set. Of several adjacent identical members, only the first is yielded alone.
func candidates(members []topology.EtcdMember, out []bool) iter.Seq[[]bool] {
	return func(yield func([]bool) bool) {
		for i := range members {
			if i > 0 && sameKind(members[i-1], members[i]) {
				continue
			}
			clear(out)
			out[i] = true
			if !yield(out) {
				return
			}
		}
		for _, zones := range allZoneSets {
			for i, m := range members {
				out[i] = slices.Contains(zones, m.Zone)
			}
			if !yield(out) {
				return
			}
		}
	}
}

var allZoneSets = zoneSets()

func sameKind(a, b topology.EtcdMember) bool {
	a.Name = b.Name
	return a == b
}

// allInputs yields every input with exactly n members: a cluster, and the members to remove.
func allInputs(n int) iter.Seq2[topology.EtcdCluster, []bool] {
	return func(yield func(topology.EtcdCluster, []bool) bool) {
		out := make([]bool, n)
		for members := range memberListsOf(memberKinds(), n) {
			if !isCanonical(members) {
				continue
			}
			for _, inProgress := range allZoneSets {
				c := topology.EtcdCluster{Name: "main", Members: members, InProgress: inProgress}
				for o := range candidates(members, out) {
					if !yield(c, o) {
						return
					}
				}
			}
		}
	}
}

// singleZoneInputs yields every input that removes any subset of n members of one zone. That zone, another, both or neither are
// in progress. It covers the subsets that candidates omits.
func singleZoneInputs(n int) iter.Seq2[topology.EtcdCluster, []bool] {
	return func(yield func(topology.EtcdCluster, []bool) bool) {
		out := make([]bool, n)
		for members := range memberListsOf(memberKinds()[:6], n) {
			for bits := range 1 << n {
				for i := range out {
					out[i] = bits&(1<<i) != 0
				}
				for _, inProgress := range [][]string{nil, {"a"}, {"b"}, {"a", "b"}} {
					if !yield(topology.EtcdCluster{Name: "main", Members: members, InProgress: inProgress}, out) {
						return
					}
				}
			}
		}
	}
}

// selectByIndex converts one flag for each member into the selector that Decide takes.
func selectByIndex(out []bool) func(topology.EtcdMember) bool {
	return func(m topology.EtcdMember) bool { return out[m.Name[1]-'0'] }
}
