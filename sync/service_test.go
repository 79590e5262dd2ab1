package sync

import (
	"cmp"
	"log/slog"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sim/awssim"
)

func newService(t *testing.T, cfg Config) *Service {
	t.Helper()
	cfg.StateDir, cfg.Log = cmp.Or(cfg.StateDir, t.TempDir()), cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func exampleCluster(t *testing.T) desired.Cluster {
	t.Helper()
	clusters, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: examples.HA}})
	if len(clusters) != 1 {
		t.Fatal(problems)
	}
	return clusters[0]
}

// stateBucket starts a simulated region with the example's state bucket, and points the AWS SDK at it.
func stateBucket(t *testing.T) *awssim.Region {
	t.Helper()
	region := awssim.New(awssim.Config{})
	t.Cleanup(region.Close)
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	region.AddBucket("state.example.com")
	return region
}
