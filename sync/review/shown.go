package review

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/sync/hosts/commitstatus"
)

// shown is what a reviewer sees in our comment: a commit, and plans of it that may be
// carried out, their digests by cluster.
type shown struct {
	head  string
	plans map[string]string
	// manifests are the digests of the merge result that was planned, by cluster.
	manifests map[string]string
}

func (f finding) showing() shown {
	s := shown{f.pr.Head, map[string]string{}, map[string]string{}}
	for _, c := range f.touched.changes {
		s.manifests[c.name] = c.want.Digest
	}
	for _, r := range f.rows {
		if r.state == commitstatus.Success && r.plan != "" && clusterName.MatchString(r.name) {
			s.plans[r.name] = r.plan
		}
	}
	return s
}

// mark writes it as hidden text, for [readShown].
func (s shown) mark(b *strings.Builder) {
	fmt.Fprintf(b, "<!-- head %s -->\n", s.head)
	for _, name := range slices.Sorted(maps.Keys(s.plans)) {
		fmt.Fprintf(b, "<!-- plan %s %s %s -->\n", name, s.plans[name], s.manifests[name])
	}
}

var (
	clusterName = regexp.MustCompile(`^[a-z0-9.-]+$`)
	headMark    = regexp.MustCompile(`^<!-- head ([0-9a-f]{40}) -->$`)
	planMark    = regexp.MustCompile(`^<!-- plan ([a-z0-9.-]+) ([0-9a-f]{64}) ([0-9a-f]+) -->$`)
)

// readShown reads the hidden lines at the beginning of a comment, and no further: what follows holds the words
// of others.
func readShown(body string) shown {
	s := shown{plans: map[string]string{}, manifests: map[string]string{}}
	for line := range strings.Lines(body) {
		line = strings.TrimSpace(line)
		switch head, plan := headMark.FindStringSubmatch(line), planMark.FindStringSubmatch(line); {
		case head != nil:
			s.head = head[1]
		case plan != nil:
			s.plans[plan[1]] = plan[2]
			s.manifests[plan[1]] = plan[3]
		case !strings.HasPrefix(line, "<!-- quorate:"):
			return s
		}
	}
	return s
}

// hasOtherMerge reports that the base branch has changed the merge result since the plans were shown.
func (s shown) hasOtherMerge(changes []change) bool {
	return slices.ContainsFunc(changes, func(c change) bool { return s.plans[c.name] != "" && s.manifests[c.name] != c.want.Digest })
}

// lacks names the clusters whose plan was not shown, sorted.
func (s shown) lacks(clusters []string) []string {
	return slices.DeleteFunc(slices.Clone(clusters), func(name string) bool { return s.plans[name] != "" })
}
