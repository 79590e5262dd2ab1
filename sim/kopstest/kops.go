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
	"github.com/quorate/quorate/sim/testprocess"
)

// Bucket holds the state of all clusters.
const Bucket = "kops-state"

// World is a simulated region in which the kops command works.
type World struct {
	Region *awssim.Region
	// URL is where the region answers, also for whatever else runs in the test: AWS_ENDPOINT_URL is set.
	URL     string
	Clients awsapi.Clients
	// Env is what the command finds in its environment, and Downloads the host that it takes published programs
	// from.
	Env       []string
	Downloads string
	// Cluster is the name of the cluster under test. The test sets it for its helpers.
	Cluster string

	program string
}

// Start serves a region until the test ends.
func Start(t testing.TB, config awssim.Config) *World {
	t.Helper()
	program := testprocess.Kops(t)
	if config.Region == "" {
		config.Region = "us-east-1"
	}
	w := &World{Region: awssim.New(config), program: program}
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
	w.makeBucket(t, config.Region)
	return w
}

// setEnv gives the region's address to this process, and to kops, which has a way of its own to be told where
// S3 is.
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

// Downloads is a host that serves the checksums of a kops release. It is one for all tests of a process: a rendering depends
// on its name, and need not be made again.
var Downloads = sync.OnceValue(func() (host string) {
	return strings.TrimPrefix(httptest.NewServer(http.HandlerFunc(kopsnode.Downloads)).URL, "http://")
})

func (w *World) makeBucket(t testing.TB, region string) {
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

// Run runs the command, which has to succeed, and gives what it printed.
func (w *World) Run(t testing.TB, args ...string) string {
	t.Helper()
	out, err := w.Try(t, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// patience is far above what the command takes, also on a busy computer. It tries for ten minutes what AWS refuses.
const patience = 5 * time.Minute

// Try runs the command. The error holds all that the command said.
func (w *World) Try(t testing.TB, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	process := exec.CommandContext(ctx, w.program, args...)
	process.Env = w.Env
	var out, errors strings.Builder
	process.Stdout, process.Stderr = &out, &errors
	if err := process.Run(); err != nil {
		return out.String(), fmt.Errorf("kops %s: %w\n%s%s", strings.Join(args, " "), err, &out, &errors)
	}
	return out.String(), nil
}

// Make makes the cluster of a manifest, as people do: create, then update.
func (w *World) Make(t testing.TB, name, manifest string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Run(t, "create", "-f", file)
	w.Run(t, "update", "cluster", "--name", name, "--yes", "--create-kube-config=false")
}
