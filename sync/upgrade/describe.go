package upgrade

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired/channel"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/hosts/host"
)

// targets maps each version or image that a pull request proposes to the clusters that get it. It is stored in a hidden comment
// in the pull request's body, so the Git host is the only record of what was declined.
type targets map[string][]string

var targetsComment = regexp.MustCompile(`<!-- quorate:upgrade (\{.*\}) -->`)

func targetsOf(changes []Change) targets {
	t := targets{}
	for _, c := range changes {
		if !slices.Contains(t[c.To], c.Cluster) {
			t[c.To] = append(t[c.To], c.Cluster)
		}
	}
	return t
}

// alreadyProposed reports whether a pull request proposed all of the changes, or newer ones. A closed pull request counts for all
// clusters of its environment, the group in quorate.yaml that it upgrades. A merged one counts only for the clusters that it
// names, so that a revert is respected and a new cluster is still upgraded.
func alreadyProposed(pr host.OwnPullRequest, changes []Change) bool {
	var proposed targets
	if match := targetsComment.FindStringSubmatch(pr.Body); match == nil || json.Unmarshal([]byte(match[1]), &proposed) != nil {
		return false
	}
	return !slices.ContainsFunc(changes, func(c Change) bool {
		for value, clusters := range proposed {
			if isSameOrOlder(c.To, value) && (!pr.Merged || slices.Contains(clusters, c.Cluster)) {
				return false
			}
		}
		return true
	})
}

// isSameOrOlder reports whether value is the same as other or older. Both are versions, or both are images. Versions of different
// minor releases are not comparable, and give false.
func isSameOrOlder(value, other string) bool {
	if minor := semver.MajorMinor(withV(value)); minor != "" {
		return minor == semver.MajorMinor(withV(other)) && semver.Compare(withV(value), withV(other)) <= 0
	}
	return value == other || channel.IsOlderImage(value, other)
}

// maxRows bounds each list in a pull request's body and in a commit message.
const maxRows = 30

// describePullRequest returns the title and the body of the pull request for an environment's edits.
func describePullRequest(environment, branch string, edits Edits) host.Description {
	var versions, goals []string
	var rows [][2]string
	clusters := map[[2]string][]string{}
	for _, c := range edits.Changes {
		row := [2]string{c.From, c.To}
		if clusters[row] == nil {
			rows = append(rows, row)
		}
		if !slices.Contains(clusters[row], c.Cluster) {
			clusters[row] = append(clusters[row], c.Cluster)
		}
		if version := strings.TrimPrefix(c.To, "v"); c.InstanceGroup == "" && !slices.Contains(versions, version) {
			versions = append(versions, version)
		}
	}
	if len(versions) > 0 {
		goals = append(goals, "Kubernetes "+printable.JoinFirst(versions, 3, ", "))
	}
	if slices.ContainsFunc(edits.Changes, func(c Change) bool { return c.InstanceGroup != "" }) {
		goals = append(goals, "new images")
	}
	var body strings.Builder
	body.WriteString("kops's channel recommends these upgrades.\n\n| clusters | from | to |\n| --- | --- | --- |\n")
	for _, row := range rows[:min(len(rows), maxRows)] {
		fmt.Fprintf(&body, "| %s | `%s` | `%s` |\n", printable.JoinFirst(clusters[row], 10, ", "), row[0], row[1])
	}
	if len(edits.Failed) > 0 {
		fmt.Fprintf(&body, "\n**Not included:**\n\n    %s\n", printable.JoinFirst(edits.Failed, maxRows, "\n    "))
	}
	fmt.Fprintf(&body, "\nQuorate updates this pull request until a user pushes to `%s`. Close it to skip these versions; later environments then wait, too.\n", branch)
	encoded, _ := json.Marshal(targetsOf(edits.Changes)) // a map of strings always encodes
	fmt.Fprintf(&body, "\n<!-- quorate:upgrade %s -->\n", encoded)
	name := cmp.Or(printable.Shorten(printable.Line(environment), 60), "clusters")
	return host.Description{Title: fmt.Sprintf("Upgrade %s to %s", name, strings.Join(goals, " and ")), Body: body.String()}
}

func commitMessage(title string, changes []Change) string {
	return title + "\n\n" + printable.JoinFirst(changes, maxRows, "\n") + "\n"
}
