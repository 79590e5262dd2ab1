package bootfiles

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// missingKeysRenderer is a fake kops that finds none of the cluster's keys.
type missingKeysRenderer struct{ Renderer }

func (missingKeysRenderer) Render(context.Context, string, rendering.Request) (rendering.Result, error) {
	return rendering.Result{Secrets: []string{caKeysetPath}, MissingSecrets: []string{caKeysetPath}, Pending: "no keys"}, nil
}

// Otherwise a wrong spec.configBase would create new CAs, and new instances would not trust the existing ones.
func TestRunningClusterGetsNoNewKeys(t *testing.T) {
	c := exampleCluster(t)
	f := TopologyBuilder{Renderer: missingKeysRenderer{}, Stores: kopsstore.NewBuckets("", nil), Account: func(context.Context) (Account, error) { return Account{}, nil }}
	if _, _, err := f.Complete(t.Context(), c, actual.State{}); err != nil {
		t.Errorf("new cluster: error = %v, want none", err)
	}
	controlPlane, err := topology.New(topology.AutoScalingGroup{Name: "a.masters.ha.example.com", Role: topology.ControlPlane})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := f.Complete(t.Context(), c, actual.State{Topology: controlPlane}); err == nil || !strings.Contains(err.Error(), "correct spec.configBase") {
		t.Errorf("running cluster: error = %v, want one about spec.configBase", err)
	}
}

// rejectingRenderer is a fake kops that reports validation problems, with field paths that differ from the manifest's.
type rejectingRenderer struct{ Renderer }

func (rejectingRenderer) Render(context.Context, string, rendering.Request) (rendering.Result, error) {
	return rendering.Result{KopsVersion: "1.36.2", Problems: []rendering.Problem{
		{Path: "spec.networking.subnets[1].cidr", Message: "it overlaps"}, {Path: "spec.nothing.of.ours", Message: "it is odd"}, {Message: "it cannot be"},
	}}, nil
}

func TestKopsValidationErrorsPointToTheManifestLine(t *testing.T) {
	f := TopologyBuilder{Renderer: rejectingRenderer{}, Stores: kopsstore.NewBuckets("", nil), Account: func(context.Context) (Account, error) { return Account{}, nil }}
	c := exampleCluster(t)
	_, _, err := f.Complete(t.Context(), c, actual.State{})
	refusal, ok := errors.AsType[RefusalError](err)
	if !ok {
		t.Fatalf("error = %v, want a RefusalError", err)
	}
	var got []string
	for _, p := range refusal.Problems {
		got = append(got, p.String())
	}
	want := []string{
		"cluster.yaml:57:11: spec.subnets[1].cidr: kops 1.36.2 rejects this: it overlaps",
		"cluster.yaml:8:1: spec.nothing.of.ours: kops 1.36.2 rejects this: it is odd",
		"cluster.yaml:4:1: kops 1.36.2 rejects this: it cannot be",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// exampleCluster returns the HA example cluster, without DNS and with an empty state store.
func exampleCluster(t *testing.T) desired.Cluster {
	t.Helper()
	manifest := bytes.Replace(examples.HA, []byte("    dns:\n      type: Public\n"), []byte("    dns:\n      type: None\n"), 1)
	clusters, _ := desired.Build([]desired.File{{Name: "cluster.yaml", Data: manifest}})
	if len(clusters) != 1 {
		t.Fatalf("%d clusters, want 1", len(clusters))
	}
	clusters[0].ConfigBase = "file://" + t.TempDir()
	return clusters[0]
}

// etcdSpecRenderer is a fake kops that renders etcd-cluster-spec, from which etcd-manager reads the number of members.
type etcdSpecRenderer struct {
	Renderer
	backupStore string
}

func (f etcdSpecRenderer) Render(context.Context, string, rendering.Request) (rendering.Result, error) {
	return rendering.Result{Files: map[string]string{f.backupStore + "/control/etcd-cluster-spec": "{}"}}, nil
}

// etcd-manager would wait for the volumes of the deleted cluster.
func TestClusterIsNotCreatedOverADeletedClustersEtcdState(t *testing.T) {
	f := TopologyBuilder{Renderer: etcdSpecRenderer{backupStore: "backups/etcd/main"}, Stores: kopsstore.NewBuckets("", nil), Account: func(context.Context) (Account, error) { return Account{}, nil }}
	c := exampleCluster(t)
	if _, _, err := f.Complete(t.Context(), c, actual.State{}); err != nil {
		t.Errorf("new cluster: error = %v, want none", err)
	}
	control := filepath.Join(strings.TrimPrefix(c.ConfigBase, "file://"), "backups/etcd/main/control")
	if err := errors.Join(os.MkdirAll(control, 0o700), os.WriteFile(filepath.Join(control, "etcd-cluster-created"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := f.Complete(t.Context(), c, actual.State{}); err == nil || !strings.Contains(err.Error(), "kops delete cluster --name ha.example.com --yes") {
		t.Errorf("leftover etcd state: error = %v, want one that suggests kops delete cluster", err)
	}
	f.Renderer = etcdSpecRenderer{backupStore: "file://" + filepath.Dir(control)}
	c.ConfigBase = "file://" + t.TempDir()
	if _, _, err := f.Complete(t.Context(), c, actual.State{}); err == nil || !strings.Contains(err.Error(), "to create it empty, write another backupStore") {
		t.Errorf("leftover etcd state in a separate backup store: error = %v, want one that suggests another backupStore", err)
	}
	volumes, err := topology.New(topology.Volume{Name: "a.etcd-main", EtcdCluster: "main", Member: "a"})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := f.Complete(t.Context(), c, actual.State{Topology: volumes}); err != nil {
		t.Errorf("cluster with volumes but no instances: error = %v, want none", err)
	}
}

// versionRecorder is a fake kops that records which kops version was requested.
type versionRecorder struct {
	Renderer
	requested *string
}

func (c versionRecorder) Render(_ context.Context, version string, _ rendering.Request) (rendering.Result, error) {
	*c.requested = version
	return rendering.Result{}, nil
}

// kops cannot be downgraded, so the version that last wrote the state store is the minimum.
func TestManifestCanUpgradeKopsButNotDowngradeIt(t *testing.T) {
	for _, v := range []struct{ stored, inManifest, requested string }{
		{"", "", ""}, {"1.35.1", "", "1.35.1"}, {"1.35.1", "1.36.2", "1.36.2"}, {"1.36.2", "1.35.1", "1.36.2"}, {"", "1.36.2", "1.36.2"},
	} {
		c, requested := exampleCluster(t), ""
		c.Policy.KopsVersion = v.inManifest
		if err := os.WriteFile(filepath.Join(strings.TrimPrefix(c.ConfigBase, "file://"), "kops-version.txt"), []byte(v.stored), 0o600); err != nil {
			t.Fatal(err)
		}
		f := TopologyBuilder{Renderer: versionRecorder{requested: &requested}, Stores: kopsstore.NewBuckets("", nil), Account: func(context.Context) (Account, error) { return Account{}, nil }}
		if _, _, err := f.Complete(t.Context(), c, actual.State{}); err != nil || requested != v.requested {
			t.Errorf("state store has %q, manifest has %q: requested kops %q, want the newer one (error: %v)", v.stored, v.inManifest, requested, err)
		}
	}
}

// templateRenderer is a fake kops that renders one launch template.
type templateRenderer struct {
	Renderer
	template topology.LaunchTemplate
}

func (f templateRenderer) Render(context.Context, string, rendering.Request) (rendering.Result, error) {
	rendered, err := topology.New(f.template)
	return rendering.Result{Topology: rendered}, err
}

func TestSecurityGroupGivenByIDGetsItsObservedName(t *testing.T) {
	ingress := topology.SecurityGroup{Name: "ingress", Ownership: topology.Owned}
	have, err := topology.New(ingress)
	if err != nil {
		t.Fatal(err)
	}
	template := topology.LaunchTemplate{Name: "web", SecurityGroups: []topology.Ref{topology.Given("sg-1")}}
	f := TopologyBuilder{
		Renderer: templateRenderer{template: template},
		Stores:   kopsstore.NewBuckets("", nil),
		Account:  func(context.Context) (Account, error) { return Account{}, nil },
	}

	c, _, err := f.Complete(t.Context(), exampleCluster(t), actual.State{Topology: have, Bindings: topology.Bindings{ingress.Ref(): "sg-1"}})
	if err != nil {
		t.Fatal(err)
	}

	got, _ := topology.Find[topology.LaunchTemplate](c.Topology, template.Ref())
	if diff := cmp.Diff([]topology.Ref{ingress.Ref()}, got.SecurityGroups); diff != "" {
		t.Errorf("security groups (-want +got):\n%s", diff)
	}
}
