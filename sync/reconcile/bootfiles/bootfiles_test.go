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
	"github.com/quorate/quorate/topology"
)

// keyless is kops where no certificate of the cluster is known.
type keyless struct{ Renderer }

func (keyless) Render(context.Context, string, rendering.Request) (rendering.Result, error) {
	return rendering.Result{Secrets: []string{caKeysetPath}, MissingSecrets: []string{caKeysetPath}, Pending: "no keys"}, nil
}

// A wrong spec.configBase would have new authorities made, and instances that trust nobody else.
func TestAClusterThatRunsGetsNoNewKeys(t *testing.T) {
	c := example(t)
	f := TopologyBuilder{Renderer: keyless{}, Stores: kopsstore.NewBuckets("", nil), Account: func(context.Context) (Account, error) { return Account{}, nil }}
	if _, _, err := f.Complete(t.Context(), c, actual.State{}); err != nil {
		t.Errorf("a new cluster: %v", err)
	}
	masters, err := topology.New(topology.AutoScalingGroup{Name: "a.masters.ha.example.com", Role: topology.ControlPlane})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := f.Complete(t.Context(), c, actual.State{Topology: masters}); err == nil || !strings.Contains(err.Error(), "correct spec.configBase") {
		t.Errorf("a cluster that runs: %v", err)
	}
}

// strict is a kops that has something against two fields, which it calls by names of its own.
type strict struct{ Renderer }

func (strict) Render(context.Context, string, rendering.Request) (rendering.Result, error) {
	return rendering.Result{KopsVersion: "1.36.2", Problems: []rendering.Problem{
		{Path: "spec.networking.subnets[1].cidr", Message: "it overlaps"}, {Path: "spec.nothing.of.ours", Message: "it is odd"}, {Message: "it cannot be"},
	}}, nil
}

func TestWhatKopsHasAgainstAManifestStandsAtItsPlace(t *testing.T) {
	f := TopologyBuilder{Renderer: strict{}, Stores: kopsstore.NewBuckets("", nil), Account: func(context.Context) (Account, error) { return Account{}, nil }}
	c := example(t)
	_, _, err := f.Complete(t.Context(), c, actual.State{})
	refusal, is := errors.AsType[RefusalError](err)
	if !is {
		t.Fatalf("got %v", err)
	}
	var got []string
	for _, p := range refusal.Problems {
		got = append(got, p.String())
	}
	want := []string{
		"cluster.yaml:57:11: spec.subnets[1].cidr: kops 1.36.2 does not take it: it overlaps",
		"cluster.yaml:8:1: spec.nothing.of.ours: kops 1.36.2 does not take it: it is odd",
		"cluster.yaml:4:1: kops 1.36.2 does not take it: it cannot be",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// example is the one with three control-plane nodes, without DNS, and with an empty store.
func example(t *testing.T) desired.Cluster {
	t.Helper()
	manifest := bytes.Replace(examples.HA, []byte("    dns:\n      type: Public\n"), []byte("    dns:\n      type: None\n"), 1)
	clusters, _ := desired.Build([]desired.File{{Name: "cluster.yaml", Data: manifest}})
	if len(clusters) != 1 {
		t.Fatalf("%d clusters, want 1", len(clusters))
	}
	clusters[0].ConfigBase = "file://" + t.TempDir()
	return clusters[0]
}

// founded is a kops that tells where etcd-manager finds how many members there shall be.
type founded struct {
	Renderer
	backups string
}

func (f founded) Render(context.Context, string, rendering.Request) (rendering.Result, error) {
	return rendering.Result{Files: map[string]string{f.backups + "/control/etcd-cluster-spec": "{}"}}, nil
}

// etcd-manager would wait for the volumes of the cluster that was.
func TestAClusterIsNotBegunWhereOneOfItsNameHasEnded(t *testing.T) {
	f := TopologyBuilder{Renderer: founded{backups: "backups/etcd/main"}, Stores: kopsstore.NewBuckets("", nil), Account: func(context.Context) (Account, error) { return Account{}, nil }}
	c := example(t)
	if _, _, err := f.Complete(t.Context(), c, actual.State{}); err != nil {
		t.Errorf("a new cluster: %v", err)
	}
	control := filepath.Join(strings.TrimPrefix(c.ConfigBase, "file://"), "backups/etcd/main/control")
	if err := errors.Join(os.MkdirAll(control, 0o700), os.WriteFile(filepath.Join(control, "etcd-cluster-created"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := f.Complete(t.Context(), c, actual.State{}); err == nil || !strings.Contains(err.Error(), "kops delete cluster --name ha.example.com --yes") {
		t.Errorf("one that was: %v", err)
	}
	f.Renderer = founded{backups: "file://" + filepath.Dir(control)}
	c.ConfigBase = "file://" + t.TempDir()
	if _, _, err := f.Complete(t.Context(), c, actual.State{}); err == nil || !strings.Contains(err.Error(), "to create it empty, write another backupStore") {
		t.Errorf("one that kept its backups elsewhere: %v", err)
	}
	volumes, err := topology.New(topology.Volume{Name: "a.etcd-main", EtcdCluster: "main", Member: "a"})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := f.Complete(t.Context(), c, actual.State{Topology: volumes}); err != nil {
		t.Errorf("one that has lost its instances: %v", err)
	}
}

// curious is a kops that notes which version of it was asked for.
type curious struct {
	Renderer
	asked *string
}

func (c curious) Render(_ context.Context, version string, _ rendering.Request) (rendering.Result, error) {
	*c.asked = version
	return rendering.Result{}, nil
}

// kops does not go back: what a younger one has written stays.
func TestTheManifestAsksForANewerKopsAndForNoOlderOne(t *testing.T) {
	for _, v := range []struct{ written, wanted, asked string }{
		{"", "", ""}, {"1.35.1", "", "1.35.1"}, {"1.35.1", "1.36.2", "1.36.2"}, {"1.36.2", "1.35.1", "1.36.2"}, {"", "1.36.2", "1.36.2"},
	} {
		c, asked := example(t), ""
		c.Policy.KopsVersion = v.wanted
		if err := os.WriteFile(filepath.Join(strings.TrimPrefix(c.ConfigBase, "file://"), "kops-version.txt"), []byte(v.written), 0o600); err != nil {
			t.Fatal(err)
		}
		f := TopologyBuilder{Renderer: curious{asked: &asked}, Stores: kopsstore.NewBuckets("", nil), Account: func(context.Context) (Account, error) { return Account{}, nil }}
		if _, _, err := f.Complete(t.Context(), c, actual.State{}); err != nil || asked != v.asked {
			t.Errorf("written by %q, wanted %q: asked for %q (%v)", v.written, v.wanted, asked, err)
		}
	}
}
