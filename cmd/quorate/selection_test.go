package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile/identity"
	"github.com/quorate/quorate/sync/state"
)

// storeSettings starts a simulated region, and saves accepted settings in its state store.
func storeSettings(t *testing.T, settings desired.Settings) *access.Provider {
	t.Helper()
	region := awssim.New(awssim.Config{})
	t.Cleanup(region.Close)
	region.AddBucket("state.example.com")
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	provider := access.New(access.Config{})
	store, err := provider.ClusterStore(t.Context(), settings.Cluster())
	if err != nil {
		t.Fatal(err)
	}
	if err := state.Put(t.Context(), store, identity.SettingsDocument, settings); err != nil {
		t.Fatal(err)
	}
	return provider
}

func TestHealthCommandsFallBackToTheAcceptedSettings(t *testing.T) {
	provider := storeSettings(t, desired.Settings{
		Name:       "ha.example.com",
		Region:     "us-east-1",
		ConfigBase: "s3://state.example.com/ha.example.com",
		Digest:     "accepted",
	})
	for name, c := range map[string]struct {
		manifest       []byte
		cluster, store string
	}{
		"invalid YAML": {manifest: bytes.Replace(examples.HA, []byte("cloudProvider: aws"), []byte("cloudProvider: [aws"), 1)},
		"no manifest":  {cluster: "ha.example.com", store: "s3://state.example.com"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "cluster.yaml"), c.manifest, 0o600); err != nil {
				t.Fatal(err)
			}
			s := selection{
				name:         c.cluster,
				store:        c.store,
				paths:        []string{dir},
				hasPaths:     true,
				healthAccess: func() *access.Provider { return provider },
			}
			found, _, err := s.loadClusters(t.Context(), io.Discard)
			if len(found) != 1 || found[0].Digest != "accepted" {
				t.Errorf("got %d clusters and the error %v, want the cluster with its accepted settings", len(found), err)
			}
		})
	}
}

func TestANameWithAStateStoreMeansTheClusterThatRuns(t *testing.T) {
	const name = "ha.example.com"
	provider := storeSettings(t, desired.Settings{Name: name, Region: "us-east-1", ConfigBase: "s3://state.example.com/" + name, Digest: "accepted"})

	for _, folder := range []string{"examples", name} {
		t.Run("a manifest of that name in the folder "+folder, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.Mkdir(folder, 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(folder, "cluster.yaml"), examples.HA, 0o600); err != nil {
				t.Fatal(err)
			}

			cmd := &cobra.Command{}
			s := selection{healthAccess: func() *access.Provider { return provider }}
			s.addFlags(cmd)
			s.store = "s3://state.example.com"
			if err := cmd.Args(cmd, []string{name}); err != nil {
				t.Fatal(err)
			}

			found, _, err := s.loadClusters(t.Context(), io.Discard)
			if len(found) != 1 || found[0].Digest != "accepted" {
				t.Errorf("got %d clusters and the error %v, want the cluster with its accepted settings", len(found), err)
			}
		})
	}
}

func TestANameFindsAClusterThatOnlyKopsHasApplied(t *testing.T) {
	provider := storeSettings(t, desired.Settings{Name: "other.example.com", Region: "us-east-1", ConfigBase: "s3://state.example.com/other.example.com"})
	folder, err := provider.WritableBuckets(desired.Cluster{Region: "us-east-1"}).OpenUnrestricted(t.Context(), "s3://state.example.com/ha.example.com")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := folder.Put(t.Context(), "config", examples.HA, ""); err != nil {
		t.Fatal(err)
	}

	s := selection{name: "ha.example.com", store: "s3://state.example.com", healthAccess: func() *access.Provider { return provider }}
	found, _, err := s.loadClusters(t.Context(), io.Discard)
	if len(found) != 1 || found[0].Region != "us-east-1" {
		t.Errorf("got %d clusters and the error %v, want the cluster in the state store", len(found), err)
	}
}
