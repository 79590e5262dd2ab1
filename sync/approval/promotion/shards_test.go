package promotion

import (
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/sim/statetest"
)

func TestMovedClusterUsesOldShardProgressUntilNewShardTakesOver(t *testing.T) {
	for name, tc := range map[string]struct {
		own  progress
		want string
	}{
		"the last report arrives after the move": {progress{Applied: "first", Path: "old/cluster.yaml"}, "second"},
		"the new shard is applying the move":     {progress{Applied: "first", Path: "old/cluster.yaml", Busy: "digest"}, "first"},
		"the new shard has applied it":           {progress{Applied: "move", Path: "new/cluster.yaml"}, "move"},
	} {
		t.Run(name, func(t *testing.T) {
			p := New(Config{Shard: &Shard{Folder: "new"}, State: statetest.Document(t, filepath.Join(t.TempDir(), "state.json"))})
			p.mu.Lock()
			defer p.mu.Unlock()
			p.clusters = []Cluster{{Name: "prod", Path: "new/cluster.yaml", Digest: "digest"}}
			p.state.Progress["prod"] = tc.own
			p.shards.reports = []report{{Folder: "old", Progress: map[string]progress{"prod": {Applied: "second", Path: "old/cluster.yaml"}}}}
			p.adoptReports()
			if got := p.state.Progress["prod"].Applied; got != tc.want {
				t.Errorf("the applied commit is %q, want %q", got, tc.want)
			}
		})
	}
}
