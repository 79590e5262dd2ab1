package apply

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply/controlplane/health"
	"github.com/quorate/quorate/apply/order"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/topology"
)

const (
	stateFolder = "s3://state/" + testCluster
	configFile  = "igconfig/node/nodes/nodeupconfig.yaml"
	otherFile   = "manifests/etcd/main-nodes.yaml"
)

// withStore gives the world a state store.
func (w *world) withStore(t *testing.T) *world {
	t.Helper()
	if _, err := w.env.clients.S3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String("state")}); err != nil {
		t.Fatal(err)
	}
	w.ids[topology.Ref{Kind: topology.KindStateStore}] = stateFolder
	return w
}

// stored is the text of an object; empty if there is none.
func (w *world) stored(t *testing.T, key string) string {
	t.Helper()
	out, err := w.env.clients.S3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: aws.String("state"), Key: aws.String(key)})
	if awsapi.Code(err) == "NoSuchKey" {
		return ""
	}
	if err != nil {
		t.Fatal(err)
	}
	defer out.Body.Close()
	text, err := io.ReadAll(out.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// kopsNodes is a group of workers that boots as kops's do, with its template.
func kopsNodes(subnet topology.Subnet, group topology.SecurityGroup, version string) []topology.Resource {
	config := "KubernetesVersion: " + version + "\n"
	sum := sha256.Sum256([]byte(config))
	template := aLaunchTemplate(group)
	template.Name, template.Tags = "nodes."+testCluster, base("nodes."+testCluster).With(topology.RoleTags(topology.Worker))
	template.UserData = "#!/bin/bash\nNodeupConfigHash: " + base64.StdEncoding.EncodeToString(sum[:]) + "\n"
	nodes := aGroup(template, subnet)
	nodes.Role, nodes.TargetGroups = topology.Worker, nil
	nodes.BootFiles = []topology.BootFile{{Path: configFile, Content: config}, {Path: otherFile, Content: "etcd of " + version}}
	nodes.KubernetesVersion = version
	return []topology.Resource{template, nodes}
}

type nobodysEtcd struct{}

func (nobodysEtcd) Observe(context.Context, []health.Cluster) []health.Report             { return nil }
func (nobodysEtcd) TransferLeadership(context.Context, health.Cluster, string, int) error { return nil }

// reconcile observes AWS, plans for the given resources alone, and runs the plan.
func (w *world) reconcile(t *testing.T, in Input, want ...topology.Resource) (diff.Plan, Report) {
	t.Helper()
	wanted := w.topology(t, want...)
	clients := w.env.clients
	state, err := actual.Observe(t.Context(), clients, actual.Scope{
		Cluster: testCluster, Region: testRegion, Images: []string{testImage}, Named: []topology.Ref{aRole().Ref(), anInstanceProfile().Ref()},
	})
	if err != nil {
		t.Fatal(err)
	}
	stores := kopsstore.NewBuckets(testRegion, func(context.Context, string) (awsapi.Clients, error) { return clients, nil })
	if state, err = actual.Store(t.Context(), stores, stateFolder, wanted, state); err != nil {
		t.Fatal(err)
	}
	in.Plan = diff.Policy{}.Between(wanted, state.Topology, state.Instances)
	in.Plan.Changes = slices.DeleteFunc(in.Plan.Changes, func(c diff.Change) bool {
		return !slices.ContainsFunc(want, func(r topology.Resource) bool { return r.Ref() == c.Ref })
	})
	in.Want, in.Have, in.Bindings, in.Instances, in.Marks = wanted, state.Topology, state.Bindings, state.Instances, state.Facts.Marks
	applier := New(Config{Clients: clients, Cluster: testCluster, CheckPause: NeverPaused, Commit: "c0ffee", Etcd: nobodysEtcd{}, Now: w.region.Now})
	return in.Plan, applier.Run(t.Context(), in)
}

// arrive reconciles until nothing is to be changed.
func (w *world) arrive(t *testing.T, want ...topology.Resource) {
	t.Helper()
	var last Report
	for range reconciles {
		plan, report := w.reconcile(t, Input{}, want...)
		if plan.Empty() && report.State() == Done {
			return
		}
		last = report
		w.advance(time.Minute)
	}
	t.Fatalf("it does not end: %+v", last)
}

// boots asks that the next instance of the group finds the configuration that its user data ask for.
func (w *world) boots(t *testing.T, name string) {
	t.Helper()
	live, err := newGroupWriter(w.env).live(t.Context(), topology.AutoScalingGroup{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	spec := awsapi.TemplateOf(live)
	kept := w.stored(t, ".quorate/"+testCluster+"/boot/"+name+"/"+aws.ToString(spec.Version)+"/"+configFile)
	if now := w.stored(t, testCluster+"/"+configFile); kept == "" || now != kept {
		t.Errorf("the group is pinned to version %s of %q, and its instances find %q", aws.ToString(spec.Version), kept, now)
	}
}

// A process that ends anywhere in a roll leaves a group whose next instance boots after the next reconcile, even if
// no step has its turn then.
func TestBootFilesMoveWithTheirGroupWhereverTheProcessEnds(t *testing.T) {
	for n := 1; ; n++ {
		finished := false
		t.Run(fmt.Sprintf("killed at change %d", n), func(t *testing.T) {
			w := simulatedWorld(t, testRegion).withStore(t)
			subnet, group := w.surroundings(t)
			old, next := kopsNodes(subnet, group, "1.34.8"), kopsNodes(subnet, group, "1.35.5")
			w.arrive(t, old...)
			w.boots(t, "nodes."+testCluster)

			var killed atomic.Bool
			w.region.ResetCalls()
			w.region.SetIntercept(func(c awssim.Call) awssim.Fate {
				switch {
				case c.Mutating && c.N == n:
					killed.Store(true)
					return awssim.LoseAnswer
				case killed.Load():
					return awssim.DropRequest
				}
				return awssim.Proceed
			})
			w.reconcile(t, Input{}, next...)
			finished = !killed.Load()
			w.region.SetIntercept(nil)

			w.reconcile(t, Input{Steps: []order.Step{}}, next...) // its turn has not come again
			w.boots(t, "nodes."+testCluster)
			w.arrive(t, next...)
			w.boots(t, "nodes."+testCluster)
			if text := w.stored(t, testCluster+"/"+otherFile); text != "etcd of 1.35.5" {
				t.Errorf("the other file is %q", text)
			}
		})
		if finished || t.Failed() {
			return
		}
	}
}

func TestAGroupStepsBackWithItsFiles(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	subnet, group := w.surroundings(t)
	w.arrive(t, kopsNodes(subnet, group, "1.34.8")...)
	w.arrive(t, kopsNodes(subnet, group, "1.35.5")...)
	r := New(Config{Clients: w.env.clients, Cluster: testCluster, CheckPause: NeverPaused, Etcd: nobodysEtcd{}}).begin(Input{Bindings: w.ids})
	if err := r.StepBack(t.Context(), "nodes."+testCluster, "1"); err != nil {
		t.Fatal(err)
	}
	w.boots(t, "nodes."+testCluster)
	if text := w.stored(t, testCluster+"/"+configFile); !strings.Contains(text, "1.34.8") {
		t.Errorf("instances find %q", text)
	}
}

func TestAnEditedBootFileIsPutRightWithoutARoll(t *testing.T) {
	w := simulatedWorld(t, testRegion).withStore(t)
	subnet, group := w.surroundings(t)
	want := kopsNodes(subnet, group, "1.34.8")
	w.arrive(t, want...)
	before := w.region.Calls()
	if _, err := w.env.clients.S3.PutObject(t.Context(), &s3.PutObjectInput{
		Bucket: aws.String("state"), Key: aws.String(testCluster + "/" + otherFile), Body: strings.NewReader("edited"),
	}); err != nil {
		t.Fatal(err)
	}
	w.arrive(t, want...)
	if text := w.stored(t, testCluster+"/"+otherFile); text != "etcd of 1.34.8" {
		t.Errorf("the file is %q", text)
	}
	if ended(before) != ended(w.region.Calls()) {
		t.Error("an instance was replaced")
	}
}

func ended(calls []awssim.CallCount) int {
	n := 0
	for _, c := range calls {
		if strings.HasPrefix(c.Operation, "Terminate") || c.Operation == "DetachInstances" {
			n += c.Count
		}
	}
	return n
}
