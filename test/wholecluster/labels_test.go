//go:build machines

package wholecluster

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/quorate/quorate/internal/topology"
)

// testLabels adds, changes and removes a tag of every group, and a label of the workers.
func (c *cluster) testLabels(t *testing.T) {
	const listPods = "kubectl get pods -A -o 'jsonpath={.items[*].metadata.uid}'"
	nodes := c.nodes(t, "")
	pods := c.run(t, listPods)
	launched := c.host.boots.Load()

	c.checkTeam(t, "", len(nodes))
	for _, team := range []string{"shop", "search", ""} {
		c.spec.Team = team
		c.commit(t, c.spec, "Set the team to "+team)
		c.awaitStatus(t, `^success: `)
		c.checkTeam(t, team, len(nodes))
	}

	if n := c.host.boots.Load() - launched; n > 0 {
		t.Errorf("%d instances were launched; want none", n)
	}
	if diff := cmp.Diff(nodes, c.nodes(t, "")); diff != "" {
		t.Errorf("nodes were replaced (-before +after):\n%s", diff)
	}
	if gone := subtract(strings.Fields(pods), strings.Fields(c.run(t, listPods))); len(gone) > 0 {
		t.Errorf("the pods %v are gone", gone)
	}
}

// checkTeam checks that all nodes have the team, and that neither tool has anything left to change.
func (c *cluster) checkTeam(t *testing.T, team string, nodes int) {
	t.Helper()
	c.checkTeamLabel(t, team)
	c.checkTeamTag(t, team, nodes)

	if plan := c.run(t, "quorate plan clusters --keys-from-state"); !strings.Contains(plan, ": no changes") {
		t.Errorf("the next plan is not empty:\n%s", plan)
	}
	if update := c.run(t, "kops update cluster"); !strings.Contains(update, "No changes need to be applied") {
		t.Errorf("kops would change something:\n%s", update)
	}
}

// checkTeamLabel checks the label of every worker, after kops-controller has had a reason to restore an old one.
func (c *cluster) checkTeamLabel(t *testing.T, want string) {
	t.Helper()

	// kops-controller restores the role in the same patch as any other label that its instance's tags have.
	c.run(t, "kubectl label nodes -l node-role.kubernetes.io/node kops.k8s.io/test=worker node-role.kubernetes.io/node- --overwrite")
	c.run(t, `kubectl wait nodes -l kops.k8s.io/test --timeout 2m --for 'jsonpath={.metadata.labels.node-role\.kubernetes\.io/node}'`)

	var nodes corev1.NodeList
	must(t, json.Unmarshal([]byte(c.run(t, "kubectl get nodes -l node-role.kubernetes.io/node -o json")), &nodes))
	for _, node := range nodes.Items {
		if got := node.Labels["example.com/team"]; got != want {
			t.Errorf("node %s has the team %q; want %q", node.Name, got, want)
		}
	}
}

// checkTeamTag checks both tags on what was launched from the templates: each node's instance, root volume and network interface.
func (c *cluster) checkTeamTag(t *testing.T, want string, nodes int) {
	t.Helper()

	var tags []struct{ ResourceID, Key, Value string }
	list := "aws ec2 describe-tags --region us-east-1 --query Tags --output json" +
		" --filters Name=resource-type,Values=instance,volume,network-interface"
	must(t, json.Unmarshal([]byte(c.run(t, list)), &tags))

	byResource := map[string]topology.Tags{}
	for _, tag := range tags {
		byResource[tag.ResourceID] = byResource[tag.ResourceID].With(topology.Tags{tag.Key: tag.Value})
	}
	maps.DeleteFunc(byResource, func(_ string, tags topology.Tags) bool { return tags[topology.TagGroup] == "" })

	if len(byResource) < 3*nodes {
		t.Errorf("the resources of the groups are %v; want three for each of %d nodes", slices.Sorted(maps.Keys(byResource)), nodes)
	}
	for id, tags := range byResource {
		if tags["team"] != want || tags[topology.TagLabelPrefix+"example.com/team"] != want {
			t.Errorf("%s has the tags %v; want the team %q", id, tags, want)
		}
	}
}
