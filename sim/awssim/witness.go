package awssim

import (
	"maps"
	"time"
)

// These methods let tests check the effects of a client's calls. They bypass all injected faults.

// Snapshot is a snapshot of a volume.
type Snapshot struct {
	ID        string
	Tags      map[string]string
	Begun     time.Time
	Completed bool
}

// Snapshots returns all snapshots, in no particular order.
func (r *Region) Snapshots() []Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	var list []Snapshot
	for id, s := range r.world.Snapshots {
		list = append(list, Snapshot{ID: id, Tags: maps.Clone(r.world.Tags[id]), Begun: s.Start, Completed: s.State == "completed"})
	}
	return list
}

// Registered reports whether an instance is registered with a target group and is not draining.
func (r *Region) Registered(instanceID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.world.TargetGroups {
		for _, t := range g.Targets {
			if t.ID == instanceID && t.State != targetDraining {
				return true
			}
		}
	}
	return false
}

// Healthy reports whether an instance is registered with at least one target group, and is healthy in all of them.
func (r *Region) Healthy(instanceID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	found := false
	for _, g := range r.world.TargetGroups {
		for _, t := range g.Targets {
			if t.ID != instanceID {
				continue
			}
			if found = true; t.State != targetHealthy {
				return false
			}
		}
	}
	return found
}
