//go:build integration

package kops

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/diff/render"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/rendertest"
)

// planFromStore returns the plan for the manifests that kops wrote to the state store. The manifests must be valid.
func planFromStore(t *testing.T, w *kopstest.World, name string) planning.Planned {
	t.Helper()
	p, err := planCluster(t.Context(), newTopologyBuilder(t, w), importCluster(t, w, name))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// checkPlanEmpty fails the test if Quorate would change anything.
func checkPlanEmpty(t *testing.T, w *kopstest.World, name string) {
	t.Helper()
	checkEmpty(t, "the imported manifests", planFromStore(t, w, name))
}

// checkAdoption fails the test if Quorate would change a cluster that kops made from source. It plans from that file too, because
// kops has normalized the manifests that are imported.
func checkAdoption(t *testing.T, w *kopstest.World, source string) {
	t.Helper()
	checkPlanEmpty(t, w, w.Cluster)

	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(source)}})
	if len(clusters) != 1 {
		t.Fatalf("got %d clusters, want 1; problems: %v", len(clusters), problems)
	}
	checkEmpty(t, "the source file", must(planCluster(t.Context(), newTopologyBuilder(t, w), clusters[0])).of(t))
}

func checkEmpty(t *testing.T, origin string, planned planning.Planned) {
	t.Helper()
	if planned.Plan.Empty() {
		return
	}
	var text bytes.Buffer
	if err := render.Text(&text, planned.Render(), render.Plain); err != nil {
		t.Fatal(err)
	}
	t.Errorf("the plan for %s is not empty:\n%s", origin, &text)
}

// renderer is shared by all tests, so that nothing is rendered twice. The tests do not run in parallel.
var renderer *rendering.Renderer

// registries is the transport to the registries of [startFakeInternet]. It is nil in other tests.
var registries http.RoundTripper

// newTopologyBuilder returns a builder that renders with the same environment as the kops that the test runs directly.
func newTopologyBuilder(t testing.TB, w *kopstest.World) bootfiles.TopologyBuilder {
	t.Helper()
	environment := map[string]string{}
	for _, variable := range w.Env {
		if name, value, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "S3_") || strings.HasPrefix(name, "KOPS_BASE") {
			environment[name] = value
		}
	}
	if renderer == nil {
		renderer = rendertest.New(t)
	}
	f := bootfiles.TopologyBuilder{
		Renderer: renderer,
		Stores:   kopsstore.NewBuckets("us-east-1", func(context.Context, string) (awsapi.Clients, error) { return w.Clients, nil }),
		Account: func(context.Context) (bootfiles.Account, error) {
			return bootfiles.Account{ID: "123456789012", Partition: "aws"}, nil
		},
		Environment: environment,
	}
	if registries != nil {
		f.Registries = rendering.NewRegistries(registries, "mirror.example.com")
	}
	return f
}

// importCluster reads a cluster's manifests from the state store.
func importCluster(t testing.TB, w *kopstest.World, name string) desired.Cluster {
	t.Helper()
	store, err := kopsstore.NewBuckets("us-east-1", func(context.Context, string) (awsapi.Clients, error) { return w.Clients, nil }).Open(t.Context(), "s3://"+kopstest.Bucket)
	if err != nil {
		t.Fatal(err)
	}
	written, err := kopsstore.Read(t.Context(), store, name)
	if err != nil {
		t.Fatal(err)
	}
	var files []desired.File
	for _, f := range written.Files {
		files = append(files, desired.File{Name: f.Name, Data: f.Data})
	}
	clusters, problems := desired.Build(files)
	for _, p := range slices.DeleteFunc(problems, func(p desired.Problem) bool { return p.Severity != desired.Error }) {
		t.Error(p)
	}
	if len(clusters) != 1 {
		t.Fatalf("got %d clusters, want 1", len(clusters))
	}
	return clusters[0]
}

// newEnvironment returns an environment for instances that run no software.
func newEnvironment(kops bootfiles.TopologyBuilder) access.Environment {
	return access.Environment{Kops: kops, Etcd: unknownEtcd{}, Channel: kopsnode.FetchChannel}
}

// planCluster does what quorate plan does.
func planCluster(ctx context.Context, kops bootfiles.TopologyBuilder, c desired.Cluster) (planning.Planned, error) {
	planner, err := access.New(access.Config{ReadOnly: true, Environment: newEnvironment(kops)}).Planner(ctx, c)
	if err != nil {
		return planning.Planned{}, err
	}
	planner.Backups = nil // these instances run no etcd
	return planner.Plan(ctx, c)
}
