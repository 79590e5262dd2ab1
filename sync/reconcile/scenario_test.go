package reconcile_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/topology"
)

// A scenario is a cluster that something happens to, while the service makes a reconcile every minute of the
// simulated time.
type scenario struct {
	operator
	sim    *sim
	life   *life
	want   desired.Cluster
	commit string
	// said are the reasons of all reconciles, each once, in their order.
	said []string
	// last is the latest pass.
	last reconcile.Result
	// stranger is an instance that is nobody's.
	stranger string
	// failing is set while reconciles are expected to have no plan.
	failing bool
	// outside is set for a service that has no access to Kubernetes.
	outside bool
	// workloads, if set, is the Kubernetes API in place of the sim.
	workloads *workloads
	// unapproved makes the rules block every plan.
	unapproved bool
	// adopts is [repository.adopts].
	adopts bool
	// restores counts the commands for etcd main that were executed, once [scenario.takeBackup] was called.
	restores int
	// auditError is what writing the audit log fails with.
	auditError error
	// ids are those of what the cluster was made of.
	ids topology.Bindings
}

// newScenario starts with the manifest's cluster running. Call it within [simulate].
func newScenario(t testing.TB, manifest string) *scenario {
	t.Helper()
	sim := newSimWithCluster(t, manifest)
	n := &scenario{operator: newOperator(t, sim), sim: sim, life: &life{region: sim.region}}
	n.commits(manifest, firstCommit)
	n.until("the cluster is built", time.Hour, n.well)
	n.said = nil
	return n
}

// commits lets the service see other manifests from now on.
func (n *scenario) commits(manifest, commit string) {
	n.want, n.commit = clusterOf(n, manifest), commit
}

func (n *scenario) well() bool { return n.last.Status.Converged }

// until makes passes until something is so, or too much simulated time has passed.
func (n *scenario) until(what string, limit time.Duration, so func() bool) {
	n.Helper()
	for end := time.Now().Add(limit); ; {
		n.reconcile()
		if so() {
			return
		}
		if time.Now().After(end) {
			n.Fatalf("%s: not within %s; it was said:\n%s", what, limit, strings.Join(n.said, "\n"))
		}
		n.minute()
	}
}

// minute lets a minute pass.
func (n *scenario) minute() { advance(time.Minute) }

func (n *scenario) reconcile() {
	n.Helper()
	if n.sim.listsMembers {
		n.executeRestoreCommands()
	}
	w := world{Etcd: n.sim, nodes: n.sim}
	if n.workloads != nil {
		n.workloads.runControllers()
		w.nodes = n.workloads
	}
	if n.outside {
		w.nodes = nil
	}
	n.last = n.life.run(n.TB, w, n.want, n.commit, repository{unapproved: n.unapproved, adopts: n.adopts, full: n.auditError})
	if n.last.Err != nil && !n.life.killed.Load() && !n.failing {
		n.Fatalf("pass: %v", n.last.Err)
	}
	reason := n.last.Report.Reason()
	for _, r := range n.last.Report.Repairs {
		reason += " | " + r.Reason.String()
	}
	if !slices.Contains(n.said, reason) {
		n.said = append(n.said, reason)
	}
}

// heard reports whether some pass said all the words, in their order.
func (n *scenario) heard(words string) bool {
	return slices.ContainsFunc(n.said, func(reason string) bool {
		for word := range strings.SplitSeq(words, "…") {
			i := strings.Index(reason, word)
			if i < 0 {
				return false
			}
			reason = reason[i+len(word):]
		}
		return true
	})
}

// wantHeard fails with everything that was said.
func (n *scenario) wantHeard(words string) {
	n.Helper()
	if !n.heard(words) {
		n.Errorf("nobody said %q; what was said:\n%s", words, strings.Join(n.said, "\n"))
	}
}

// wantQuorum asks that at no moment more than one control-plane node was away.
func (n *scenario) wantQuorum() {
	n.Helper()
	n.sim.mu.Lock()
	defer n.sim.mu.Unlock()
	if n.sim.smallest < 2 {
		n.Errorf("only %d of 3 members were up at some moment", n.sim.smallest)
	}
}

func (n *scenario) group(name string) asgtypes.AutoScalingGroup {
	n.Helper()
	out, err := n.AutoScaling.DescribeAutoScalingGroups(n.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	n.must(err)
	return out.AutoScalingGroups[0]
}

// versions tells what the groups make instances from, and what their instances are: "6 [6]".
func (n *scenario) versions(names ...string) []string {
	n.Helper()
	var all []string
	for _, name := range names {
		g := n.group(name)
		var instances []string
		for _, i := range g.Instances {
			if !strings.HasPrefix(string(i.LifecycleState), "Terminating") {
				instances = append(instances, aws.ToString(i.LaunchTemplate.Version))
			}
		}
		all = append(all, fmt.Sprintf("%s %v", aws.ToString(g.LaunchTemplate.Version), instances))
	}
	return all
}

// masterIn is the group of a zone's control-plane node.
func masterIn(zone string) string { return "master-us-east-1" + zone + ".masters.ha.example.com" }

// instanceOf is the first instance of a group.
func (n *scenario) instanceOf(group string) string {
	n.Helper()
	return aws.ToString(n.group(group).Instances[0].InstanceId)
}

// terminate ends an instance behind the back of its group, as a person or the hardware does.
func (n *scenario) terminate(instance string) {
	n.Helper()
	_, err := n.EC2.TerminateInstances(n.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{instance}})
	n.must(err)
	n.sim.region.KillInstance(instance)
}

func (n *scenario) suspend(group, process string) {
	n.Helper()
	_, err := n.AutoScaling.SuspendProcesses(n.Context(), &autoscaling.SuspendProcessesInput{AutoScalingGroupName: &group, ScalingProcesses: []string{process}})
	n.must(err)
}

// instanceBeside starts an instance of somebody's in the subnet of another one.
func (n *scenario) instanceBeside(instance string) string {
	n.Helper()
	out, err := n.EC2.DescribeInstances(n.Context(), &ec2.DescribeInstancesInput{InstanceIds: []string{instance}})
	n.must(err)
	beside := out.Reservations[0].Instances[0]
	made, err := n.EC2.RunInstances(n.Context(), &ec2.RunInstancesInput{
		ImageId: beside.ImageId, InstanceType: beside.InstanceType, SubnetId: beside.SubnetId, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
	})
	n.must(err)
	n.minute()
	return aws.ToString(made.Instances[0].InstanceId)
}

func (n *scenario) attach(volume, instance string) {
	n.Helper()
	_, err := n.EC2.AttachVolume(n.Context(), &ec2.AttachVolumeInput{VolumeId: &volume, InstanceId: &instance, Device: aws.String("/dev/xvdz")})
	n.must(err)
}

// strays are the workers that never booted.
func (n *scenario) strays() []string {
	n.sim.mu.Lock()
	defer n.sim.mu.Unlock()
	var ids []string
	for _, i := range n.group(workers).Instances {
		if id := aws.ToString(i.InstanceId); !n.sim.booted[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// volumesOf are those of etcd that hang on an instance.
func (n *scenario) volumesOf(instance string) []string {
	n.Helper()
	out, err := n.EC2.DescribeVolumes(n.Context(), &ec2.DescribeVolumesInput{})
	n.must(err)
	var ids []string
	for _, v := range out.Volumes {
		for _, a := range v.Attachments {
			if aws.ToString(a.InstanceId) == instance && !aws.ToBool(a.DeleteOnTermination) {
				ids = append(ids, aws.ToString(v.VolumeId))
			}
		}
	}
	return ids
}

// Nodes are the workers that booted. Those of instances that died are not ready.
func (g *sim) Nodes(context.Context) (map[string]kube.Node, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	nodes := map[string]kube.Node{}
	for id := range g.booted {
		began := g.draining[id]
		nodes[id] = kube.Node{Name: id, Instance: id, Ready: id != g.unready, Schedulable: began.IsZero(), Draining: began}
	}
	delete(nodes, g.nodeless)
	return nodes, nil
}

// Readiness is not known: the instances have no API servers.
func (g *sim) Readiness(context.Context, string) kube.Readiness { return kube.Readiness{} }

// Drain finds no pods, unless a budget protects one.
func (g *sim) Drain(_ context.Context, node kube.Node, pace kube.DrainOptions) (kube.Progress, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lostInDrain != "" {
		g.nodeless = g.lostInDrain
	}
	if g.draining[node.Instance].IsZero() {
		g.draining[node.Instance] = time.Now()
	}
	if g.budget && pace.ForceAfter == 0 && !pace.Unmanaged && !pace.DisableEviction {
		return kube.Progress{Blocked: []kube.BlockedPod{{}}}, nil
	}
	return kube.Progress{}, nil
}

func (g *sim) Cordon(ctx context.Context, node kube.Node) error {
	_, err := g.Drain(ctx, node, kube.DrainOptions{})
	return err
}

// SetTaint has no effect: nothing is scheduled.
func (g *sim) SetTaint(context.Context, kube.Node, bool) error { return nil }

// Pods are the static ones of a control-plane node, on every node, and those of the test.
func (g *sim) Pods(context.Context) (pods []kube.Pod, _ error) {
	g.mu.Lock()
	ids := slices.Sorted(maps.Keys(g.booted))
	g.mu.Unlock()
	for _, id := range ids {
		for _, component := range kube.ControlPlaneComponents {
			pods = append(pods, kube.Pod{Node: id, Component: component, Ready: true})
		}
	}
	if g.pods != nil {
		pods = append(pods, g.pods()...)
	}
	return pods, nil
}

// InstalledAddons are none: the instances boot from no state store.
func (g *sim) InstalledAddons(context.Context) (map[string]string, error) { return nil, nil }

// PostponeDrain and Uncordon give a node back to the scheduler.
func (g *sim) PostponeDrain(ctx context.Context, node kube.Node) error { return g.Uncordon(ctx, node) }

func (g *sim) Uncordon(_ context.Context, node kube.Node) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.draining, node.Instance)
	return nil
}

// annotateCluster is the manifest with one more annotation of Quorate's on its Cluster.
func annotateCluster(manifest, key, value string) string {
	const head = "kind: Cluster\nmetadata:\n"
	manifest = strings.Replace(manifest, head+"  annotations:\n", head, 1)
	return strings.Replace(manifest, head, fmt.Sprintf("%s  annotations:\n    quorate.dev/%s: %q\n", head, key, value), 1)
}

func confirming(manifest, id string) string { return annotateCluster(manifest, "confirm", id) }

func (n *scenario) settled() bool { return n.last.Status.Applied }

// awaitRequest returns the ID that the service prints for an action.
func (n *scenario) awaitRequest(action confirm.Action) (id string) {
	n.Helper()
	n.until("it asks to confirm "+string(action), 2*time.Hour, func() bool {
		for _, r := range n.last.Planned.Confirmations() {
			if r.Action == action && !r.Confirmed {
				id = r.ID
			}
		}
		return id != ""
	})
	return id
}

func (n *scenario) deleteOwnState() {
	n.Helper()
	if n.deleteObjects(".quorate/") == 0 {
		n.Fatal("the state store has nothing below .quorate/")
	}
}

// idle reports that Quorate has nothing more to do, and waits for no approval or resume.
func (n *scenario) idle() bool {
	s := n.last.Status
	return s.Reconcile.Requeue == status.RequeueNever && (s.Applied || s.Reconcile.Stuck || s.Reconcile.Outcome == status.OutcomeRefused)
}
