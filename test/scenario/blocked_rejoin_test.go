//go:build integration

package scenario

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/condition"
)

// workerTemplate returns what the workers launch, and whether that has the CA which the cluster signs with.
func (n keyScenario) workerTemplate() (_ *ec2types.ResponseLaunchTemplateData, canJoin bool) {
	n.Helper()
	out, err := n.EC2.DescribeLaunchTemplateVersions(n.Context(), &ec2.DescribeLaunchTemplateVersionsInput{
		LaunchTemplateId: n.group(workers).LaunchTemplate.LaunchTemplateId, Versions: []string{"$Latest"},
	})
	n.must(err)

	template := out.LaunchTemplateVersions[0].LaunchTemplateData
	userData, _ := base64.StdEncoding.DecodeString(aws.ToString(template.UserData))
	_, keys, _ := n.readKeyset("kubernetes-ca")
	return template, strings.Contains(string(userData), "# kubernetes-ca signs with "+keys.Primary+"\n")
}

func TestAFreezeLeavesNoGroupWithATemplateThatCannotJoin(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := newKeyScenario(t, small)
		n.runKops("add")
		n.reconcile()
		n.rollUntil("every node trusts the new CA", n.isConverged)

		before, _ := n.workerTemplate()
		n.runKops("promote")
		n.until("the last old control-plane node is gone", 4*time.Hour, func() bool {
			return len(n.last.Planned.Input(n.want).ListShutOut()) > 0
		})

		// A later commit adds a worker, and changes what the workers launch.
		later := withWorkerSpec(n.manifest, "detailedInstanceMonitoring: true")
		later = strings.Replace(later, "minSize: 3", "minSize: 4", 1)
		n.commitFrozen(later)
		n.annotate("paused", "an incident")
		n.reconcileForMinutes(20)
		if _, canJoin := n.workerTemplate(); canJoin || !n.shows(condition.PauseShutsOut)() {
			t.Fatalf("in the pause, written = %t, and the conditions are %v", canJoin, n.last.Status.Conditions)
		}

		n.restart()
		n.annotate("paused", "")
		n.reconcileForMinutes(20)

		after, canJoin := n.workerTemplate()
		if !canJoin {
			t.Fatalf("new workers cannot join; reported reasons:\n%s", strings.Join(n.reasons, "\n"))
		}
		if aws.ToBool(after.Monitoring.Enabled) != aws.ToBool(before.Monitoring.Enabled) {
			t.Error("the template has an edit of the frozen commit")
		}

		// The version that the group launches comes first.
		versions := strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(n.versions(workers)[0]))
		isOld := func(version string) bool { return version != versions[0] }
		if added := slices.DeleteFunc(slices.Clone(versions[1:]), isOld); len(added) != 1 || len(versions[1:]) != 4 {
			t.Errorf("the versions are %v, want three old workers and a new one", versions)
		}
		if count := n.countCordoned(); count > 0 {
			t.Errorf("%d nodes are cordoned during the freeze", count)
		}

		n.frozen = false
		n.rollUntil("the later commit is applied", n.isConverged)
	})
}
