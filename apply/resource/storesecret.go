package resource

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/topology"
)

// storeSecrets returns the handler for secrets in the state store. A secret's ID is its path. An existing secret is never
// overwritten or deleted.
func (e env) storeSecrets(store *stateStore) kindHandler {
	s := storeSecrets{env: e, store: store}
	refuseChange := func(context.Context, task[topology.StoreSecret]) error {
		return errors.New("a secret of the state store is never changed")
	}

	return newKindHandler(handler[topology.StoreSecret]{
		create: s.create,
		updaters: []fieldUpdater[topology.StoreSecret]{
			{
				fields: []string{anyField},
				update: refuseChange,
			},
		},
		remove: func(context.Context, task[topology.StoreSecret]) error {
			return errors.New("a secret of the state store is never removed")
		},
	})
}

type storeSecrets struct {
	env
	store *stateStore
}

// create writes the secret unless it exists, and then writes its public part (a keyset's certificates, or a secret's digest), if
// it has one. When Quorate observes a cluster it reads only public parts and never private keys, so a keyset counts as created
// once its public part is written.
func (s storeSecrets) create(ctx context.Context, t task[topology.StoreSecret]) (string, error) {
	want := t.want
	location, err := resolveStorePath(t.ids, want.Path)
	if err != nil {
		return "", err
	}

	if want.Path != topology.EncryptionConfig { // an operator creates the encryption config
		content, err := s.existingOrNewContent(ctx, want, t.ids)
		if err != nil {
			return "", err
		}
		if err := s.store.create(ctx, location, content); err != nil && !awscall.IsAlreadyExists(err) {
			return "", err
		}
	}

	if want.PublicPartName() != "" {
		if err := s.writePublicPart(ctx, want, location, t.ids); err != nil {
			return "", fmt.Errorf("publish the public half of %s: %w", want.Path, err)
		}
	}
	return want.Path, nil
}

// existingOrNewContent returns the content of the keyset if the store already has it, possibly under a legacy name, which kops
// would also reuse. Otherwise it generates new content.
func (s storeSecrets) existingOrNewContent(ctx context.Context, want topology.StoreSecret, ids topology.Bindings) (string, error) {
	if want.Keyset() == "" { // the least-privilege IAM policy allows reading keysets, but no other secrets
		return s.secrets.takeSecret(ctx, want.Path)
	}

	for _, place := range want.CandidatePaths() {
		content, err := s.store.readFile(ctx, ids, place)
		if awscall.IsNotFound(err) {
			continue
		}
		if err != nil {
			return "", fmt.Errorf("check whether the keyset exists: %w", err)
		}
		return content, nil
	}
	return s.secrets.takeSecret(ctx, want.Path)
}

// writePublicPart writes the certificates of a keyset, or the digest of another secret, outside the cluster's folder. It reads
// the secret back from the store, because the stored one may not be the one that Quorate generated.
func (s storeSecrets) writePublicPart(ctx context.Context, want topology.StoreSecret, location s3Path, ids topology.Bindings) error {
	folder, err := clusterFolder(ids)
	if err != nil {
		return err
	}
	content, etag, err := s.store.getObject(ctx, location)
	if err != nil {
		return fmt.Errorf("read it back: %w", err)
	}

	extract := kopskeys.StripPrivateKeys
	if want.Keyset() == "" {
		extract = kopskeys.SecretDigest
	}
	publicPart, err := extract(content)
	if err != nil {
		return err
	}

	publicPath := kopskeys.PublicPath(s.cluster, want.PublicPartName(), etag)
	return s.store.put(ctx, folder.sibling(publicPath), publicPart)
}

// Keys generates keysets and secrets as kops does. It returns their content by path, relative to the cluster's folder, and does
// not store them.
type Keys func(ctx context.Context, paths []string) (map[string]string, error)

// secretGenerator generates all new secrets of one reconcile in one batch, because each batch starts an external process. It
// forgets each secret once it has been taken.
type secretGenerator struct {
	generate Keys

	mu        sync.Mutex
	pending   []string
	generated map[string]string
	err       error
}

// newSecretGenerator returns a generator whose first batch contains all secrets that the plan creates.
func newSecretGenerator(generate Keys, plan diff.Plan) *secretGenerator {
	g := &secretGenerator{generate: generate}
	for _, c := range plan.Changes {
		if c.Ref.Kind == topology.KindStoreSecret && c.Effect == diff.Create {
			g.pending = append(g.pending, c.Ref.Name)
		}
	}
	return g
}

// takeSecret returns the content for a new secret, and forgets it. The first call generates the whole batch. A path outside the
// batch is generated on its own. After a failure, every call returns the same error.
func (g *secretGenerator) takeSecret(ctx context.Context, path string) (string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.generate == nil {
		return "", errors.New("no generator of keys is configured")
	}

	if g.generated[path] == "" && g.err == nil {
		if !slices.Contains(g.pending, path) {
			g.pending = []string{path}
		}
		g.generated, g.err = g.generate(ctx, g.pending)
		g.pending = nil
	}

	if g.err != nil {
		return "", g.err
	}

	content := g.generated[path]
	if content == "" {
		return "", fmt.Errorf("kops did not generate %s", path)
	}
	delete(g.generated, path)
	return content, nil
}
