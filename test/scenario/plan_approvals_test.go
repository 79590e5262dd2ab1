//go:build integration

package scenario

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

var (
	pairCount = flag.Int("pairs", 3, "how many pairs of edits TestAChangeThatWaitsLowersNoApprovals draws")
	firstPair = flag.Int("first-pair", 1, "the seed of its first pair")
)

// An ordinaryEdit sets one thing in the manifests of small to the first or the second of two values. With neither, it is absent.
type ordinaryEdit struct {
	name string
	// anchor is a text of small, and each value takes its place.
	anchor string
	values [2]string
}

func afterLine(name, anchor, first, second string) ordinaryEdit {
	return ordinaryEdit{name: name, anchor: anchor, values: [2]string{anchor + "  " + first + "\n", anchor + "  " + second + "\n"}}
}

func policyFor(action string) string {
	return `additionalPolicies: {node: '[{"Effect":"Allow","Action":["` + action + `"],"Resource":["*"]}]'}`
}

var ordinaryEdits = []ordinaryEdit{
	{name: "more workers", anchor: "maxSize: 6", values: [2]string{"maxSize: 7", "maxSize: 9"}},
	{name: "fewer workers", anchor: "minSize: 3\n  maxSize: 6", values: [2]string{"minSize: 2\n  maxSize: 2", "minSize: 1\n  maxSize: 1"}},
	{name: "the type of the workers", anchor: "t3.medium\n  minSize: 3", values: [2]string{"m5.large\n  minSize: 3", "m5.xlarge\n  minSize: 3"}},
	{name: "the version", anchor: "v1.34.2", values: [2]string{"v1.34.3", "v1.34.4"}},
	{name: "SSH", anchor: "- 10.0.0.0/8", values: [2]string{"- 10.1.0.0/16", "- 0.0.0.0/0"}},
	afterLine("a cost tag", "  channel: stable\n", "cloudLabels: {team: shop}", "cloudLabels: {team: search}"),
	afterLine("a policy", "  cloudProvider: aws\n", policyFor("s3:GetObject"), policyFor("iam:*")),
	afterLine("the metadata service", "  role: Node\n", "instanceMetadata: {httpTokens: optional}", "instanceMetadata: {httpPutResponseHopLimit: 3}"),
	afterLine("a label", "instancegroup: nodes\n", "  team: shop", "  team: search"),
}

// drawPair returns small with one edit, and with a second after that. A third of the second ones edit the same thing, and half of
// those are reverts.
func drawPair(random *rand.Rand) (description, first, second string) {
	one := ordinaryEdits[random.IntN(len(ordinaryEdits))]
	value := random.IntN(2)
	first = strings.Replace(small, one.anchor, one.values[value], 1)

	for {
		other := ordinaryEdits[random.IntN(len(ordinaryEdits))]
		switch draw := random.IntN(6); {
		case draw == 0:
			return one.name + ", then its revert", first, small
		case draw == 1:
			return one.name + ", then another value", first, strings.Replace(small, one.anchor, one.values[1-value], 1)
		case other.name != one.name && strings.Contains(first, other.anchor):
			return one.name + ", then " + other.name, first, strings.Replace(first, other.anchor, other.values[random.IntN(2)], 1)
		}
	}
}

// A delay keeps a manifest from being applied. It returns how the manifests in Git are edited for that.
var delays = []struct {
	name  string
	begin func(n *scenario) (edit func(string) string)
}{
	{name: "a freeze", begin: func(n *scenario) func(string) string {
		n.frozen = true
		return func(manifest string) string { return manifest }
	}},
	{name: "a pause", begin: func(*scenario) func(string) string {
		return func(manifest string) string { return annotateCluster(manifest, "paused", "an incident") }
	}},
	{name: "a halt", begin: func(n *scenario) func(string) string {
		withBadImage := strings.NewReplacer("server-20251001", "server-20260601").Replace
		n.sim.region.SetBootHook(func(launch awssim.Launch) bool { return launch.Version != 2 })
		n.haltAt(withBadImage(small))
		n.sim.region.SetBootHook(func(awssim.Launch) bool { return true })
		return withBadImage
	}},
}

func TestAChangeThatWaitsLowersNoApprovals(t *testing.T) {
	t.Parallel()
	for seed := *firstPair; seed < *firstPair+*pairCount; seed++ {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		description, first, second := drawPair(random)
		delay := delays[seed%len(delays)]

		t.Run(fmt.Sprintf("%d %s during %s", seed, description, delay.name), func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenarioWithBootFiles(t, small)
				inGit := delay.begin(n)
				n.commitManifest(inGit(first), "the first edit")
				n.reconcileForMinutes(2)
				held := n.propose(inGit(first), inGit(second))

				n.frozen = false
				n.commitManifest(first, "let it go on")
				n.until("the first edit is applied", 3*time.Hour, n.isConverged)
				applied := n.propose(first, second)

				wantAllRisks(t, "while the first edit waits", held.Counted(), applied.Counted())
				wantAllRisks(t, "without a look at AWS", applied.Counted(), []diff.Plan{applied.Live.Plan})
				if isFree := strings.HasSuffix(description, "then more workers"); isFree && held.Release == "" {
					wantAllRisks(t, "in place", []diff.Plan{applied.Difference}, held.Counted())
					if risk := held.Difference.Risk(); risk > diff.RiskInPlace {
						t.Errorf("more workers have the risk %s", risk)
					}
				} else if isFree {
					t.Errorf("more workers need the approvals of the whole plan, because the pull request %s", held.Release)
				}
			})
		})
	}
}

// propose plans a pull request.
func (n *scenario) propose(base, merged string) planning.Proposal {
	n.Helper()
	merge := planning.Merge{Base: new(clusterOf(n, base)), Result: clusterOf(n, merged)}

	proposal, err := n.process.planner(n, merge.Result).PlanProposal(n.Context(), merge)
	n.must(err)
	if forbidden := proposal.Live.Plan.Forbidden(); len(forbidden) > 0 {
		n.Fatalf("the pull request is refused: %s", forbidden[0].Reason)
	}
	return proposal
}

// wantAllRisks fails if plans lack a risk of others.
func wantAllRisks(t *testing.T, when string, plans, others []diff.Plan) {
	t.Helper()
	has, missing := map[diff.Risk]int{}, map[diff.Risk]int{}
	for _, plan := range plans {
		maps.Copy(has, plan.Risks())
	}
	for _, plan := range others {
		maps.Copy(missing, plan.Risks())
	}

	maps.DeleteFunc(missing, func(risk diff.Risk, _ int) bool { return has[risk] > 0 })
	if len(missing) > 0 {
		t.Errorf("%s, the pull request needs no approval for %v", when, slices.Sorted(maps.Keys(missing)))
	}
}

// newScenarioWithBootFiles is like [newScenario], with [plainKops].
func newScenarioWithBootFiles(t *testing.T, manifest string) *scenario {
	t.Helper()
	sim := newSim(t)
	n := &scenario{operator: newOperator(t, sim), sim: sim, process: &serviceProcess{region: sim.region}}
	n.process.usePlainKops(t, "us-east-1")

	n.commitManifest(manifest, firstCommit)
	n.until("the cluster is built", 3*time.Hour, n.isConverged)
	return n
}

func TestAClusterOpensNoPortInTheSecurityGroupOfAnother(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, small)
		vpc := n.last.Planned.State.Bindings[topology.Ref{Kind: topology.KindVPC, Name: clusterName}]
		group, err := n.EC2.CreateSecurityGroup(n.Context(), &ec2.CreateSecurityGroupInput{
			GroupName:   new("nodes.prod.example.com"),
			Description: new("Security group for nodes"),
			VpcId:       &vpc,
			TagSpecifications: []ec2types.TagSpecification{{ResourceType: ec2types.ResourceTypeSecurityGroup, Tags: []ec2types.Tag{
				{Key: new(topology.TagCluster), Value: new("prod.example.com")},
				{Key: new(topology.OwnershipTag("prod.example.com")), Value: new("owned")},
			}}},
		})
		n.must(err)

		n.commitManifest(withWorkerSpec(small, "securityGroupOverride: "+*group.GroupId), "use the group of prod")
		n.reconcileForMinutes(2)

		found, err := n.EC2.DescribeSecurityGroups(n.Context(), &ec2.DescribeSecurityGroupsInput{GroupIds: []string{*group.GroupId}})
		n.must(err)
		if rules := found.SecurityGroups[0].IpPermissions; len(rules) > 0 {
			t.Errorf("the group of prod has got %d ingress rules, want none", len(rules))
		}
		n.wantBlockedBy(condition.ClaimConflict)
	})
}
