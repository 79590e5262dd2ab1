package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/topology"
)

// storeFiles returns the handler for files in the state store. A file's ID is its path.
func (e env) storeFiles(store *stateStore) kindHandler {
	write := func(ctx context.Context, t task[topology.StoreFile]) error {
		if t.want.Pending != "" {
			return waitForContent(t.want.Pending)
		}

		files, err := filesWithIPsecKeys(ctx, store, t)
		if err != nil {
			return err
		}
		for _, f := range files {
			if err := putFile(ctx, store, t, f); err != nil {
				return err
			}
		}
		return nil
	}

	return newKindHandler(handler[topology.StoreFile]{
		create: func(ctx context.Context, t task[topology.StoreFile]) (string, error) {
			return t.want.Path, write(ctx, t)
		},
		fields: []fieldUpdater[topology.StoreFile]{{"*", write, onChange}},
		remove: func(ctx context.Context, t task[topology.StoreFile]) error {
			for _, folder := range protectedFolders {
				if strings.Contains("/"+t.have.Path, "/"+folder) && !strings.HasPrefix(t.have.Path, topology.SSHKeyFolder) {
					return fmt.Errorf("nothing below %s is ever removed", folder)
				}
			}

			location, err := resolveStorePath(t.ids, t.have.Path)
			if err != nil {
				return err
			}
			return store.remove(ctx, location)
		},
	})
}

func putFile(ctx context.Context, store *stateStore, t task[topology.StoreFile], f topology.BootFile) error {
	location, err := resolveStorePath(t.ids, f.Path)
	if err != nil {
		return err
	}

	exists := t.have.Path != ""
	if t.want.Public || (exists && isOIDCDiscoveryDocument(f.Path)) {
		return store.putPublic(ctx, location, f.Content, exists)
	}
	return store.put(ctx, location, f.Content, false)
}

// filesWithIPsecKeys returns the files to write, with the placeholder for Cilium's IPsec keys replaced by the real keys.
func filesWithIPsecKeys(ctx context.Context, store *stateStore, t task[topology.StoreFile]) ([]topology.BootFile, error) {
	files := t.want.Files()
	if t.want.IPsecAddon == "" {
		return files, nil
	}

	keys, err := store.readFile(ctx, t.ids, topology.CiliumPassword)
	if err == nil {
		keys, err = kopskeys.CiliumIPsecYAML(keys)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", topology.CiliumPassword, err)
	}

	for i, f := range files {
		files[i].Content = topology.WithIPsecKeys(f.Content, t.want.IPsecAddon, keys)
	}
	return files, nil
}

// isOIDCDiscoveryDocument reports whether path is one of the documents that AWS reads to verify service account tokens.
func isOIDCDiscoveryDocument(path string) bool {
	return strings.HasSuffix(path, "/openid/v1/jwks") || strings.HasSuffix(path, "/.well-known/openid-configuration")
}

// protectedFolders are the folders whose files are never deleted, even if a plan asks for it.
var protectedFolders = []string{"backups/", "pki/", "secrets/"}
