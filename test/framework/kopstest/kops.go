// Package kopstest runs the real kops against a simulated region.
//
// [Start] serves a region with a bucket for the state store. [World.Run] runs a kops command there, and [World.CreateCluster] creates
// a whole cluster.
//
// kops is built from the module in hack/tools/kops.
package kopstest

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/test/framework/testprocess"
)

// Bucket is the state store of all clusters.
const Bucket = "kops-state"

// World is a simulated region that kops can run against.
type World struct {
	Region *awssim.Region
	// URL is the region's endpoint. AWS_ENDPOINT_URL is set to it for the duration of the test.
	URL     string
	Clients awsapi.Clients
	// Env is the environment of kops. Downloads is the host in its KOPS_BASE_URL.
	Env       []string
	Downloads string
	// Cluster is the name of the cluster under test. The test sets it for its helpers.
	Cluster string

	// Program is the path of kops.
	Program string
}

// Start serves a region until the test ends.
func Start(t testing.TB, config awssim.Config) *World {
	t.Helper()
	program := testprocess.Kops(t)
	if config.Region == "" {
		config.Region = "us-east-1"
	}
	w := &World{Region: awssim.New(config), Program: program}
	t.Cleanup(w.Region.Close)
	url, stop, err := w.Region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	w.URL = url
	w.setEnv(t, config.Region)
	w.Clients, err = awsapi.Load(t.Context(), awsapi.Options{Region: config.Region, Guard: func(context.Context, string) error { return nil }, External: true})
	if err != nil {
		t.Fatal(err)
	}
	w.createBucket(t, config.Region)
	return w
}

// setEnv points this process and kops at the region. kops has separate variables for the S3 endpoint.
func (w *World) setEnv(t testing.TB, region string) {
	t.Helper()
	const id, secret = "AKIDTEST", "secret"
	t.Setenv("AWS_ENDPOINT_URL", w.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", id)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
	home := t.TempDir()
	w.Downloads = Downloads()
	w.Env = []string{
		"HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "kubeconfig"), "PATH=" + os.Getenv("PATH"), "GOGC=" + os.Getenv("GOGC"),
		"AWS_ENDPOINT_URL=" + w.URL, "AWS_ACCESS_KEY_ID=" + id, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_REGION=" + region, "AWS_EC2_METADATA_DISABLED=true",
		"S3_ENDPOINT=" + w.URL, "S3_REGION=" + region, "S3_ACCESS_KEY_ID=" + id, "S3_SECRET_ACCESS_KEY=" + secret,
		"KOPS_STATE_STORE=s3://" + Bucket, "KOPS_BASE_URL=http://" + w.Downloads + "/1.36.2",
	}
}

// Downloads returns a host that serves the checksums of a kops release. All tests of a process share it, because a cached
// rendering depends on the host's name.
var Downloads = sync.OnceValue(func() (host string) {
	return strings.TrimPrefix(httptest.NewServer(http.HandlerFunc(kopsnode.ServeDownloads)).URL, "http://")
})

func (w *World) createBucket(t testing.TB, region string) {
	t.Helper()
	name := Bucket
	in := &s3.CreateBucketInput{Bucket: &name}
	if region != "us-east-1" {
		in.CreateBucketConfiguration = &types.CreateBucketConfiguration{LocationConstraint: types.BucketLocationConstraint(region)}
	}
	if _, err := w.Clients.S3.CreateBucket(t.Context(), in); err != nil {
		t.Fatal(err)
	}
}

// Run runs kops and returns its standard output. It fails the test if kops fails.
func (w *World) Run(t testing.TB, args ...string) string {
	t.Helper()
	out, err := w.Try(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// commandTimeout is far longer than a kops command takes, even on a busy host. kops would retry a failing AWS call for ten
// minutes.
const commandTimeout = 5 * time.Minute

// Try runs kops and returns its standard output. An error includes all of kops's output.
func (w *World) Try(t testing.TB, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	process := exec.CommandContext(ctx, w.Program, args...)
	process.Env = w.Env
	var out, errors strings.Builder
	process.Stdout, process.Stderr = &out, &errors
	if err := process.Run(); err != nil {
		return out.String(), fmt.Errorf("kops %s: %w\n%s%s", strings.Join(args, " "), err, &out, &errors)
	}
	return out.String(), nil
}

// CreateCluster creates a cluster from a manifest as a user would: with kops create, then kops update cluster.
func (w *World) CreateCluster(t testing.TB, name, manifest string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Run(t, "create", "-f", file)
	w.Run(t, "update", "cluster", "--name", name, "--yes", "--create-kube-config=false")
}
