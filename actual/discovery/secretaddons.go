package discovery

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// kops copies Cilium's IPsec keys into its addon, so the role that plans may not read that. It reads a copy without the keys, which
// the role that applies has stored.

// An AddonFile is the result of reading a file that may hold a secret.
type AddonFile struct {
	// AddonCopy is zero if the role may not read the file, and that has no copy.
	topology.AddonCopy
	// Denied is set if the role may not read the file itself.
	Denied bool
}

// ReadSecretAddon returns a file in [topology.SecretAddonFolders] without its secret. base is the URL of the cluster's folder.
func ReadSecretAddon(ctx context.Context, stores kopsstore.Opener, base string, object kopsstore.Object) (AddonFile, error) {
	store, err := stores.Open(ctx, base)
	if err != nil {
		return AddonFile{}, err
	}

	text, err := store.Read(ctx, object.Key)
	if err == nil {
		return AddonFile{AddonCopy: topology.NewAddonCopy(string(text))}, nil
	}
	if _, denied := awscall.DeniedAction(err); !denied {
		return AddonFile{}, err
	}

	parent, err := stores.Open(ctx, topology.ParentFolder(base))
	if err != nil {
		return AddonFile{}, err
	}
	key := path.Join(".quorate", path.Base(base), topology.AddonCopyName(object.Digest))
	data, err := parent.Read(ctx, key)
	if errors.Is(err, fs.ErrNotExist) {
		return AddonFile{Denied: true}, nil
	}
	if err != nil {
		return AddonFile{}, err
	}

	file := AddonFile{Denied: true}
	if err := format.Unmarshal(key, data, &file.AddonCopy); err != nil {
		return AddonFile{}, err
	}
	return file, nil
}

// unreadAddon takes the place of an addon of which nothing is known, so that the plan updates it.
const unreadAddon = "# This role may not read the addon.\n"

// addCiliumAddon adds Cilium's addon to contents, with a placeholder for its IPsec keys, and gives the channel the hash of that. If
// the keys are outdated, it uses a different placeholder, so that the plan rewrites the addon. The keys are outdated if the secret is
// newer than the addon, or if kops's bootstrap channel does not have the addon's hash.
func (s *storeObserver) addCiliumAddon(path string, addon topology.AddonCopy) {
	s.contents[path] = addon.Manifest
	if !strings.Contains(addon.Manifest, topology.NoIPsecKeys) {
		return
	}

	channel := s.contents[topology.BootstrapChannel]
	isListed := addon.Hash != "" && strings.Contains(channel, addon.Hash)
	isSecretNewer := s.found[topology.CiliumPassword].LastModified.After(s.found[path].LastModified)
	if isSecretNewer || !isListed {
		s.contents[path] = strings.Replace(addon.Manifest, topology.NoIPsecKeys, topology.OutdatedIPsecKeys, 1)
	}

	if isListed {
		s.state.Facts.IPsecAddonHash = addon.Hash
		s.contents[topology.BootstrapChannel] = strings.Replace(channel, addon.Hash, hashOf(s.contents[path]), 1)
	}
}

// inferCiliumAddon returns what an addon without a copy must be, as on a cluster that only kops has written. It returns
// [unreadAddon] unless the other files show that the addon is the desired one.
func (s *storeObserver) inferCiliumAddon(path string, wanted map[string]string) topology.AddonCopy {
	listed := findListedHash(s.contents[topology.BootstrapChannel], path)
	isCurrent := listed == hashOf(wanted[path]) || listed == hashOf(strings.TrimSpace(wanted[path]))

	// The hash depends on the keys. But the same kops renders the same addon from the same spec.
	if strings.Contains(wanted[path], topology.NoIPsecKeys) {
		_, storedSpec, _ := strings.Cut(s.contents[completedSpec], "\nspec:\n")
		_, wantedSpec, _ := strings.Cut(wanted[completedSpec], "\nspec:\n")
		isCurrent = storedSpec == wantedSpec && s.contents[topology.KopsVersionFile] == wanted[topology.KopsVersionFile]
	}

	if !isCurrent {
		s.state.Facts.CiliumAddonUnread = true
		return topology.AddonCopy{Manifest: unreadAddon}
	}
	return topology.AddonCopy{Manifest: wanted[path], Hash: listed}
}

// findListedHash returns the hash that a bootstrap channel has for the addon at path, or "". kops writes the keys in sorted order.
func findListedHash(channel, path string) string {
	manifest := regexp.QuoteMeta(strings.TrimPrefix(path, kopsstore.AddonsFolder))
	match := regexp.MustCompile(`manifest: ` + manifest + `\n +manifestHash: (\w+)`).FindStringSubmatch(channel)
	if match == nil {
		return ""
	}
	return match[1]
}

func hashOf(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
