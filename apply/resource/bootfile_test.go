package resource_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/input"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/apply/resource"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/diff/planner"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

const (
	configFile = "igconfig/node/nodes/nodeupconfig.yaml"
	otherFile  = "manifests/etcd/main-nodes.yaml"
)

// kopsNodes returns a launch template and a worker group whose instances boot like those of kops.
func kopsNodes(subnet topology.Subnet, group topology.SecurityGroup, version string) []topology.Resource {
	config := "KubernetesVersion: " + version + "\n"
	sum := sha256.Sum256([]byte(config))
	template := resource.ALaunchTemplate(group)
	template.Name, template.Tags = "nodes."+resource.TestCluster, resource.Base("nodes."+resource.TestCluster).With(topology.RoleTags(topology.Worker))
	template.UserData = "#!/bin/bash\nNodeupConfigHash: " + base64.StdEncoding.EncodeToString(sum[:]) + "\n"
	nodes := resource.AGroup(template, subnet)
	nodes.Role, nodes.TargetGroups = topology.Worker, nil
	nodes.BootFiles = []topology.BootFile{{Path: configFile, Content: config}, {Path: otherFile, Content: "etcd of " + version}}
	nodes.KubernetesVersion = version
	return []topology.Resource{template, nodes}
}

type noopEtcd struct{}

func (noopEtcd) Observe(context.Context, []etcdstatus.Cluster) []etcdstatus.Report { return nil }
func (noopEtcd) TransferLeadership(context.Context, etcdstatus.Cluster, string, int) error {
	return nil
}

// reconcile observes AWS, plans for the given resources alone, and runs the plan.
func (w world) reconcile(t *testing.T, in input.Cluster, want ...topology.Resource) (diff.Plan, apply.Report) {
	t.Helper()
	wanted := w.Topology(t, want...)
	clients := w.Clients()
	state := w.observe(t, wanted)
	in.Plan = planner.Between(diff.Policy{}, wanted, state.Topology, state.Instances)
	in.Plan.Changes = slices.DeleteFunc(in.Plan.Changes, func(c diff.Change) bool {
		return !slices.ContainsFunc(want, func(r topology.Resource) bool { return r.Ref() == c.Ref })
	})
	in.Rolling = map[topology.Ref]topology.RollingUpdate{topology.AutoScalingGroup{Name: "nodes." + resource.TestCluster}.Ref(): {CloudOnly: true}}
	in.Want = wanted
	in.State = state
	applier := apply.New(apply.Config{Clients: clients, Cluster: resource.TestCluster, CheckPause: apply.NeverPaused, Commit: "c0ffee", Etcd: noopEtcd{}, Now: w.Region().Now})
	return in.Plan, applier.Run(t.Context(), apply.Input{Cluster: in.WithMode(input.ModeApply)})
}

// converge reconciles until the plan is empty.
func (w world) converge(t *testing.T, want ...topology.Resource) {
	t.Helper()
	var last apply.Report
	for range 16 {
		plan, report := w.reconcile(t, input.Cluster{}, want...)
		if plan.Empty() && report.State() == apply.Done {
			return
		}
		last = report
		w.Advance(time.Minute)
	}
	t.Fatalf("did not converge; last report: %+v", last)
}

// checkBootFiles checks that the group's next instance will find the configuration that its user data expects.
func (w world) checkBootFiles(t *testing.T, name string) {
	t.Helper()
	live, err := w.client().Groups.Describe(t.Context(), topology.AutoScalingGroup{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	spec := awsapi.LaunchTemplateOf(live)
	in := &ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: spec.LaunchTemplateId, Versions: []string{*spec.Version}}
	out, err := w.Clients().EC2.DescribeLaunchTemplateVersions(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	userData, _ := base64.StdEncoding.DecodeString(aws.ToString(out.LaunchTemplateVersions[0].LaunchTemplateData.UserData))
	current := w.Stored(t, resource.TestCluster+"/"+configFile)
	if sum := sha256.Sum256([]byte(current)); !strings.Contains(string(userData), base64.StdEncoding.EncodeToString(sum[:])) {
		t.Errorf("the group launches version %s, which does not expect the state store's configuration %q", *spec.Version, current)
	}
}

// The process is killed at each point of a rollout. After the next reconcile, the group's next instance must be able to boot,
// even if that reconcile runs no step.
func TestBootFilesMatchTheLaunchedVersionAfterAnyCrash(t *testing.T) {
	for n := 1; ; n++ {
		finished := false
		t.Run(fmt.Sprintf("killed at change %d", n), func(t *testing.T) {
			w := world{resource.SimulatedWorld(t).WithStore(t)}
			subnet, group := w.Surroundings(t)
			old, next := kopsNodes(subnet, group, "1.34.8"), kopsNodes(subnet, group, "1.35.5")
			w.converge(t, old...)
			w.checkBootFiles(t, "nodes."+resource.TestCluster)

			var killed atomic.Bool
			w.Region().ResetCalls()
			w.Region().SetIntercept(func(c awssim.Call) awssim.Outcome {
				switch {
				case c.Mutating && c.N == n:
					killed.Store(true)
					return awssim.DropResponse
				case killed.Load():
					return awssim.DropRequest
				}
				return awssim.Proceed
			})
			w.reconcile(t, input.Cluster{}, next...)
			finished = !killed.Load()
			w.Region().SetIntercept(nil)

			w.reconcile(t, input.Cluster{Target: input.Target{Steps: []order.Step{}}}, next...) // a reconcile that runs no step
			w.checkBootFiles(t, "nodes."+resource.TestCluster)
			w.converge(t, next...)
			w.checkBootFiles(t, "nodes."+resource.TestCluster)
			if text := w.Stored(t, resource.TestCluster+"/"+otherFile); text != "etcd of 1.35.5" {
				t.Errorf("etcd manifest = %q, want that of 1.35.5", text)
			}
		})
		if finished || t.Failed() {
			return
		}
	}
}

func TestRollbackRestoresBootFiles(t *testing.T) {
	w := world{resource.SimulatedWorld(t).WithStore(t)}
	subnet, group := w.Surroundings(t)
	w.converge(t, kopsNodes(subnet, group, "1.34.8")...)
	w.converge(t, kopsNodes(subnet, group, "1.35.5")...)

	old := kopsNodes(subnet, group, "1.34.8")
	plan, _ := w.reconcile(t, input.Cluster{Target: input.Target{Steps: []order.Step{}}}, old...)
	change := plan.Change(old[1].Ref())
	have := change.Have.(topology.AutoScalingGroup)
	bootHash := change.Want.(topology.AutoScalingGroup).BootFiles[0].Hash()
	client := resource.New(resource.Config{
		Clients:  w.Clients(),
		Cluster:  resource.TestCluster,
		Now:      w.Region().Now,
		Bindings: w.observe(t, w.Topology(t, old...)).Bindings,
	})

	for version, hash := range map[string]string{"1": "of files that are lost", "7": bootHash} {
		if err := client.CopyTemplate(t.Context(), have, version, hash); !errors.Is(err, resource.ErrCannotRollBack) {
			t.Errorf("copy of version %s with the hash %s: got %v, want no way back", version, hash, err)
		}
	}

	if err := client.CopyTemplate(t.Context(), have, "1", bootHash); err != nil {
		t.Fatal(err)
	}
	w.checkBootFiles(t, "nodes."+resource.TestCluster)
	if text := w.Stored(t, resource.TestCluster+"/"+configFile); !strings.Contains(text, "1.34.8") {
		t.Errorf("nodeup configuration = %q, want that of 1.34.8", text)
	}
}

func TestEditedBootFileIsRestoredWithoutARollout(t *testing.T) {
	w := world{resource.SimulatedWorld(t).WithStore(t)}
	subnet, group := w.Surroundings(t)
	want := kopsNodes(subnet, group, "1.34.8")
	w.converge(t, want...)
	before := w.Region().Calls()
	if _, err := w.Clients().S3.PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: aws.String("state"), Key: aws.String(resource.TestCluster + "/" + otherFile), Body: strings.NewReader("edited"),
	}); err != nil {
		t.Fatal(err)
	}
	w.converge(t, want...)
	if text := w.Stored(t, resource.TestCluster+"/"+otherFile); text != "etcd of 1.34.8" {
		t.Errorf("etcd manifest = %q, want the edit to be reverted", text)
	}
	if countTerminations(before) != countTerminations(w.Region().Calls()) {
		t.Error("an instance was replaced")
	}
}

func countTerminations(calls []awssim.CallCount) int {
	n := 0
	for _, c := range calls {
		if strings.HasPrefix(c.Operation, "Terminate") || c.Operation == "DetachInstances" {
			n += c.Count
		}
	}
	return n
}

func TestBlockedGroupSwitchesEarlyIfItsOldTemplateCannotJoin(t *testing.T) {
	for keypair, switches := range map[string]bool{"old": false, "new": true} {
		w := world{resource.SimulatedWorld(t).WithStore(t)}
		subnet, security := w.Surroundings(t)
		nodes := func(version, keypair string) []topology.Resource {
			return kopsNodes(subnet, security, version+"\nKeypairIDs:\n  kubernetes-ca: "+keypair)
		}
		w.converge(t, nodes("1.34.8", "old")...)
		next := nodes("1.35.5", keypair)
		// The group's step does not run, because it waits for a step that fails.
		plan, _ := w.reconcile(t, input.Cluster{Target: input.Target{Steps: []order.Step{}}}, next...)
		steps := order.Steps(plan, nil)
		failing := order.Step{Change: diff.Change{Ref: resource.AVolume().Ref(), Effect: diff.Retire}}
		steps[1].After = append(steps[1].After, failing.Change.Ref)
		w.reconcile(t, input.Cluster{Target: input.Target{Steps: append(steps, failing)}}, next...)

		live, err := w.reader().Group(t.Context(), "nodes."+resource.TestCluster)
		if err != nil {
			t.Fatal(err)
		}

		from := live.Marks.RolledFrom
		version := w.observe(t, w.Topology(t, next...)).Bindings.VersionNumber(next[0].Ref(), live.Version)
		if (version == "2") != switches || from.Irreversible != switches {
			t.Errorf("%s key pair: launches version %s and is marked %q; want version 2 and an irreversible mark only with the new key pair", keypair, version, from)
		}
		w.checkBootFiles(t, "nodes."+resource.TestCluster)
	}
}

func (w world) observe(t *testing.T, wanted topology.Topology) actual.State {
	t.Helper()
	clients := w.Clients()
	state, err := discovery.Observe(t.Context(), clients, discovery.Scope{
		Cluster: resource.TestCluster, Region: resource.TestRegion, Images: []string{resource.TestImage}, NamedInManifest: []topology.Ref{resource.ARole().Ref(), resource.AnInstanceProfile().Ref()},
	})
	if err != nil {
		t.Fatal(err)
	}
	stores := kopsstore.NewBuckets(resource.TestRegion, func(context.Context, string) (awsapi.Clients, error) { return clients, nil })
	if state, err = discovery.ObserveStore(t.Context(), stores, resource.StateFolder, wanted, state); err != nil {
		t.Fatal(err)
	}
	return state
}
