package e2e

import (
	"context"
	"fmt"
	"net/url"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// watchRoles follows an upgrade from the first version of each launch template. A group that launches that version needs the
// actions that its role has at the start. Any other needs those that its role has at the end.
func watchRoles(ctx context.Context, clients awsapi.Clients, cluster string) error {
	watching, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	first := readActions(ctx, clients, cluster)
	whileNew := map[string][][]string{}
	fmt.Println("watching")
	for watching.Err() == nil {
		_, launchesNew := readLaunches(ctx, clients)
		last := readActions(ctx, clients, cluster)
		launchesOld, _ := readLaunches(ctx, clients) // groups only move forward, so these also did while the roles were read
		for role, actions := range last {
			if lost := subtractActions(first[role], actions); launchesOld[role] && len(lost) > 0 {
				return fmt.Errorf("a group of %s launches its old template without %v", role, lost)
			}
			if launchesNew[role] {
				whileNew[role] = append(whileNew[role], actions)
			}
		}
		time.Sleep(writeInterval)
	}
	for role, final := range readActions(ctx, clients, cluster) {
		for _, actions := range whileNew[role] {
			if missing := subtractActions(final, actions); len(missing) > 0 {
				return fmt.Errorf("a group of %s launched its new template without %v", role, missing)
			}
		}
		fmt.Printf("%s lost at the end: %v\n", role, subtractActions(first[role], final))
	}
	return nil
}

func subtractActions(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(action string) bool { return slices.Contains(others, action) })
}

var iamAction = regexp.MustCompile(`"([a-z0-9]+:[A-Z][A-Za-z0-9*]+)"\s*[,\]}]`)

// readActions returns the actions in the inline policies of masters and nodes. It reads kops's policy first, because permissions
// move from there into the other.
func readActions(ctx context.Context, clients awsapi.Clients, cluster string) map[string][]string {
	actions := map[string][]string{}
	for _, prefix := range []string{"masters", "nodes"} {
		role := prefix + "." + cluster
		for _, name := range []string{role, topology.RetainedPolicy} {
			policy, err := clients.IAM.GetRolePolicy(ctx, &iam.GetRolePolicyInput{RoleName: &role, PolicyName: &name})
			if awscall.IsNotFound(err) {
				continue
			}
			exitOnError(err)
			document, err := url.QueryUnescape(*policy.PolicyDocument)
			exitOnError(err)
			for _, match := range iamAction.FindAllStringSubmatch(document, -1) {
				actions[prefix] = append(actions[prefix], match[1])
			}
		}
	}
	return actions
}

// readLaunches reports for masters and nodes whether a group launches the first version or can roll back to it, and whether one
// launches a later version.
func readLaunches(ctx context.Context, clients awsapi.Clients) (old, later map[string]bool) {
	old, later = map[string]bool{}, map[string]bool{}
	groups, err := clients.AutoScaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	exitOnError(err)
	for _, g := range groups.AutoScalingGroups {
		role := "nodes"
		if strings.Contains(*g.AutoScalingGroupName, ".masters.") {
			role = "masters"
		}
		live := discovery.GroupOf(g)
		version := live.Version
		if version == topology.LatestVersion && len(g.Instances) > 0 {
			version = *g.Instances[len(g.Instances)-1].LaunchTemplate.Version
		}
		old[role] = old[role] || version == "1" || live.Marks.RolledFrom.Version == "1"
		later[role] = later[role] || version != "1"
	}
	return old, later
}
