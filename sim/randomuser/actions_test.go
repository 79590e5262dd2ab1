//go:build soak

package randomuser

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/sim/awssim"
)

// actions are what the user can do, with their weights. Expensive actions are rare. Each gets its own random source, so that
// the numbers it consumes do not change the seed's later actions.
var actions = []struct {
	weight int
	do     func(*testEnv, *rand.Rand)
}{
	{6, edit("resizes the workers", func(t *tree) { t.workerMax = toggle(t.workerMax, 2, 3) })},
	{4, edit("changes the workers' type", func(t *tree) { t.workerType = toggle(t.workerType, "t3.medium", "m5.large") })},
	{2, edit("changes the control plane's type", func(t *tree) { t.controlPlaneType = toggle(t.controlPlaneType, "t3.medium", "m5.large") })},
	{5, edit("adds or deletes spare.yaml", func(t *tree) { t.spare = !t.spare })},
	{5, edit("moves spare.yaml between folders, or adds it", func(t *tree) { t.spareMoved, t.spare = t.spare && !t.spareMoved, true })},
	{2, edit("deletes or restores cluster.yaml", func(t *tree) { t.clusterDeleted = !t.clusterDeleted })},
	{2, edit("deletes or restores all manifests", func(t *tree) { t.allDeleted = !t.allDeleted })},
	{7, (*testEnv).makeTypo},
	{6, (*testEnv).revert},
	{4, (*testEnv).forcePush},
	{6, (*testEnv).resizeManually},
	{4, (*testEnv).retagManually},
	{2, (*testEnv).runKops},
	{2, (*testEnv).simulateOlderKops},
	{3, (*testEnv).togglePauseAnnotation},
	{4, (*testEnv).togglePauseCommand},
	{6, (*testEnv).restart},
	{6, (*testEnv).loseInstance},
}

func chooseAction(random *rand.Rand) func(*testEnv, *rand.Rand) {
	var weighted []func(*testEnv, *rand.Rand)
	for _, a := range actions {
		for range a.weight {
			weighted = append(weighted, a.do)
		}
	}
	return choose(random, weighted...)
}

func choose[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func edit(what string, change func(*tree)) func(*testEnv, *rand.Rand) {
	return func(e *testEnv, _ *rand.Rand) { e.edit(what, change) }
}

func (e *testEnv) edit(what string, change func(*tree)) {
	next := e.head()
	change(&next)
	e.commit(what, next)
}

func (e *testEnv) makeTypo(random *rand.Rand) {
	mistake := choose(random, typos...)
	e.edit(fmt.Sprintf("writes %q in %s", mistake.wrong, mistake.file), func(t *tree) { t.typo = mistake })
}

func (e *testEnv) revert(*rand.Rand) {
	e.commit("reverts the last commit", e.commits[max(0, len(e.commits)-2)])
}

// forcePush replaces the last commit by one with the content of the commit before.
func (e *testEnv) forcePush(*rand.Rand) {
	e.mustRun("git", "-C", "clone", "reset", "-q", "--hard", "HEAD~1")
	earlier := e.commits[max(0, len(e.commits)-2)]
	e.commits = e.commits[:len(e.commits)-1]
	e.commit("force-pushes the last commit away", earlier, "--force")
}

func (e *testEnv) recordManualChange(what string, isPresent func() bool) {
	e.logEvent("%s", what)
	e.manualChanges[what], e.converged = isPresent, false
}

const resized = "sets the workers' maximum to 9 in AWS"

func (e *testEnv) resizeManually(*rand.Rand) {
	_, err := autoscaling.NewFromConfig(e.aws).UpdateAutoScalingGroup(e.t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String("nodes." + clusterName), MaxSize: aws.Int32(9),
	})
	e.must(err)
	e.recordManualChange(resized, func() bool { return e.groupMaxima()["nodes"] == 9 })
}

func (e *testEnv) retagManually(*rand.Rand) {
	subnet := func() awssim.Item {
		all := e.Region.Inventory()
		return all[slices.IndexFunc(all, func(item awssim.Item) bool { return item.Type == "subnet" })]
	}
	_, err := ec2.NewFromConfig(e.aws).CreateTags(e.t.Context(), &ec2.CreateTagsInput{
		Resources: []string{subnet().ID}, Tags: []ec2types.Tag{{Key: aws.String("SubnetType"), Value: aws.String("Secret")}},
	})
	e.must(err)
	e.recordManualChange("changes a tag of a subnet in AWS", func() bool { return subnet().Tags["SubnetType"] == "Secret" })
}

// runKops adds a group with the real kops, which also reverts the user's other manual changes. Like a careful operator, the
// user does so only on a converged cluster.
func (e *testEnv) runKops(*rand.Rand) {
	if e.awaitReaction(); !e.converged {
		e.logEvent("does not run kops, because the cluster has not converged")
		return
	}
	e.must(os.WriteFile(filepath.Join(e.dir, "laptop.yaml"), []byte(groupManifest("laptop", "t3.medium", 0, 1)), 0o600))
	e.logEvent("runs kops")
	e.mustRun(e.kops, "replace", "--force", "-f", "laptop.yaml")
	// The service may be deleting the group while kops still works on it.
	output, ok := e.run(e.kops, "update", "cluster", clusterName, "--yes", "--create-kube-config=false")
	if e.logEvent("    kops update succeeds: %t", ok); !ok && e.head().drift != "fix" {
		e.t.Fatalf("kops no longer works on the cluster:\n%s", output)
	}
	clear(e.manualChanges)
	e.recordManualChange("has added the group laptop with kops", func() bool { return e.groupMaxima()["laptop"] > 0 })
}

// simulateOlderKops writes the version marker of an older kops to the state store.
func (e *testEnv) simulateOlderKops(*rand.Rand) {
	client := s3.NewFromConfig(e.aws, func(o *s3.Options) { o.UsePathStyle = true })
	_, err := client.PutObject(e.t.Context(), &s3.PutObjectInput{Bucket: aws.String(bucket), Key: aws.String(clusterName + "/kops-version.txt"), Body: strings.NewReader("1.34.0")})
	e.must(err)
	e.logEvent("writes the state store with kops 1.34.0")
	e.converged = false
}

func (e *testEnv) togglePauseAnnotation(*rand.Rand) {
	if e.head().paused != "" {
		e.edit("removes quorate.dev/paused", func(t *tree) { t.paused = "" })
		return
	}
	wasConverged := e.converged
	e.edit("sets quorate.dev/paused", func(t *tree) { t.paused = "lunch" })
	if wasConverged {
		e.await("the pause to be shown", func(v view) bool { return strings.Contains(v.statuses, "paused: lunch") || v.applied() })
		e.setFrozen(true)
	}
}

func (e *testEnv) togglePauseCommand(*rand.Rand) {
	if e.pausedCLI = !e.pausedCLI; e.pausedCLI {
		e.mustRun("quorate", "pause", clusterName, "--state-store", "s3://"+bucket, "--reason", "incident")
		e.logEvent("runs quorate pause")
		e.setFrozen(e.converged)
	} else {
		e.setFrozen(false)
		// It exits with 1 while the last accepted manifests have the annotation.
		if output, ok := e.run("quorate", "resume", clusterName, "--state-store", "s3://"+bucket); !ok && !strings.Contains(output, "still paused by the annotation") {
			e.t.Fatalf("quorate resume failed:\n%s", output)
		}
		e.logEvent("runs quorate resume")
	}
	e.converged = false
}

func (e *testEnv) setFrozen(frozen bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.frozen = frozen
}

func (e *testEnv) restart(random *rand.Rand) {
	signal, deleteState := choose(random, syscall.SIGTERM, syscall.SIGTERM, syscall.SIGKILL), random.IntN(3) == 0
	e.stopService(signal)
	e.logEvent("restarts the service (%s; state directory deleted: %t)", signal, deleteState)
	if deleteState {
		e.must(os.RemoveAll(filepath.Join(e.dir, "state")))
	}
	e.startService()
}

// loseInstance terminates an instance. On a converged cluster it may be a control-plane node, and AWS has no capacity for a
// replacement until the faults end. The chaos suite covers the loss of a control-plane node during a rollout.
func (e *testEnv) loseInstance(random *rand.Rand) {
	group := choose(random, "nodes", "master-"+choose(random, zones...))
	if !e.converged {
		group = "nodes"
	}
	live := e.liveInstances()
	i := slices.IndexFunc(live, func(i awssim.Instance) bool { return groupOf(i) == group })
	if i < 0 {
		return
	}
	id := live[i].ID
	if e.converged {
		e.outage = true
		e.Region.SetLaunchHook(func(l awssim.Launch) (fate awssim.LaunchOutcome) {
			if strings.HasPrefix(l.Template, group+".") {
				fate = awssim.NoCapacity
			}
			return fate
		})
	}
	e.logEvent("loses %s of %s (no capacity for another: %t)", id, group, e.outage)
	_, err := ec2.NewFromConfig(e.aws).TerminateInstances(e.t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{id}})
	e.must(err)
	e.await("the instance to be gone", func(view) bool {
		return !slices.ContainsFunc(e.Region.Instances(), func(i awssim.Instance) bool { return i.ID == id && i.State != "terminated" })
	})
	if e.converged {
		if output, healthy := e.run("quorate", "check", "clone/"+homeFolder, "--without", "backups,certificates"); healthy {
			e.t.Fatalf("quorate check succeeded although an instance is missing, want it to fail:\n%s", output)
		}
	}
	e.converged = false
}
