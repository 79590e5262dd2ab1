//go:build integration

package kopstest_test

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

	"github.com/quorate/quorate/sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane/etcdclient"
	"github.com/quorate/quorate/apply/quorum"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sim/kopstest"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/topology"
)

// nobody answers for etcd: the instances of these tests run nothing.
type nobody struct{}

func (nobody) Observe(_ context.Context, clusters []etcdclient.Cluster) (reports []etcdclient.Report) {
	for _, c := range clusters {
		report := etcdclient.Report{Cluster: quorum.Cluster{Name: c.Name}}
		for _, m := range c.Members {
			report.Members = append(report.Members, quorum.Member{Name: m.Name, Zone: m.Zone, Health: quorum.Unknown})
		}
		reports = append(reports, report)
	}
	return reports
}

func (nobody) TransferLeadership(context.Context, etcdclient.Cluster, string, int) error { return nil }

// reconciles let Quorate work on the cluster of a manifest that kops wrote, once with each call. It reports whether there
// was nothing left to change.
func reconciles(t *testing.T, w *kopstest.World, manifest string) (step func() bool) {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	for _, p := range problems {
		if p.Severity == desired.Error {
			t.Error(p)
		}
	}
	if len(clusters) != 1 {
		t.Fatalf("%d clusters, want 1", len(clusters))
	}
	// In the last seconds of each quarter of an hour, a reconcile creates nothing (apply/resource/token.go).
	began := time.Now().Truncate(time.Hour)
	env := environment(furnisher(t, w))
	env.Now = func() time.Time { return began }
	service, err := sync.New(sync.Config{Access: access.Config{Environment: env}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return func() bool {
		t.Helper()
		session := must(service.OpenSession(t.Context(), clusters[0])).of(t)
		defer session.Close(t.Context())
		result := session.Reconcile(t.Context(), clusters[0], "c0ffee", reconcile.Operator{})
		if result.Err != nil {
			t.Fatal(result.Err)
		}
		for _, o := range result.Report.Outcomes {
			if o.State == apply.Failed {
				t.Fatalf("%s %s: %s\n%s", o.Effect, o.Ref, o.Reason, changesOf(result))
			}
		}
		t.Logf("%d changes: %s", len(result.Planned.Plan.Changes), result.Report.Reason())
		return result.Planned.Plan.Empty()
	}
}

// changesOf says what the plan was about, field by field.
func changesOf(result reconcile.Result) string {
	var b strings.Builder
	for _, c := range result.Planned.Plan.Changes {
		fmt.Fprintln(&b, c.Effect, c.Ref, c.Fields)
	}
	return b.String()
}

// finish goes on until there is nothing left to change.
func finish(t *testing.T, reconcile func() bool) {
	t.Helper()
	const enough = 8
	for range enough {
		if reconcile() {
			return
		}
	}
	t.Fatalf("after %d reconciles there is still a difference", enough)
}

// wantNoChanges asks kops.
func wantNoChanges(t *testing.T, w *kopstest.World) {
	t.Helper()
	if out := wouldChange(t, w); out != "" {
		t.Errorf("kops would change:\n%s", out)
	}
}

// stored is what a bucket has below a cluster's folder, by path; of what kops keeps the time of, without the time.
func stored(t *testing.T, w *kopstest.World, bucket string) map[string]string {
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
		found[o.Key] = creation.ReplaceAllString(string(text), "")
	}
	return found
}

var creation = regexp.MustCompile(`(?m)^ *creationTimestamp: .*\n`)

// manifestsByKops are the manifests as kops keeps them, in a store of their own.
func manifestsByKops(t *testing.T, w *kopstest.World, manifest string) map[string]string {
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
	return stored(t, w, bucket)
}

func TestKopsHasNothingToChangeInAClusterOfQuorate(t *testing.T) {
	for _, c := range clusters {
		t.Run(c.name, func(t *testing.T) {
			w := start(t)
			online(t, w)
			if c.cluster != "" {
				w.Cluster = c.cluster
			}
			manifest := with(t, created(t, w, c.flags), c.edits) + c.object
			finish(t, reconciles(t, w, manifest))
			wantNoChanges(t, w)
			w.Run(t, "get", "all", "--name="+w.Cluster)
			before := stored(t, w, kopstest.Bucket)
			for path, text := range manifestsByKops(t, w, manifest) {
				if diff := cmp.Diff(text, before[path]); diff != "" {
					t.Errorf("kops keeps another %s (-kops +Quorate):\n%s", path, diff)
				}
			}
			w.Run(t, "update", "cluster", "--name="+w.Cluster, "--yes", "--create-kube-config=false")
			if diff := cmp.Diff(before, stored(t, w, kopstest.Bucket)); diff != "" {
				t.Errorf("kops wrote something else into the store (-Quorate +kops):\n%s", diff)
			}
		})
	}
}

// A reconcile can be cut off after a keyset was written and before its certificates were published.
func TestKopsDeletesAClusterWhoseMakingWasCutOff(t *testing.T) {
	w := start(t)
	reconcile := reconciles(t, w, created(t, w, oneZone+" "+public+" --networking=cilium "+noDNS))
	if reconcile() {
		t.Fatal("there was nothing to make")
	}
	made := stored(t, w, kopstest.Bucket)
	for path, tag := range made {
		if keyset := (topology.StoreSecret{Path: path}).Keyset(); keyset != "" {
			if _, err := w.Clients.S3.DeleteObject(t.Context(), &s3.DeleteObjectInput{
				Bucket: aws.String(kopstest.Bucket), Key: aws.String(kopskeys.PublicPath(name, keyset, tag)),
			}); err != nil {
				t.Fatal(err)
			}
		}
	}
	finish(t, reconcile)
	wantNoChanges(t, w)
	after := stored(t, w, kopstest.Bucket)
	for path, text := range made {
		if after[path] != text {
			t.Errorf("%s was made twice", path)
		}
	}
	w.Run(t, "delete", "cluster", "--name="+name, "--yes")
}
