//go:build integration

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

// actions are what the user can do, with their weights. Costly ones are rare. Each gets a random source of its own, so
// that what it draws does not change the later actions of the seed.
var actions = []struct {
	weight int
	do     func(*world, *rand.Rand)
}{
	{6, edit("resizes the workers", func(t *tree) { t.workerMax = other(t.workerMax, 2, 3) })},
	{4, edit("changes the workers' type", func(t *tree) { t.workerType = other(t.workerType, "t3.medium", "m5.large") })},
	{2, edit("changes the control plane's type", func(t *tree) { t.controlPlaneType = other(t.controlPlaneType, "t3.medium", "m5.large") })},
	{5, edit("adds or deletes spare.yaml", func(t *tree) { t.spare = !t.spare })},
	{5, edit("moves spare.yaml between folders, or adds it", func(t *tree) { t.spareMoved, t.spare = t.spare && !t.spareMoved, true })},
	{2, edit("deletes or restores cluster.yaml", func(t *tree) { t.clusterDeleted = !t.clusterDeleted })},
	{2, edit("deletes or restores all manifests", func(t *tree) { t.allDeleted = !t.allDeleted })},
	{7, (*world).makeTypo},
	{6, (*world).revert},
	{4, (*world).forcePush},
	{6, (*world).resizeByHand},
	{4, (*world).retagByHand},
	{2, (*world).runKops},
	{2, (*world).runAnotherKops},
	{3, (*world).togglePauseAnnotation},
	{4, (*world).togglePauseCommand},
	{6, (*world).restart},
	{6, (*world).loseInstance},
}

func chooseAction(random *rand.Rand) func(*world, *rand.Rand) {
	var weighted []func(*world, *rand.Rand)
	for _, a := range actions {
		for range a.weight {
			weighted = append(weighted, a.do)
		}
	}
	return choose(random, weighted...)
}

func choose[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func edit(what string, change func(*tree)) func(*world, *rand.Rand) {
	return func(w *world, _ *rand.Rand) { w.edit(what, change) }
}

func (w *world) edit(what string, change func(*tree)) {
	next := w.head()
	change(&next)
	w.commit(what, next)
}

func (w *world) makeTypo(random *rand.Rand) {
	mistake := choose(random, typos...)
	w.edit(fmt.Sprintf("writes %q in %s", mistake.wrong, mistake.file), func(t *tree) { t.typo = mistake })
}

func (w *world) revert(*rand.Rand) {
	w.commit("reverts the last commit", w.commits[max(0, len(w.commits)-2)])
}

// forcePush replaces the last commit by one with the content of the commit before.
func (w *world) forcePush(*rand.Rand) {
	w.mustRun("git", "-C", "clone", "reset", "-q", "--hard", "HEAD~1")
	earlier := w.commits[max(0, len(w.commits)-2)]
	w.commits = w.commits[:len(w.commits)-1]
	w.commit("force-pushes the last commit away", earlier, "--force")
}

func (w *world) tamper(what string, isThere func() bool) {
	w.tell("%s", what)
	w.tampering[what], w.settled = isThere, false
}

const resized = "sets the workers' maximum to 9 in AWS"

func (w *world) resizeByHand(*rand.Rand) {
	_, err := autoscaling.NewFromConfig(w.aws).UpdateAutoScalingGroup(w.t.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String("nodes." + clusterName), MaxSize: aws.Int32(9),
	})
	w.must(err)
	w.tamper(resized, func() bool { return w.groupMaxima()["nodes"] == 9 })
}

func (w *world) retagByHand(*rand.Rand) {
	subnet := func() awssim.Item {
		all := w.Region.Inventory()
		return all[slices.IndexFunc(all, func(item awssim.Item) bool { return item.Type == "subnet" })]
	}
	_, err := ec2.NewFromConfig(w.aws).CreateTags(w.t.Context(), &ec2.CreateTagsInput{
		Resources: []string{subnet().ID}, Tags: []ec2types.Tag{{Key: aws.String("SubnetType"), Value: aws.String("Secret")}},
	})
	w.must(err)
	w.tamper("changes a tag of a subnet in AWS", func() bool { return subnet().Tags["SubnetType"] == "Secret" })
}

// runKops adds a group with the real kops, which also undoes the user's other changes by hand. Like a careful operator,
// the user does so only on a converged cluster.
func (w *world) runKops(*rand.Rand) {
	if w.watch(); !w.settled {
		w.tell("does not run kops, because the cluster has not converged")
		return
	}
	w.must(os.WriteFile(filepath.Join(w.dir, "laptop.yaml"), []byte(groupManifest("laptop", "t3.medium", 0, 1)), 0o600))
	w.tell("runs kops")
	w.mustRun(w.kops, "replace", "--force", "-f", "laptop.yaml")
	// The service may be deleting the group while kops still works on it.
	output, ok := w.run(w.kops, "update", "cluster", clusterName, "--yes", "--create-kube-config=false")
	if w.tell("    kops update succeeds: %t", ok); !ok && w.head().drift != "fix" {
		w.t.Fatalf("kops no longer works on the cluster:\n%s", output)
	}
	clear(w.tampering)
	w.tamper("has added the group laptop with kops", func() bool { return w.groupMaxima()["laptop"] > 0 })
}

// runAnotherKops leaves what an older kops does in the state store.
func (w *world) runAnotherKops(*rand.Rand) {
	client := s3.NewFromConfig(w.aws, func(o *s3.Options) { o.UsePathStyle = true })
	_, err := client.PutObject(w.t.Context(), &s3.PutObjectInput{Bucket: aws.String(bucket), Key: aws.String(clusterName + "/kops-version.txt"), Body: strings.NewReader("1.34.0")})
	w.must(err)
	w.tell("writes the state store with kops 1.34.0")
	w.settled = false
}

func (w *world) togglePauseAnnotation(*rand.Rand) {
	if w.head().paused != "" {
		w.edit("removes quorate.dev/paused", func(t *tree) { t.paused = "" })
		return
	}
	idle := w.settled
	w.edit("sets quorate.dev/paused", func(t *tree) { t.paused = "lunch" })
	if idle {
		w.await("the pause to be shown", func(v view) bool { return strings.Contains(v.statuses, "paused: lunch") || v.applied() })
		w.freeze(true)
	}
}

func (w *world) togglePauseCommand(*rand.Rand) {
	if w.pausedCLI = !w.pausedCLI; w.pausedCLI {
		w.mustRun("quorate", "pause", clusterName, "--state-store", "s3://"+bucket, "--reason", "incident")
		w.tell("runs quorate pause")
		w.freeze(w.settled)
	} else {
		w.freeze(false)
		// It exits with 1 while the last accepted manifests have the annotation.
		if output, ok := w.run("quorate", "resume", clusterName, "--state-store", "s3://"+bucket); !ok && !strings.Contains(output, "still paused by the annotation") {
			w.t.Fatalf("quorate resume failed:\n%s", output)
		}
		w.tell("runs quorate resume")
	}
	w.settled = false
}

func (w *world) freeze(frozen bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.frozen = frozen
}

func (w *world) restart(random *rand.Rand) {
	signal, forget := choose(random, syscall.SIGTERM, syscall.SIGTERM, syscall.SIGKILL), random.IntN(3) == 0
	w.stopService(signal)
	w.tell("restarts the service (%s; state directory deleted: %t)", signal, forget)
	if forget {
		w.must(os.RemoveAll(filepath.Join(w.dir, "state")))
	}
	w.startService()
}

// loseInstance terminates one. On a converged cluster it may be a control-plane node, and AWS has no capacity for its
// successor until the faults end. Losing one in the middle of a rollout is the chaos suite's part.
func (w *world) loseInstance(random *rand.Rand) {
	group := choose(random, "nodes", "master-"+choose(random, zones...))
	if !w.settled {
		group = "nodes"
	}
	live := w.liveInstances()
	i := slices.IndexFunc(live, func(i awssim.Instance) bool { return groupOf(i) == group })
	if i < 0 {
		return
	}
	id := live[i].ID
	if w.settled {
		w.outage = true
		w.Region.SetLaunches(func(l awssim.Launch) (fate awssim.LaunchFate) {
			if strings.HasPrefix(l.Template, group+".") {
				fate = awssim.NoCapacity
			}
			return fate
		})
	}
	w.tell("loses %s of %s (no capacity for another: %t)", id, group, w.outage)
	_, err := ec2.NewFromConfig(w.aws).TerminateInstances(w.t.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{id}})
	w.must(err)
	w.await("the instance to be gone", func(view) bool {
		return !slices.ContainsFunc(w.Region.Instances(), func(i awssim.Instance) bool { return i.ID == id && i.State != "terminated" })
	})
	if w.settled {
		if output, healthy := w.run("quorate", "check", "clone/"+homeFolder, "--without", "backups,certificates"); healthy {
			w.t.Fatalf("quorate check calls the cluster healthy:\n%s", output)
		}
	}
	w.settled = false
}
