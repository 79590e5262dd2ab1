package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"go.yaml.in/yaml/v4"

	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/status"
)

// A scenario is a running cluster that a test changes or breaks, while the service reconciles it once per simulated minute.
type scenario struct {
	operator
	sim     *sim
	process *serviceProcess
	// revision is what the next reconcile finds in Git.
	revision
	// want is the cluster of the last manifest that was given to [scenario.commitManifest].
	want desired.Cluster
	// reasons are the distinct reasons that reconciles have reported, in order.
	reasons []string
	// last is the result of the latest reconcile.
	last reconcile.Result
	// foreignInstance is an instance that does not belong to the cluster.
	foreignInstance string
	// toleratesErrors is set while reconciles are expected to return an error.
	toleratesErrors bool
	// noKubernetes is set for a service that has no access to Kubernetes.
	noKubernetes bool
	// workloads, if set, is the application that runs on the workers.
	workloads *workloads
	// restores counts the restore commands that were executed since [scenario.takeBackup] was called.
	restores int
	// ids are the AWS IDs of the resources that the cluster was created with.
	ids topology.Bindings
}

// newScenario starts with the manifest's cluster running. Call it within [simulate].
func newScenario(t testing.TB, manifest string) *scenario {
	t.Helper()
	sim := newSimWithCluster(t, manifest)
	n := &scenario{operator: newOperator(t, sim), sim: sim, process: &serviceProcess{region: sim.region}}
	n.commitManifest(manifest, firstCommit)
	n.until("the cluster is built", time.Hour, n.isConverged)
	n.reasons = nil
	return n
}

// commitManifest sets the manifest and the message of the commit that is made before the next reconcile.
func (n *scenario) commitManifest(manifest, message string) {
	n.want = clusterOf(n, manifest)
	n.manifest = manifest
	n.message = message
}

// annotate sets quorate.dev/KEY on the Cluster in the next commit. An empty value removes it.
func (n *scenario) annotate(key, value string) { n.manifest = annotateCluster(n.manifest, key, value) }

func (n *scenario) isConverged() bool { return n.last.Status.Converged }

// until reconciles once per simulated minute until done returns true. It fails after limit.
func (n *scenario) until(what string, limit time.Duration, done func() bool) {
	n.Helper()
	for end := time.Now().Add(limit); ; {
		n.reconcile()
		if done() {
			return
		}
		if time.Now().After(end) {
			n.Fatalf("timed out waiting until %s (limit %s); reported reasons:\n%s", what, limit, strings.Join(n.reasons, "\n"))
		}
		n.advanceMinute()
	}
}

func (n *scenario) advanceMinute() { advance(time.Minute) }

func (n *scenario) reconcile() {
	n.Helper()
	if n.sim.listsMembers {
		n.executeRestoreCommands()
	}
	w := dependencies{Etcd: n.sim, nodes: &n.sim.client}
	if n.workloads != nil {
		n.workloads.beforeReconcile()
	}
	if n.noKubernetes {
		w.nodes = nil
	}
	n.last = n.process.run(n.TB, w, n.revision)
	if n.last.Err != nil && !n.process.killed.Load() && !n.toleratesErrors {
		n.Fatalf("reconcile failed: %v", n.last.Err)
	}
	reason := n.last.Report.Reason()
	for _, r := range n.last.Report.Repairs {
		reason += " | " + r.Reason.String()
	}
	if !slices.Contains(n.reasons, reason) {
		n.reasons = append(n.reasons, reason)
	}
}

// hasReported reports whether the reason of any reconcile contains pattern, in which … matches any text.
func (n *scenario) hasReported(pattern string) bool {
	return slices.ContainsFunc(n.reasons, func(reason string) bool {
		for part := range strings.SplitSeq(pattern, "…") {
			i := strings.Index(reason, part)
			if i < 0 {
				return false
			}
			reason = reason[i+len(part):]
		}
		return true
	})
}

// wantReported fails unless [scenario.hasReported] is true for pattern.
func (n *scenario) wantReported(pattern string) {
	n.Helper()
	if !n.hasReported(pattern) {
		n.Errorf("no reconcile reported %q; reported reasons:\n%s", pattern, strings.Join(n.reasons, "\n"))
	}
}

// wantQuorum checks that at most one control-plane node was down at any time.
func (n *scenario) wantQuorum() {
	n.Helper()
	n.sim.mu.Lock()
	defer n.sim.mu.Unlock()
	if n.sim.minMembersUp < 2 {
		n.Errorf("only %d of 3 members were up at some moment", n.sim.minMembersUp)
	}
}

func (n *scenario) group(name string) asgtypes.AutoScalingGroup {
	n.Helper()
	out, err := n.AutoScaling.DescribeAutoScalingGroups(n.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	n.must(err)
	return out.AutoScalingGroups[0]
}

// versions returns each group's launch template version, followed by the versions of its instances, such as "6 [6]".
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
		launches, err := n.EC2.DescribeLaunchTemplateVersions(n.Context(), &ec2.DescribeLaunchTemplateVersionsInput{
			LaunchTemplateId: g.LaunchTemplate.LaunchTemplateId, Versions: []string{*g.LaunchTemplate.Version},
		})
		n.must(err)
		all = append(all, fmt.Sprintf("%d %v", *launches.LaunchTemplateVersions[0].VersionNumber, instances))
	}
	return all
}

// controlPlaneGroup returns the name of the Auto Scaling group of a zone's control-plane node.
func controlPlaneGroup(zone string) string {
	return "master-us-east-1" + zone + ".masters.ha.example.com"
}

// instanceOf returns the ID of the first instance of a group.
func (n *scenario) instanceOf(group string) string {
	n.Helper()
	return aws.ToString(n.group(group).Instances[0].InstanceId)
}

// terminate terminates an instance through EC2, bypassing its group, as a user or a hardware failure does.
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

// launchInSubnetOf launches an unrelated instance in the subnet of the given one, and returns its ID.
func (n *scenario) launchInSubnetOf(instance string) string {
	n.Helper()
	out, err := n.EC2.DescribeInstances(n.Context(), &ec2.DescribeInstancesInput{InstanceIds: []string{instance}})
	n.must(err)
	neighbor := out.Reservations[0].Instances[0]
	launched, err := n.EC2.RunInstances(n.Context(), &ec2.RunInstancesInput{
		ImageId: neighbor.ImageId, InstanceType: neighbor.InstanceType, SubnetId: neighbor.SubnetId, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
	})
	n.must(err)
	n.advanceMinute()
	return aws.ToString(launched.Instances[0].InstanceId)
}

func (n *scenario) attach(volume, instance string) {
	n.Helper()
	_, err := n.EC2.AttachVolume(n.Context(), &ec2.AttachVolumeInput{VolumeId: &volume, InstanceId: &instance, Device: aws.String("/dev/xvdz")})
	n.must(err)
}

// unbootedWorkers returns the instances of the worker group that have not booted.
func (n *scenario) unbootedWorkers() []string {
	n.sim.mu.Lock()
	defer n.sim.mu.Unlock()
	var ids []string
	for _, i := range n.group(workers).Instances {
		if id := aws.ToString(i.InstanceId); n.sim.kubelets[id] == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// volumesOf returns the etcd volumes that are attached to an instance.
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

// annotateCluster returns the manifest with the annotation quorate.dev/KEY set on its Cluster. An empty value removes it.
func annotateCluster(manifest, key, value string) string {
	documents := strings.Split(manifest, "---\n")
	at := slices.IndexFunc(documents, func(document string) bool { return strings.Contains(document, "kind: Cluster\n") })
	var cluster map[string]any
	if err := yaml.Unmarshal([]byte(documents[at]), &cluster); err != nil {
		panic(err)
	}
	metadata := cluster["metadata"].(map[string]any)
	annotations := map[string]any{}
	if existing, found := metadata["annotations"].(map[string]any); found {
		annotations = existing
	}
	annotations["quorate.dev/"+key] = value
	if value == "" {
		delete(annotations, "quorate.dev/"+key)
	}
	metadata["annotations"] = annotations
	annotated, err := yaml.Marshal(cluster)
	if err != nil {
		panic(err)
	}
	documents[at] = string(annotated)
	return strings.Join(documents, "---\n")
}

func withConfirmation(manifest, id string) string { return annotateCluster(manifest, "confirm", id) }

func (n *scenario) isApplied() bool { return n.last.Status.Applied }

// awaitRequest returns the ID that the service prints for an action.
func (n *scenario) awaitRequest(action confirm.Action) (id string) {
	n.Helper()
	n.until("it asks to confirm "+string(action), 2*time.Hour, func() bool {
		for _, r := range n.last.Planned.Confirmations.Requests() {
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

// isIdle reports whether Quorate has nothing more to do, and is not waiting for the rules or a resume.
func (n *scenario) isIdle() bool {
	s := n.last.Status
	return s.Reconcile.Requeue == status.RequeueNever && (s.Applied || s.Reconcile.Stuck || s.Reconcile.Outcome == status.OutcomeRefused)
}

const (
	clusterName = "ha.example.com"
	workers     = "nodes.ha.example.com"
)

func (n *scenario) reconcileForMinutes(minutes int) {
	for range minutes {
		n.advanceMinute()
		n.reconcile()
	}
}

// failStatusChecks rewrites EC2's responses so that every instance fails its status checks, before any group has noticed.
func failStatusChecks(body string) string {
	if !strings.Contains(body, "<DescribeInstanceStatusResponse") {
		return body
	}
	return strings.ReplaceAll(body, "<status>ok</status>", "<status>impaired</status>")
}

// deleteObjects deletes the objects whose key contains text, and returns their number.
func (n *scenario) deleteObjects(text string) (count int) {
	n.Helper()
	list, err := n.S3.ListObjectsV2(n.Context(), &s3.ListObjectsV2Input{Bucket: new(stateBucket)})
	n.must(err)
	for _, object := range list.Contents {
		if strings.Contains(*object.Key, text) {
			n.mustCall(n.S3.DeleteObject(n.Context(), &s3.DeleteObjectInput{Bucket: new(stateBucket), Key: object.Key}))
			count++
		}
	}
	return count
}

func (n *scenario) executeRestoreCommands() {
	hasMajority := n.sim.countMembers("main") >= 2
	if hasMajority && n.deleteObjects(restore.CommandPath) > 0 {
		n.restores++
		n.sim.clusterID++
	}
}
