package drift

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/topology"
)

// A Keeper judges drift for the service, and remembers. One of its methods runs at a time for one cluster, as
// its lease sees to.
type Keeper struct {
	// Dir is the folder with one file for each cluster. No other process may use it.
	Dir string
	// Log hears of findings when they are new.
	Log *slog.Logger
	// Events, if set, tells who changed what; see [Keeper.Attribute].
	Events Events
	// ReadOnly is for a service that may write no tags: manifests count as applied if AWS was once seen to be equal to
	// them.
	ReadOnly bool
}

// Judge parts a plan as [Judge] does, if the marks of the groups say that the cluster's manifests were applied
// to their end before; otherwise, and when the cluster ends, all of the plan is what an author committed.
func (k *Keeper) Judge(c desired.Cluster, marks map[topology.Ref]topology.Tags, plan diff.Plan, now time.Time) (diff.Plan, Report) {
	key, err := Key(c)
	if err != nil || plan.EndsCluster() || !k.applied(c.Name, key, marks, plan) {
		return plan, Report{}
	}
	memory := k.recall(c.Name, key)
	all := plan
	plan, report := Judge(all, c.Policy.Drift, memory, now)
	if answer := report.Answer(); answer != "" && answer == c.Policy.Answer {
		k.Log.Info("drift that waited is put back, as it was answered", "cluster", c.Name, "answer", answer)
		memory = memory.release(report.Findings)
		plan, report = Judge(all, c.Policy.Drift, memory, now)
	}
	for _, f := range report.Findings {
		if _, known := memory.Seen[f.key()]; !known {
			k.Log.Warn("drift", "cluster", c.Name, "what", f.Sentence(), "class", f.Risk.String(), "mode", f.Mode)
		}
	}
	if err := k.remember(c.Name, memory.saw(report.Findings, now)); err != nil {
		report.Doubt = err.Error()
	}
	return plan, report
}

func (k *Keeper) applied(cluster, key string, marks map[topology.Ref]topology.Tags, plan diff.Plan) bool {
	marked := Applied(marks, key)
	if marked || !k.ReadOnly {
		return marked
	}
	memory := k.recall(cluster, key)
	memory.Equal = memory.Equal || plan.Empty()
	if err := k.remember(cluster, memory); err != nil {
		k.Log.Warn("drift may be taken for a new commit", "cluster", cluster, "error", err)
	}
	return memory.Equal
}

// Corrected notes which of the findings a reconcile corrected: those of the resources of which it carried out the
// change to its end.
func (k *Keeper) Corrected(c desired.Cluster, report Report, done []topology.Ref, now time.Time) error {
	corrected := slices.DeleteFunc(slices.Clone(report.Findings), func(f Finding) bool { return f.Blocked() || !slices.Contains(done, f.Ref) })
	if len(corrected) == 0 {
		return nil
	}
	key, err := Key(c)
	if err != nil {
		return err
	}
	return k.remember(c.Name, k.recall(c.Name, key).correctedNow(corrected, now))
}

func (k *Keeper) file(cluster string) string { return filepath.Join(k.Dir, cluster+".json") }

// recall reads the memory. One that cannot be read is as good as none.
func (k *Keeper) recall(cluster, key string) Memory {
	var m Memory
	if err := durable.ReadJSON(k.file(cluster), &m); err != nil {
		k.Log.Warn("what was remembered of drift is lost; it seems to begin now", "cluster", cluster, "error", err)
		m = Memory{}
	}
	if m.Key != key {
		return Memory{Key: key} // new manifests begin a new memory
	}
	return m
}

// remember writes the memory durably, if it is not what the file holds already.
func (k *Keeper) remember(cluster string, m Memory) error {
	if old, err := os.ReadFile(k.file(cluster)); err == nil {
		if data, err := json.MarshalIndent(m, "", "  "); err == nil && bytes.Equal(bytes.TrimSpace(old), data) {
			return nil
		}
	}
	return durable.WriteJSON(k.file(cluster), m)
}
