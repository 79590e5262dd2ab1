package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/manifests"
	"github.com/quorate/quorate/topology"
)

// A seat is a state store beside which the leader's lease can be, given by a cluster that is or was in it.
type seat struct {
	Cluster    string `json:"cluster"`
	Region     string `json:"region"`
	ConfigBase string `json:"configBase"`
}

func seatOf(c desired.Cluster) seat { return seat{c.Name, c.Region, c.ConfigBase} }

func (s seat) store() string { return topology.Beside(s.ConfigBase) }

// source is what the service follows. Services with the same source are partners.
func (l *leading) source() string {
	var all []string
	for _, w := range l.rooms {
		all = append(all, w.source())
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}

// source is where the manifests of this part come from. Partners may differ in it: their clusters may be pinned otherwise.
func (w *watched) source() string { return w.repo.String() + " " + w.Git.Follows() + " " + w.Path }

// folder is where partners keep what they share. No cluster has such a name.
func (l *leading) folder() string {
	sum := sha256.Sum256([]byte(l.source()))
	return fmt.Sprintf("services/%x/", sum[:8])
}

// place finds the notes among which the leader is named: beside the first state store in which a leader was named before,
// or else beside the first. A commit that removes the last cluster of that store does not move them, or there would be two
// leaders: a standby remembers the seat, and a new service finds it by a signpost.
func (l *leading) place(ctx context.Context) (kopsstore.Notes, error) {
	stores, failed := l.stores(ctx)
	if len(stores) > 0 {
		failed = nil // a repository that cannot be read does not stop work on the others
	}
	if l.seat != (seat{}) {
		stores[l.seat.store()] = l.seat
	}
	var free []seat
	for _, store := range slices.Sorted(maps.Keys(stores)) {
		at, err := l.leaderFrom(ctx, stores[store])
		switch {
		case err == nil:
			l.seat = at
			return l.notesAt(ctx, at)
		case errors.Is(err, fs.ErrNotExist):
			free = append(free, stores[store])
		default:
			failed = errors.Join(failed, err)
		}
	}
	if len(free) > 0 && lasting(failed) {
		l.seat = free[0]
		return l.notesAt(ctx, l.seat)
	}
	return nil, cmp.Or(failed, errNoStore)
}

// leaderFrom is this seat if a leader is named there, or the one that its signpost leads to; else [fs.ErrNotExist].
func (l *leading) leaderFrom(ctx context.Context, at seat) (seat, error) {
	if _, err := l.read(ctx, at, "leader.json"); !errors.Is(err, fs.ErrNotExist) {
		return at, err
	}
	data, err := l.read(ctx, at, "seat.json")
	if err != nil {
		return at, err
	}
	if err := json.Unmarshal(data, &at); err != nil {
		return at, fmt.Errorf("%sseat.json is damaged; remove it: %w", l.folder(), err)
	}
	if _, err = l.read(ctx, at, "leader.json"); err != nil && lasting(err) {
		err = fs.ErrNotExist // the operator has given that store up
	}
	return at, err
}

// signpost writes beside the state store of a cluster where the leader is named, once in a term.
func (l *leading) signpost(ctx context.Context, c desired.Cluster) error {
	store := seatOf(c).store()
	if _, done := l.posted.Load(store); done || store == l.seat.store() {
		return nil
	}
	notes, err := l.service.reach.notes(ctx, c)
	if err != nil {
		return err
	}
	data, _ := json.Marshal(l.seat) // it has only strings
	if _, err = notes.Put(ctx, l.folder()+"seat.json", data, kopsstore.Whatever); err == nil {
		l.posted.Store(store, true)
	}
	return err
}

func (l *leading) notesAt(ctx context.Context, s seat) (kopsstore.Notes, error) {
	return l.service.reach.notes(ctx, desired.Cluster{Name: s.Cluster, Region: s.Region, ConfigBase: s.ConfigBase})
}

func (l *leading) read(ctx context.Context, at seat, name string) ([]byte, error) {
	notes, err := l.notesAt(ctx, at)
	if err != nil {
		return nil, err
	}
	data, _, err := notes.Get(ctx, l.folder()+name)
	return data, err
}

// lasting reports that trying again would not show more, as there is no error, or no permission to read.
func lasting(err error) bool {
	_, denied := awsapi.Denied(err)
	return err == nil || denied || awsapi.Code(err) == "NoSuchBucket"
}

// stores are those of all clusters, each with one of them.
func (l *leading) stores(ctx context.Context) (map[string]seat, error) {
	found := map[string]seat{}
	var failed error
	for _, w := range l.rooms {
		clusters, err := w.lastTrusted(ctx)
		failed = errors.Join(failed, err)
		for _, c := range clusters {
			found[seatOf(c).store()] = seatOf(c)
		}
	}
	return found, failed
}

// lastTrusted are the clusters of the last commit that was trusted, where commits must be signed, and else of the newest.
func (w *watched) lastTrusted(ctx context.Context) ([]desired.Cluster, error) {
	commit, err := w.repo.Peek(ctx)
	if err != nil {
		return nil, err
	}
	if anchor := w.signatures.Anchor; anchor.InForce {
		commit = anchor.Commit
	}
	book, _ := w.repo.File(commit, rules.File) // without one, each manifest names its store
	units, err := (&manifests.Reader{Repository: w.repo, Path: w.Path}).At(commit, storeIn(book))
	var all []desired.Cluster
	for _, name := range slices.Sorted(maps.Keys(units)) {
		all = append(all, units[name].Clusters...)
	}
	return all, err
}
