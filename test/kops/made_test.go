//go:build integration

package kops

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/keysample"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

// unknownEtcd reports the health of every etcd member as unknown, because the instances in these tests run no software.
type unknownEtcd struct{}

func (unknownEtcd) Observe(_ context.Context, clusters []etcdstatus.Cluster) (reports []etcdstatus.Report) {
	for _, c := range clusters {
		report := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: c.Name}}
		for _, m := range c.Members {
			report.Members = append(report.Members, topology.EtcdMember{Name: m.Name, Zone: m.Zone, Health: topology.MemberUnknown})
		}
		reports = append(reports, report)
	}
	return reports
}

func (unknownEtcd) TransferLeadership(context.Context, etcdstatus.Cluster, string, int) error {
	return nil
}

func (unknownEtcd) FinishRestore(context.Context, etcdstatus.Cluster, keysample.Sample) (etcdstatus.Restored, error) {
	return etcdstatus.Restored{}, errors.ErrUnsupported
}

// newReconcileFunc returns a function that reconciles the manifest's cluster once. The function reports whether the plan was
// empty.
func newReconcileFunc(t *testing.T, w *kopstest.World, manifest string) (step func() bool) {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	for _, p := range problems {
		if p.Severity == desired.Error {
			t.Error(p)
		}
	}
	if len(clusters) != 1 {
		t.Fatalf("got %d clusters, want 1", len(clusters))
	}
	// Freeze the clock: in the last seconds of each quarter of an hour, a reconcile creates nothing (apply/resource/create.go).
	began := time.Now().Truncate(time.Hour)
	env := newEnvironment(newTopologyBuilder(t, w))
	env.Now = func() time.Time { return began }
	service, err := sync.New(sync.Config{Access: access.Config{Environment: env}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return func() bool {
		t.Helper()
		session := must(service.OpenSession(t.Context(), clusters[0])).of(t)
		defer session.Close(t.Context())
		defer lendBackups(t, w, clusters[0])()
		result := session.Reconcile(t.Context(), clusters[0], "c0ffee", reconcile.Operator{})
		if result.Err != nil {
			t.Fatal(result.Err)
		}
		for _, o := range result.Report.Outcomes {
			if o.State == apply.Failed {
				t.Fatalf("%s %s failed: %s\n%s", o.Effect, o.Ref, o.Reason, formatChanges(result))
			}
		}
		t.Logf("%d changes: %s", len(result.Planned.Plan.Changes), result.Report.Reason())
		return result.Planned.Plan.Empty()
	}
}

// formatChanges lists the planned changes with their fields.
func formatChanges(result reconcile.Result) string {
	var b strings.Builder
	for _, c := range result.Planned.Plan.Changes {
		fmt.Fprintln(&b, c.Effect, c.Ref, c.Fields)
	}
	return b.String()
}

// reconcileUntilConverged reconciles until the plan is empty.
func reconcileUntilConverged(t *testing.T, reconcile func() bool) {
	t.Helper()
	const maxReconciles = 8
	for range maxReconciles {
		if reconcile() {
			return
		}
	}
	t.Fatalf("plan is still not empty after %d reconciles", maxReconciles)
}

// checkKopsHasNoChanges fails the test if kops update cluster would change anything.
func checkKopsHasNoChanges(t *testing.T, w *kopstest.World) {
	t.Helper()
	if out := pendingKopsChanges(t, w); out != "" {
		t.Errorf("kops would change:\n%s", out)
	}
}

// readStore returns the files in the cluster's folder of a bucket, by path, without creation timestamps. For a secret, it
// returns the digest.
func readStore(t *testing.T, w *kopstest.World, bucket string) map[string]string {
	t.Helper()
	store, err := kopsstore.NewBuckets("us-east-1", func(context.Context, string) (awsapi.Clients, error) { return w.Clients, nil }).Open(t.Context(), "s3://"+bucket+"/"+w.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	objects, err := store.Objects(t.Context(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	for _, o := range objects {
		text, err := store.Read(t.Context(), o.Key)
		if errors.Is(err, kopsstore.ErrSecret) {
			text, err = []byte(o.Digest), nil
		}
		if err != nil {
			t.Fatal(err)
		}
		found[o.Key] = creationTimestampLine.ReplaceAllString(string(text), "")
	}
	return found
}

var creationTimestampLine = regexp.MustCompile(`(?m)^ *creationTimestamp: .*\n`)

// manifestsStoredByKops runs kops create against a separate state store, and returns the files that kops wrote.
func manifestsStoredByKops(t *testing.T, w *kopstest.World, manifest string) map[string]string {
	t.Helper()
	const bucket = "as-kops"
	if _, err := w.Clients.S3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: aws.String(bucket)}); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Run(t, "create", "-f", file, "--state=s3://"+bucket)
	return readStore(t, w, bucket)
}

func TestKopsFindsNoChangesInClusterCreatedByQuorate(t *testing.T) {
	for _, c := range selectClusters() {
		t.Run(c.name, func(t *testing.T) {
			w := startWorld(t)
			startFakeInternet(t, w)
			if c.cluster != "" {
				w.Cluster = c.cluster
			}
			manifest := applyEdits(t, generateManifest(t, w, c.flags), c.edits) + c.object
			reconcileUntilConverged(t, newReconcileFunc(t, w, manifest))
			checkKopsHasNoChanges(t, w)
			w.Run(t, "get", "all", "--name="+w.Cluster)
			before := readStore(t, w, kopstest.Bucket)
			for path, text := range manifestsStoredByKops(t, w, manifest) {
				if diff := cmp.Diff(text, before[path]); diff != "" {
					t.Errorf("%s differs in the state store (-kops +Quorate):\n%s", path, diff)
				}
			}
			w.Run(t, "update", "cluster", "--name="+w.Cluster, "--yes", "--create-kube-config=false")
			if diff := cmp.Diff(before, readStore(t, w, kopstest.Bucket)); diff != "" {
				t.Errorf("kops update cluster changed the state store (-Quorate +kops):\n%s", diff)
			}
		})
	}
}

// A reconcile can be interrupted after it writes a keyset and before it publishes the keyset's certificates.
func TestKopsDeletesClusterAfterInterruptedCreation(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	reconcile := newReconcileFunc(t, w, generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS))
	if reconcile() {
		t.Fatal("the first plan is empty, want it to create the cluster")
	}
	before := readStore(t, w, kopstest.Bucket)
	for path, tag := range before {
		if keyset := (topology.StoreSecret{Path: path}).Keyset(); keyset != "" {
			if _, err := w.Clients.S3.DeleteObject(t.Context(), &s3.DeleteObjectInput{
				Bucket: aws.String(kopstest.Bucket), Key: aws.String(kopskeys.PublicPath(name, keyset, tag)),
			}); err != nil {
				t.Fatal(err)
			}
		}
	}
	reconcileUntilConverged(t, reconcile)
	checkKopsHasNoChanges(t, w)
	after := readStore(t, w, kopstest.Bucket)
	for path, text := range before {
		if after[path] != text {
			t.Errorf("%s was rewritten, want it unchanged", path)
		}
	}
	w.Run(t, "delete", "cluster", "--name="+name, "--yes")
}

// lendBackups lets an upgrade begin, although these instances run no etcd. The backups must be removed before the store is compared
// with that of kops.
func lendBackups(t *testing.T, w *kopstest.World, cluster desired.Cluster) (remove func()) {
	var urls []string
	for _, store := range cluster.Settings().BackupStores {
		url := store + "/2100-01-01T00:00:00Z-000001/_etcd_backup.meta"
		if err := w.Region.WriteObject(url, []byte("{}")); err != nil {
			t.Fatal(err)
		}
		urls = append(urls, url)
	}

	return func() {
		for _, url := range urls {
			if err := w.Region.RemoveObject(url); err != nil {
				t.Error(err)
			}
		}
	}
}
