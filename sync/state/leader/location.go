package leader

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/sync/state/lease"
)

// A Location is a state store that can hold the leader's lease. It is identified by a cluster that is or was in that store.
type Location struct {
	Cluster    string `json:"cluster"`
	Region     string `json:"region"`
	ConfigBase string `json:"configBase"`
}

// LocationOf returns the region and the state store that a cluster's manifests name.
func LocationOf(c desired.Cluster) Location {
	return Location{Cluster: c.Name, Region: c.Region, ConfigBase: c.ConfigBase}
}

// ToCluster returns a cluster with only the fields that are needed to find its lease and its saved settings in the state store.
func (l Location) ToCluster() desired.Cluster {
	return desired.Cluster{Name: l.Cluster, Region: l.Region, ConfigBase: l.ConfigBase}
}

// Store returns the URL of the state store.
func (l Location) Store() string { return topology.ParentFolder(l.ConfigBase) }

// leaseFile is the leader's lease, in [Elector.Folder].
const leaseFile = "leader.json"

// pointerFile is written to every other state store of the service. It names the store that has the lease.
const pointerFile = "leader-location.json"

// stateFolder is the subfolder of [Elector.Folder] with the leader's documents.
const stateFolder = "state/"

func (e *Elector) newStateStore() *state.Store { return state.New(e.notes, e.Folder()+stateFolder) }

// Folder returns the folder, inside .quorate, that all replicas that watch the same repository share. It cannot collide with a
// cluster's name.
func (e *Elector) Folder() string {
	sum := sha256.Sum256([]byte(e.candidacy.Source))
	return fmt.Sprintf("services/%x/", sum[:8])
}

// openLeaseFolder opens the .quorate folder that has the leader's lease. It first tries where the lease was last found, by this
// process or by an earlier one with the same state directory. That works without Git.
func (e *Elector) openLeaseFolder(ctx context.Context) (kopsstore.Notes, error) {
	file := filepath.Join(e.cfg.StateDir, filepath.FromSlash(e.Folder()), pointerFile)
	last := e.location
	if last == (Location{}) {
		if err := durable.ReadJSON(file, &last); err != nil {
			last = Location{} // the file is only a cache
		}
	}

	if last.ConfigBase != "" {
		if _, err := e.readFile(ctx, last, leaseFile); err == nil {
			e.location = last
			return e.cfg.Open(ctx, last)
		}
	}

	notes, err := e.searchLeaseFolder(ctx)
	if err != nil {
		return nil, err
	}
	data, _ := json.Marshal(e.location)                // a struct of strings always encodes
	_ = durable.WriteCache(e.cfg.StateDir, file, data) // without the cache, the next start searches again
	return notes, nil
}

// searchLeaseFolder opens the .quorate folder of the first state store that already has the lease, or else of the first store.
//
// A commit that removes the last cluster of that store must not move the lease, or there would be two leaders. A standby
// therefore remembers the location, and a new service follows the pointer file.
func (e *Elector) searchLeaseFolder(ctx context.Context) (kopsstore.Notes, error) {
	stores, failed := e.candidacy.Locations(ctx)
	if len(stores) > 0 {
		failed = nil // the stores are known even though Git cannot be read
	}
	if e.location != (Location{}) {
		stores[e.location.Store()] = e.location
	}

	var withoutLease []Location
	conclusive := isConclusive(failed)
	for _, store := range slices.Sorted(maps.Keys(stores)) {
		at, err := e.resolveLocation(ctx, stores[store])
		switch {
		case err == nil:
			e.location = at
			return e.cfg.Open(ctx, at)
		case errors.Is(err, fs.ErrNotExist):
			withoutLease = append(withoutLease, stores[store])
		case format.IsTooNew(err):
			return nil, err
		default:
			// Each error is judged by itself, because only the first AWS error of a joined one would count.
			conclusive = conclusive && isConclusive(err)
			failed = errors.Join(failed, err)
		}
	}

	// A store that could not be read may have the lease. Creating another one would then make two leaders.
	if len(withoutLease) > 0 && conclusive {
		e.location = withoutLease[0]
		return e.cfg.Open(ctx, e.location)
	}
	if failed != nil {
		return nil, failed
	}
	return nil, errNoStore
}

// resolveLocation returns the given location if it has a lease, or else the location that its pointer file names. The error is
// [fs.ErrNotExist] if neither has a lease.
func (e *Elector) resolveLocation(ctx context.Context, at Location) (Location, error) {
	_, err := e.readFile(ctx, at, leaseFile)
	if errors.Is(err, fs.ErrNotExist) {
		return e.followPointer(ctx, at)
	}
	if err != nil {
		return Location{}, err
	}
	return at, nil
}

// followPointer returns the location that the pointer file in a state store names. The error is [fs.ErrNotExist] if there is no
// such file, or no lease at that location.
func (e *Elector) followPointer(ctx context.Context, from Location) (Location, error) {
	data, err := e.readFile(ctx, from, pointerFile)
	if err != nil {
		return Location{}, err
	}

	target := from
	if err := format.Unmarshal(".quorate/"+e.Folder()+pointerFile, data, &target); err != nil {
		return Location{}, err
	}

	if _, err := e.readFile(ctx, target, leaseFile); err != nil {
		if isConclusive(err) {
			return Location{}, fs.ErrNotExist // the operator has abandoned that store
		}
		return Location{}, err
	}
	return target, nil
}

// Announce writes the location of the lease to another state store. It does so at most once per store each time that this service
// becomes the leader.
func (e *Elector) Announce(ctx context.Context, to Location) error {
	if _, done := e.announced.Load(to.Store()); done || to.Store() == e.location.Store() {
		return nil
	}

	notes, err := e.cfg.Open(ctx, to)
	if err != nil {
		return err
	}

	err = state.Put(ctx, state.New(notes, e.Folder()), pointerFile, e.location)
	if errors.Is(err, fs.ErrExist) {
		return nil // the reconcile of another cluster in that store came first; the next call makes sure
	}
	if err != nil {
		return err
	}

	e.announced.Store(to.Store(), true)
	return nil
}

// readFile reads a file from [Elector.Folder] in a state store.
func (e *Elector) readFile(ctx context.Context, at Location, name string) ([]byte, error) {
	notes, err := e.cfg.Open(ctx, at)
	if err != nil {
		return nil, err
	}
	data, _, err := notes.Get(ctx, e.Folder()+name)
	return data, err
}

// isConclusive reports whether a retry would find nothing more: err is nil, access is denied, or the bucket does not exist.
func isConclusive(err error) bool {
	_, denied := awscall.DeniedAction(err)
	return err == nil || denied || awscall.Code(err) == "NoSuchBucket"
}

// Observe reads the leader's lease in folder, a value of [Elector.Folder]. It starts at one of the service's state stores, and
// follows the pointer file if the lease is elsewhere. If there is no lease, the record names no holder.
func Observe(
	ctx context.Context, open func(context.Context, Location) (kopsstore.Notes, error), at Location, folder string,
) (lease.Record, error) {
	notes, err := open(ctx, at)
	if err != nil {
		return lease.Record{}, err
	}
	record, err := lease.Observe(ctx, kopsstore.Note{Notes: notes, Key: folder + leaseFile})
	if err != nil {
		return lease.Record{}, err
	}
	if record.ID != "" {
		return record, nil
	}

	data, _, err := notes.Get(ctx, folder+pointerFile)
	if errors.Is(err, fs.ErrNotExist) {
		return record, nil
	}
	if err != nil {
		return lease.Record{}, fmt.Errorf("read the location of the leader's lease: %w", err)
	}
	if err := format.Unmarshal(folder+pointerFile, data, &at); err != nil {
		return lease.Record{}, fmt.Errorf("decode the location of the leader's lease: %w", err)
	}

	notes, err = open(ctx, at)
	if err != nil {
		return lease.Record{}, fmt.Errorf("open %s, which has the leader's lease: %w", at.Store(), err)
	}
	return lease.Observe(ctx, kopsstore.Note{Notes: notes, Key: folder + leaseFile})
}
