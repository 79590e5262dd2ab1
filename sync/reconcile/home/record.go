package home

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/topology"
)

// A record is what earlier reconciles knew of a cluster.
type record struct {
	Home
	// stored is its text in the bucket. Without one it knows no volumes: it is the audit trail's, or empty.
	stored string
}

// Save records the home that a check found. It writes nothing if that is recorded already, or if the check refused
// something. Manifests that may not proceed neither set the pace nor give up a resource.
func (k *Keeper) Save(ctx context.Context, c desired.Cluster, r Result, proceeds bool) error {
	givesUp := c.Policy.Deletion || len(c.Policy.Lost) > 0
	if r.known == nil || len(r.Refused) > 0 || k.Write == nil || givesUp && !proceeds {
		return nil
	}
	if proceeds && !c.Policy.Deletion {
		r.Home.Rolling = c.Rolling
	}
	text, err := json.MarshalIndent(r.Home, "", "  ")
	if err != nil || string(text)+"\n" == r.known.stored {
		return err
	}
	return k.Write(ctx, recordFolder(c)+"/home.json", string(text)+"\n")
}

// load reads the record. If there is none and AWS lists no VPC either, the bucket may be another account's, too: then the
// audit trail is the only witness.
func (k *Keeper) load(ctx context.Context, c desired.Cluster, observed Home) (r record, err error) {
	store, err := k.Stores.Open(ctx, recordFolder(c))
	if err != nil {
		return r, err
	}
	data, err := store.Read(ctx, "home.json")
	switch {
	case errors.Is(err, fs.ErrNotExist) && k.Trail != nil && observed.VPC == "":
		r.Home, err = k.Trail(ctx, c.Name)
		return r, err
	case errors.Is(err, fs.ErrNotExist):
		return r, nil
	case err != nil:
		return r, err
	}
	if err := json.Unmarshal(data, &r.Home); err != nil {
		return r, fmt.Errorf("%s/home.json is damaged; remove it, and it is written anew: %w", recordFolder(c), err)
	}
	r.stored, r.Anew = string(data), r.Anew || r.Account == "" // a deletion leaves an empty record
	return r, nil
}

func recordFolder(c desired.Cluster) string { return topology.NoteURL(c.ConfigBase, c.Name) }
