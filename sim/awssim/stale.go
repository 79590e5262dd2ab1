package awssim

import (
	"reflect"
	"time"
)

// snapshot is a copy of the state, valid from since until the next snapshot.
type snapshot struct {
	since time.Time
	state *state
}

// SetStaleReads makes every read return the state as it was age ago, as AWS's eventually consistent reads sometimes do. age
// is scaled by [Config.Speed], and zero turns stale reads off. Mutating calls always see the current state.
func (r *Region) SetStaleReads(age time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.staleReads = age
	r.snapshots = nil
	r.saveSnapshot()
}

// saveSnapshot stores a copy of the current state for stale reads. The caller holds the lock.
func (r *Region) saveSnapshot() {
	if r.staleReads <= 0 {
		return
	}
	past := *r.world.state
	past.Buckets = nil // S3 reads are never stale, and S3 objects are most of the state
	r.snapshots = append(r.snapshots, snapshot{r.cfg.Clock.Now(), clone(&past)})
	r.pruneSnapshots()
}

// pruneSnapshots drops the snapshots that are too old for any read.
func (r *Region) pruneSnapshots() {
	horizon := r.cfg.Clock.Now().Add(-r.scaled(r.staleReads))
	for len(r.snapshots) > 1 && !r.snapshots[1].since.After(horizon) {
		r.snapshots = r.snapshots[1:]
	}
}

// worldForReads returns the world that reads currently see. The caller holds the lock.
func (r *Region) worldForReads() *world {
	if r.staleReads <= 0 {
		return r.world
	}
	r.pruneSnapshots()
	return &world{state: r.snapshots[0].state, region: r}
}

// clone returns a deep copy of plain data. Structs without exported fields (time.Time, netip.Prefix) are copied by value.
func clone[T any](v T) T {
	return cloneValue(reflect.ValueOf(&v).Elem()).Interface().(T)
}

func cloneValue(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			out.Set(cloneValue(v.Elem()).Addr())
		}
	case reflect.Map:
		cloneMap(out, v)
	case reflect.Slice:
		cloneSlice(out, v)
	case reflect.Struct:
		for i := range v.NumField() {
			if out.Field(i).CanSet() {
				out.Field(i).Set(cloneValue(v.Field(i)))
			}
		}
	}
	return out
}

func cloneMap(out, v reflect.Value) {
	if v.IsNil() {
		return
	}
	out.Set(reflect.MakeMapWithSize(v.Type(), v.Len()))
	for it := v.MapRange(); it.Next(); {
		out.SetMapIndex(it.Key(), cloneValue(it.Value()))
	}
}

func cloneSlice(out, v reflect.Value) {
	if v.IsNil() {
		return
	}
	out.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
	for i := range v.Len() {
		out.Index(i).Set(cloneValue(v.Index(i)))
	}
}
