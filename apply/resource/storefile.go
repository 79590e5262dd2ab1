package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/topology"
)

// Files of the state store are bound to their paths.
func (e env) storeFiles(store *stateStore) row {
	write := func(ctx context.Context, t task[topology.StoreFile]) error {
		if t.want.Pending != "" {
			return contentUnknown(t.want.Pending)
		}
		files, err := keyed(ctx, store, t)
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
	return handled(handler[topology.StoreFile]{
		make: func(ctx context.Context, t task[topology.StoreFile]) (string, error) {
			return t.want.Path, write(ctx, t)
		},
		fields: []field[topology.StoreFile]{{"*", write, later}},
		remove: func(ctx context.Context, t task[topology.StoreFile]) error {
			for _, folder := range untouchable {
				if strings.Contains("/"+t.have.Path, "/"+folder) {
					return fmt.Errorf("nothing below %s is ever removed", folder)
				}
			}
			at, err := fileAt(t.ids, t.have.Path)
			if err != nil {
				return err
			}
			return store.remove(ctx, at)
		},
	})
}

func putFile(ctx context.Context, store *stateStore, t task[topology.StoreFile], f topology.BootFile) error {
	at, err := fileAt(t.ids, f.Path)
	if err != nil {
		return err
	}
	if exists := t.have.Path != ""; t.want.Public || exists && published(f.Path) {
		return store.publish(ctx, at, f.Content, exists)
	}
	return store.put(ctx, at, f.Content, false)
}

// keyed are the files of a task as they are written: with Cilium's keys in the place of their stand-in.
func keyed(ctx context.Context, store *stateStore, t task[topology.StoreFile]) ([]topology.BootFile, error) {
	files := t.want.Files()
	if t.want.IPsecAddon == "" {
		return files, nil
	}
	keys, err := store.read(ctx, t.ids, topology.CiliumPassword)
	if err == nil {
		keys, err = kopskeys.IPsec(keys)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", topology.CiliumPassword, err)
	}
	for i, f := range files {
		files[i].Content = topology.WithIPsecKeys(f.Content, t.want.IPsecAddon, keys)
	}
	return files, nil
}

// published are the documents by which AWS checks the tokens of service accounts.
func published(path string) bool {
	return strings.HasSuffix(path, "/openid/v1/jwks") || strings.HasSuffix(path, "/.well-known/openid-configuration")
}

// untouchable have what no plan may remove, whatever it says.
var untouchable = []string{"backups/", "pki/", "secrets/"}
