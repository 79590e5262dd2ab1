//go:build integration

package scenario

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

// withWorkerTypes returns the small cluster with a machine type and a mixed instances policy for its workers. policy may be empty.
// Drift is only reported, so that a rollback that counted as drift would block the next commit.
func withWorkerTypes(machineType, policy string) string {
	if policy != "" {
		machineType += "\n  mixedInstancesPolicy: " + policy
	}

	manifest := strings.Replace(small, "t3.medium\n  minSize: 3", machineType+"\n  minSize: 3", 1)
	return annotateCluster(manifest, "drift", "report")
}

func (n *scenario) workerLaunchSettings() topology.LaunchSettings {
	group, _ := topology.Find[topology.AutoScalingGroup](n.last.Planned.State.Topology, topology.AutoScalingGroup{Name: workers}.Ref())
	return group.LaunchSettings()
}

func TestARollbackRestoresTheLaunchSettings(t *testing.T) {
	t.Parallel()

	plain := withWorkerTypes("m5.large", "")
	mixed := withWorkerTypes("m5.large", "{instances: [m5.large, t3.large], spotAllocationStrategy: capacity-optimized}")
	badPlain := withWorkerTypes("c5.large", "")
	badMixed := withWorkerTypes("c5.large", "{instances: [c5.large]}")
	lastSubnet := regexp.MustCompile(`(?s)(minSize: 3.*?)(, |\n +- )us-east-1c`)

	tests := []struct {
		name    string
		before  string
		failing string
		fix     string
	}{
		{
			name:    "a changed policy is restored, and other types alone are a fix",
			before:  mixed,
			failing: badMixed,
			fix:     withWorkerTypes("c5.large", "{instances: [m5.xlarge]}"),
		},
		{
			name:    "an added policy is removed",
			before:  plain,
			failing: badMixed,
			fix:     plain,
		},
		{
			name:    "a removed policy returns",
			before:  mixed,
			failing: badPlain,
			fix:     mixed,
		},
		{
			name:    "a removed subnet returns",
			before:  plain,
			failing: lastSubnet.ReplaceAllString(badPlain, "$1"),
			fix:     plain,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, test.before)
				n.sim.region.SetBootHook(func(launch awssim.Launch) bool { return launch.Type != "c5.large" })
				n.reconcile()
				want := n.workerLaunchSettings()

				failAndRollBack := func(manifest string) {
					n.commitManifest(manifest, "try a type that does not boot")
					n.until("the settings are written", time.Hour, func() bool { return !cmp.Equal(want, n.workerLaunchSettings()) })
					n.until("it has rolled back", time.Hour, n.isHalted)
					if diff := cmp.Diff(want, n.workerLaunchSettings()); diff != "" {
						t.Fatalf("launch settings after the rollback (-want +got):\n%s", diff)
					}
				}
				failAndRollBack(test.failing)
				failAndRollBack(withConfirmation(test.failing, n.awaitRequest(confirm.Retry)))

				n.commitManifest(test.fix, "fix")
				n.until("the fix is applied", time.Hour, n.isConverged)
				n.wantAtRest()
			})
		})
	}
}

func TestAHaltedGroupThatIsDeletedLaunchesNothingThatHasFailed(t *testing.T) {
	t.Parallel()
	lastSubnet := regexp.MustCompile(`(?s)(minSize: 3.*?)(, |\n +- )us-east-1c`)
	correctsDrift := strings.NewReplacer("report", "fix")

	for name, test := range map[string]struct {
		before, failing string
		losesRecord     bool
	}{
		"its policy and its subnets": {
			before:  withWorkerTypes("m5.large", "{instances: [m5.large]}"),
			failing: lastSubnet.ReplaceAllString(withWorkerTypes("c5.large", "{instances: [c5.large]}"), "$1"),
		},
		"its template, without the record": {
			before:      withWorkerTypes("m5.large", ""),
			failing:     withWorkerTypes("c5.large", ""),
			losesRecord: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				n := newScenario(t, correctsDrift.Replace(test.before))
				n.sim.region.SetBootHook(func(launch awssim.Launch) bool { return launch.Type != "c5.large" })
				n.reconcile()
				subnets := len(n.workerLaunchSettings().Subnets)

				n.commitManifest(correctsDrift.Replace(test.failing), "try a type that does not boot")
				n.until("it has rolled back", time.Hour, n.isHalted)
				n.awaitNothingInFlight(30 * time.Minute)

				exists := func() bool {
					return slices.ContainsFunc(n.sim.region.Groups(), func(group awssim.Group) bool { return group.Name == workers })
				}
				for n.deleteGroup(workers); exists(); {
					advance(time.Minute)
				}
				if test.losesRecord {
					n.deleteObjects("rollout.json")
				}
				n.until("the group returns", 10*time.Minute, exists)
				advance(time.Minute)

				returned := n.group(workers)
				if got := strings.Count(*returned.VPCZoneIdentifier, "subnet-"); got != subnets || len(returned.Instances) != 3 {
					t.Errorf("the group has %d subnets and %d instances, want %d and 3", got, len(returned.Instances), subnets)
				}
				for _, instance := range returned.Instances {
					if *instance.InstanceType != "m5.large" {
						t.Errorf("%s has the type %s, which has failed", *instance.InstanceId, *instance.InstanceType)
					}
				}
			})
		})
	}
}

func TestAnotherClientsRollbackIsDrift(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newScenario(t, withWorkerTypes("m5.large", ""))
		n.sim.region.SetBootHook(failBootsOfVersion(2))
		n.commitManifest(withWorkerTypes("c5.large", ""), "a type that does not boot")
		n.reconcileForMinutes(5)

		n.mustCall(n.EC2.CreateLaunchTemplateVersion(t.Context(), &ec2.CreateLaunchTemplateVersionInput{
			LaunchTemplateName: new(workers),
			SourceVersion:      new("1"),
			LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: "m5.large"},
		}))
		n.reconcileForMinutes(5)

		n.wantBlockedBy(condition.DriftConflict)
		if got := n.versions(workers)[0]; !strings.HasPrefix(got, "3 ") {
			t.Errorf("the group and its instances have the versions %s, want it to launch the other client's, 3", got)
		}
	})
}

func TestARevertOfOnlyTheTypesReplacesTheInstanceThatNeverJoined(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		withTypes := func(types string) string {
			return strings.Replace(withWorkerTypes("m5.large", "{instances: ["+types+"]}"), "minSize: 3", "minSize: 4", 1)
		}
		n := newScenario(t, withWorkerTypes("m5.large", "{instances: [m5.large]}"))
		n.runWorkloads()
		n.sim.region.SetBootHook(func(launch awssim.Launch) bool { return launch.Type != "c5.large" })
		hasDeadInstance := func() bool {
			return slices.ContainsFunc(n.sim.region.Instances(), func(i awssim.Instance) bool { return i.Type == "c5.large" && i.State == "running" })
		}

		n.commitManifest(withTypes("c5.large"), "add a worker of a type that does not boot")
		n.until("it is launched", 10*time.Minute, hasDeadInstance)

		n.commitManifest(withTypes("m5.large"), "revert the type")
		n.until("it is replaced", 30*time.Minute, func() bool { return !hasDeadInstance() && n.isConverged() })
	})
}
