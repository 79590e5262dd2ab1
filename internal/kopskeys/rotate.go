package kopskeys

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/kopsstore"
)

// Folders are where a cluster's keysets are: pki has the private keys, and parent, the parent of the cluster's folder, their public parts.
type Folders struct {
	cluster     string
	pki, parent kopsstore.Notes
}

// OpenFolders opens the folders at the two URLs. Only this package can read them.
func OpenFolders(ctx context.Context, stores *kopsstore.Buckets, cluster, pkiURL, parentURL string) (Folders, error) {
	var opened []kopsstore.Notes
	for _, url := range []string{pkiURL, parentURL} {
		folder, err := stores.OpenUnrestricted(ctx, url)
		if err != nil {
			return Folders{}, err
		}
		opened = append(opened, folder)
	}
	return Folders{cluster: cluster, pki: opened[0], parent: opened[1]}, nil
}

// Rotate carries out one step of a rotation. edit gets the documents of the keysets that still have the version which the step is for,
// and returns their new ones. Rotate returns the names of those that it wrote, even beside an error.
//
// It publishes the public part of each keyset of the step, so that the next plan shows the rollout. Writes are conditional, so the
// work of another writer is never lost.
func Rotate(
	ctx context.Context, folders Folders, write kopskeyset.Write, edit func(map[string]string) (map[string]string, error),
) (written []string, err error) {
	documents := map[string]string{}
	etags := map[string]string{}
	before := map[string]kopskeyset.State{}
	for _, name := range write.Keysets() {
		data, etag, err := folders.pki.Get(ctx, privatePath(name))
		if err != nil {
			return nil, err
		}
		if before[name], err = kopskeyset.Read(name, data); err != nil {
			return nil, err
		}

		if before[name].Version() == write.From[name] {
			documents[name] = string(data)
			etags[name] = etag
		} else if err := folders.publish(ctx, name, string(data), etag); err != nil {
			return nil, err
		}
	}

	edited, err := edit(documents)
	if err != nil {
		return nil, err
	}
	for name := range documents {
		if err := checkStep(write.Step, before[name], edited[name]); err != nil {
			return nil, err
		}
	}

	for _, name := range write.Keysets() {
		if documents[name] == "" {
			continue
		}

		etag, err := folders.pki.Put(ctx, privatePath(name), []byte(edited[name]), etags[name])
		if errors.Is(err, fs.ErrExist) {
			return written, fmt.Errorf("another writer changed the keyset %s meanwhile", name)
		}
		if err != nil {
			return written, err
		}

		written = append(written, name)
		if err := folders.publish(ctx, name, edited[name], etag); err != nil {
			return written, err
		}
	}
	return written, nil
}

func privatePath(name string) string { return "private/" + name + "/keyset.yaml" }

func (f Folders) publish(ctx context.Context, name, document, etag string) error {
	public, err := StripPrivateKeys(document)
	if err == nil {
		_, err = f.parent.Put(ctx, PublicPath(f.cluster, name, etag), []byte(public), kopsstore.AnyETag)
	}
	if err != nil {
		return fmt.Errorf("publish the public part of %s: %w", name, err)
	}
	return nil
}

// checkStep fails unless a new document is one step further, and can sign. kops numbers a new key by the clock. If that is behind, the
// key looks like an old one, and each reconcile would add another.
func checkStep(step kopskeyset.Step, before kopskeyset.State, document string) error {
	after, err := kopskeyset.Read(before.Name, []byte(document))
	if err == nil {
		_, err = parseAuthority([]byte(document), Purpose{})
	}
	if err != nil {
		return fmt.Errorf("check the result of %s for %s: %w", step, before.Name, err)
	}

	keepsPrimary := after.Primary.ID == before.Primary.ID
	isDone := map[kopskeyset.Step]bool{
		kopskeyset.Add:      keepsPrimary && after.Staged.IsNewerThan(before.Staged.ID),
		kopskeyset.Promote:  after.Primary.ID == before.Staged.ID && len(after.Older) > 0,
		kopskeyset.Distrust: keepsPrimary && len(after.Older) == 0,
	}
	if !isDone[step] {
		return fmt.Errorf("no keyset was written, because kops did not %s a key pair of %s; check this host's clock", step, before.Name)
	}
	return nil
}
