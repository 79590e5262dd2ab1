package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/topology"
)

// Keys makes keysets and secrets as kops does. It gives the content of new ones by their paths in the cluster's folder, and
// writes nothing.
type Keys func(ctx context.Context, paths []string) (map[string]string, error)

// Secrets of the state store are bound to their paths. What is there already is never written.
func (e env) storeSecrets(store *stateStore) row {
	s := storeSecrets{store, e.keys, e.cluster}
	return handled(handler[topology.StoreSecret]{
		make: s.make,
		fields: []field[topology.StoreSecret]{{"*", func(context.Context, task[topology.StoreSecret]) error {
			return errors.New("a secret of the state store is never changed")
		}, later}},
		remove: func(context.Context, task[topology.StoreSecret]) error {
			return errors.New("a secret of the state store is never removed")
		},
	})
}

type storeSecrets struct {
	store   *stateStore
	keys    *keyring
	cluster string
}

// make makes a secret unless it is there. A plan shows certificates and opens no private key, so a keyset counts
// as made when its public half was published.
func (s storeSecrets) make(ctx context.Context, t task[topology.StoreSecret]) (string, error) {
	want := t.want
	at, err := fileAt(t.ids, want.Path)
	if err != nil {
		return "", err
	}
	if want.Path != topology.EncryptionConfig { // which an operator creates
		content, err := s.content(ctx, want, t.ids)
		if err != nil {
			return "", err
		}
		if err := s.store.put(ctx, at, content, true); err != nil && !awsapi.AlreadyExists(err) {
			return "", err
		}
	}
	if want.Public() != "" {
		if err := s.publish(ctx, want, at, t.ids); err != nil {
			return "", fmt.Errorf("publish the public half of %s: %w", want.Path, err)
		}
	}
	return want.Path, nil
}

// content is new, unless the store has the keyset, perhaps under an older name: kops, too, goes on with that.
func (s storeSecrets) content(ctx context.Context, want topology.StoreSecret, ids topology.Bindings) (string, error) {
	for _, place := range want.Places() {
		if want.Keyset() == "" { // the least policy opens no other secret
			break
		}
		if content, err := s.store.read(ctx, ids, place); err == nil || !awsapi.NotFound(err) {
			return content, err
		}
	}
	return s.keys.take(ctx, want.Path)
}

// publish writes the public half of what counts, whether or not Quorate made it.
func (s storeSecrets) publish(ctx context.Context, want topology.StoreSecret, at object, ids topology.Bindings) error {
	folder, err := folderOf(ids)
	if err != nil {
		return err
	}
	content, tag, err := s.store.tagged(ctx, at)
	if err != nil {
		return err
	}
	public := kopskeys.Public
	if want.Keyset() == "" {
		public = kopskeys.Digest
	}
	half, err := public(content)
	if err != nil {
		return err
	}
	return s.store.put(ctx, folder.beside(kopskeys.PublicPath(s.cluster, want.Public(), tag)), half, false)
}

// keyring has all secrets of a run made at once, for a program is started to make any; each is forgotten when it
// is taken.
type keyring struct {
	keys Keys

	mu     sync.Mutex
	wanted []string
	made   map[string]string
	err    error
}

// expect says which secrets a plan makes.
func (k *keyring) expect(plan diff.Plan) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.wanted = nil
	k.made = nil
	k.err = nil
	for _, c := range plan.Changes {
		if c.Ref.Kind == topology.KindStoreSecret && c.Effect == diff.Create {
			k.wanted = append(k.wanted, c.Ref.Name)
		}
	}
}

func (k *keyring) take(ctx context.Context, path string) (string, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.keys == nil {
		return "", errors.New("there is nothing here that makes keys")
	}
	if k.made[path] == "" && k.err == nil {
		if !slices.Contains(k.wanted, path) {
			k.wanted = []string{path}
		}
		k.made, k.err = k.keys(ctx, k.wanted)
		k.wanted = nil
	}
	content := k.made[path]
	if content == "" && k.err == nil {
		return "", fmt.Errorf("there is no way to make %s", path)
	}
	delete(k.made, path)
	return content, k.err
}
