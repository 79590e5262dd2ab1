package leader

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile/lease"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

// A Location is a state store that can hold the leader's lease, named by a cluster that is or was in it.
type Location struct {
	Cluster    string `json:"cluster"`
	Region     string `json:"region"`
	ConfigBase string `json:"configBase"`
}

// Store is the URL of the state store.
func (l Location) Store() string { return topology.Beside(l.ConfigBase) }

// pointerFile says, in every other state store, which one holds the lease.
const pointerFile = "leader-location.json"

// stateFolder, below that of the services, holds the leader's documents.
const stateFolder = "state/"

func (e *Elector) store() *state.Store { return state.New(e.notes, e.Folder()+stateFolder) }

// Folder holds what the services of one source share. No cluster has such a name.
func (e *Elector) Folder() string {
	sum := sha256.Sum256([]byte(e.candidacy.Source))
	return fmt.Sprintf("services/%x/", sum[:8])
}

// locate opens the folder of the lease. While the lease is where it was last found, by this process or by an earlier one
// with the same state directory, that needs no Git.
func (e *Elector) locate(ctx context.Context) (kopsstore.Notes, error) {
	file := filepath.Join(e.cfg.StateDir, filepath.FromSlash(e.Folder()), pointerFile)
	last := e.location
	if last == (Location{}) && durable.ReadJSON(file, &last) != nil {
		last = Location{}
	}
	if last.ConfigBase != "" {
		if _, err := e.read(ctx, last, "leader.json"); err == nil {
			e.location = last
			return e.cfg.Open(ctx, last)
		}
	}
	notes, err := e.search(ctx)
	if err == nil {
		data, _ := json.Marshal(e.location)                // it has only strings
		_ = durable.WriteCache(e.cfg.StateDir, file, data) // the next start searches again
	}
	return notes, err
}

// search opens the folder of the lease: in the first state store that has one already, or else in the first store. A
// commit that removes the last cluster of that store must not move the lease, or there would be two leaders: a standby
// remembers the location, and a new service follows the pointer file.
func (e *Elector) search(ctx context.Context) (kopsstore.Notes, error) {
	stores, failed := e.candidacy.Locations(ctx)
	if len(stores) > 0 {
		failed = nil // a repository that cannot be read does not stop work on the others
	}
	if e.location != (Location{}) {
		stores[e.location.Store()] = e.location
	}
	var free []Location
	for _, store := range slices.Sorted(maps.Keys(stores)) {
		at, err := e.resolve(ctx, stores[store])
		switch {
		case err == nil:
			e.location = at
			return e.cfg.Open(ctx, at)
		case errors.Is(err, fs.ErrNotExist):
			free = append(free, stores[store])
		default:
			failed = errors.Join(failed, err)
		}
	}
	if len(free) > 0 && isPermanent(failed) {
		e.location = free[0]
		return e.cfg.Open(ctx, e.location)
	}
	return nil, cmp.Or(failed, errNoStore)
}

// resolve returns the location itself if it has a lease, or the one that it points to; else [fs.ErrNotExist].
func (e *Elector) resolve(ctx context.Context, at Location) (Location, error) {
	if _, err := e.read(ctx, at, "leader.json"); !errors.Is(err, fs.ErrNotExist) {
		return at, err
	}
	data, err := e.read(ctx, at, pointerFile)
	if err != nil {
		return at, err
	}
	if err := json.Unmarshal(data, &at); err != nil {
		return at, fmt.Errorf("%s%s is damaged; remove it: %w", e.Folder(), pointerFile, err)
	}
	if _, err = e.read(ctx, at, "leader.json"); err != nil && isPermanent(err) {
		err = fs.ErrNotExist // the operator has given that store up
	}
	return at, err
}

// Announce writes into another state store where the lease is, once in a term.
func (e *Elector) Announce(ctx context.Context, to Location) error {
	if _, done := e.announced.Load(to.Store()); done || to.Store() == e.location.Store() {
		return nil
	}
	notes, err := e.cfg.Open(ctx, to)
	if err != nil {
		return err
	}
	data, _ := json.Marshal(e.location) // it has only strings
	if _, err = notes.Put(ctx, e.Folder()+pointerFile, data, kopsstore.Whatever); err == nil {
		e.announced.Store(to.Store(), true)
	}
	return err
}

func (e *Elector) read(ctx context.Context, at Location, name string) ([]byte, error) {
	notes, err := e.cfg.Open(ctx, at)
	if err != nil {
		return nil, err
	}
	data, _, err := notes.Get(ctx, e.Folder()+name)
	return data, err
}

// isPermanent reports that a retry would find nothing more: there is no error, no permission or no bucket.
func isPermanent(err error) bool {
	_, denied := awsapi.Denied(err)
	return err == nil || denied || awsapi.Code(err) == "NoSuchBucket"
}

// Observe reads the leader's lease of the services with a [Elector.Folder], starting at one of their state stores. The
// record is free if there is no lease.
func Observe(ctx context.Context, open func(context.Context, Location) (kopsstore.Notes, error), at Location, folder string) (lease.Record, error) {
	notes, err := open(ctx, at)
	if err != nil {
		return lease.Record{}, err
	}
	record, err := lease.Observe(ctx, kopsstore.Note{Notes: notes, Key: folder + "leader.json"})
	if err != nil || record.ID != "" {
		return record, err
	}
	data, _, err := notes.Get(ctx, folder+pointerFile)
	if errors.Is(err, fs.ErrNotExist) {
		return record, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &at)
	}
	if err == nil {
		notes, err = open(ctx, at)
	}
	if err != nil {
		return record, err
	}
	return lease.Observe(ctx, kopsstore.Note{Notes: notes, Key: folder + "leader.json"})
}
