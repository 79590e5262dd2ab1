package apply

import (
	"context"
	"fmt"
	"strings"

	"github.com/quorate/quorate/topology"
)

// Files of the state store are bound to their paths.
func (e env) storeFiles(store *stateStore) row {
	write := func(ctx context.Context, t task[topology.StoreFile]) error {
		if t.want.Pending != "" {
			return unknownYet(t.want.Pending)
		}
		at, err := fileAt(t.ids, t.want.Path)
		if err != nil {
			return err
		}
		if exists := t.have.Path != ""; t.want.Public || exists && published(t.want.Path) {
			return store.publish(ctx, at, t.want.Content, exists)
		}
		return store.put(ctx, at, t.want.Content, false)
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

// published are the documents by which AWS checks the tokens of service accounts.
func published(path string) bool {
	return strings.HasSuffix(path, "/openid/v1/jwks") || strings.HasSuffix(path, "/.well-known/openid-configuration")
}

// untouchable have what no plan may remove, whatever it says.
var untouchable = []string{"backups/", "pki/", "secrets/"}
