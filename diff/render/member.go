package render

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

func replacesMember(c diff.Change) bool { return c.Member != nil }

// memberPhrases returns phrases for the plan's one-line description. They name the control-plane nodes that move to another zone,
// and count the etcd volumes that are replaced within their zone.
func (p Plan) memberPhrases() []string {
	var phrases []string
	withinZone := 0
	for _, line := range p.Lines {
		member := line.Change.Member
		if member == nil {
			continue
		}

		if line.Change.Has("zone") {
			phrases = append(phrases, fmt.Sprintf("move the control-plane node in %s to %s", member.From.Zones[0], member.To.Zones[0]))
		} else {
			withinZone++
		}
	}

	if withinZone > 0 {
		phrases = append(phrases, "replace "+printable.Count(withinZone, "etcd volume"))
	}
	return slices.Compact(phrases) // the volumes of one node move together
}

// countMemberNodes counts the control-plane nodes whose etcd members get new, empty volumes.
func (p Plan) countMemberNodes() int {
	groups := map[string]bool{}
	for _, l := range p.Lines {
		if replacesMember(l.Change) {
			groups[l.Change.Member.From.Name] = true
		}
	}
	return len(groups)
}

// memberAvailability returns the text for the Availability row of a plan's overview table, when the plan replaces an etcd member:
// how many members run meanwhile.
func (p Plan) memberAvailability() string {
	members := 0
	for _, l := range p.Lines {
		if old, ok := l.Change.Have.(topology.Volume); ok && replacesMember(l.Change) {
			members = len(old.Members)
		}
	}

	text := fmt.Sprintf("etcd runs on %d of %d members until a new one has copied the data.", members-1, members)
	return text + p.apiDowntimeNote()
}

// canReplaceMember reports whether c changes a volume of an etcd cluster that is large enough to have a member replaced.
func canReplaceMember(c diff.Change) bool {
	old, _ := c.Have.(topology.Volume)
	return len(old.Members) >= diff.MinMembersToReplace
}
