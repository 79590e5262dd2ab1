package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/topology"
)

// storeFiles returns the handler for files in the state store. A file's ID is its path.
func (e env) storeFiles(store *stateStore) kindHandler {
	s := storeFiles{store}
	return newKindHandler(handler[topology.StoreFile]{
		create: s.create,
		updaters: []fieldUpdater[topology.StoreFile]{
			{
				fields: []string{anyField},
				update: s.write,
			},
		},
		remove: s.remove,
	})
}

type storeFiles struct{ store *stateStore }

// create returns the path even with an error. [handler.findOrCreate] discards it unless the file only waits for its content.
func (s storeFiles) create(ctx context.Context, t task[topology.StoreFile]) (string, error) {
	err := s.write(ctx, t)
	return t.want.Path, err
}

func (s storeFiles) write(ctx context.Context, t task[topology.StoreFile]) error {
	if t.want.Pending != "" {
		return contentUnknownError(t.want.Pending)
	}

	files, err := s.filesWithIPsecKeys(ctx, t)
	if err != nil {
		return err
	}

	for _, file := range files {
		if err := s.putFile(ctx, t, file); err != nil {
			return err
		}
	}
	return nil
}

func (s storeFiles) remove(ctx context.Context, t task[topology.StoreFile]) error {
	isSSHKey := strings.HasPrefix(t.have.Path, topology.SSHKeyFolder)
	for _, folder := range protectedFolders {
		if strings.Contains("/"+t.have.Path, "/"+folder) && !isSSHKey {
			return fmt.Errorf("files below %s are never deleted", folder)
		}
	}

	location, err := resolveStorePath(t.ids, t.have.Path)
	if err != nil {
		return err
	}
	return s.store.remove(ctx, location)
}

func (s storeFiles) putFile(ctx context.Context, t task[topology.StoreFile], f topology.BootFile) error {
	location, err := resolveStorePath(t.ids, f.Path)
	if err != nil {
		return err
	}

	exists := t.have.Path != ""
	if t.want.Public || (exists && isOIDCDiscoveryDocument(f.Path)) {
		return s.store.putPublic(ctx, location, f.Content, exists)
	}
	return s.store.put(ctx, location, f.Content)
}

// filesWithIPsecKeys returns the files to write, with the placeholder for Cilium's IPsec keys replaced by the real keys.
func (s storeFiles) filesWithIPsecKeys(ctx context.Context, t task[topology.StoreFile]) ([]topology.BootFile, error) {
	files := t.want.Files()
	if t.want.IPsecAddon == "" {
		return files, nil
	}

	secret, err := s.store.readFile(ctx, t.ids, topology.CiliumPassword)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", topology.CiliumPassword, err)
	}
	keys, err := kopskeys.CiliumIPsecYAML(secret)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", topology.CiliumPassword, err)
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
