package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/kubeclient"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/test/chaos/observer"
)

// Kops says where to find external programs. Programs is the directory of the kops binary. Cache is the directory for kops's
// output, which all runs can share. Member is the program that runs an etcd member; if empty, it is this executable.
type Kops struct{ Programs, Cache, Member string }

// renderer returns a renderer that runs kops offline.
func (k Kops) renderer() *rendering.Renderer {
	return rendering.New(rendering.Config{Kops: kopsbin.NewFinder(kopsbin.Config{Dirs: []string{k.Programs}, Cache: k.Cache}), Cache: k.Cache, Checksum: kopsnode.Checksum})
}

// keyCachingRenderer returns the same keys on every stage. kops then gets the same input on each, and has to run only once.
type keyCachingRenderer struct {
	*rendering.Renderer
	dir string
}

func (k Kops) withKeyCache(r *rendering.Renderer) keyCachingRenderer {
	return keyCachingRenderer{r, k.Cache}
}

// Keys generates keys once for each list of names. If two processes generate them concurrently, both use the keys that were
// stored first.
func (k keyCachingRenderer) Keys(ctx context.Context, version string, request rendering.Request) (map[string]string, error) {
	names := slices.Sorted(slices.Values(request.Generate))
	file := filepath.Join(k.dir, "keys-"+fingerprint([]byte(strings.Join(names, "\n"))))
	if cached, err := readKeys(file); err == nil {
		return cached, nil
	}
	keys, err := k.Renderer.Keys(ctx, version, request)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(keys)
	if err != nil {
		return nil, err
	}
	temp := fmt.Sprintf("%s.%d", file, os.Getpid())
	if err := errors.Join(os.MkdirAll(k.dir, 0o700), os.WriteFile(temp, text, 0o600)); err != nil {
		return nil, err
	}
	defer os.Remove(temp) //nolint:errcheck // a leftover file in the cache is harmless
	if err := os.Link(temp, file); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return readKeys(file)
}

func readKeys(file string) (keys map[string]string, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return keys, json.Unmarshal(text, &keys)
}

// environment returns the service's environment for a randomized run: real etcd members, accelerated time, and no Kubernetes
// API.
func (k Kops) environment(r *rendering.Renderer, dial observer.Dial, now func() time.Time) access.Environment {
	return access.Environment{
		Now: now, Dial: dial, Renderer: k.withKeyCache(r), MaxBackoff: 20 * time.Second / speed, ProbeInterval: election, ProbeTimeout: time.Second,
		Channel: kopsnode.FetchChannel, Kubernetes: func(string) *kubeclient.Cluster { return nil },
	}
}

// openSession takes the cluster's lease with a new service, as quorate apply does.
func openSession(ctx context.Context, c desired.Cluster, env access.Environment, listeners sync.Listeners) (*sync.Session, error) {
	service, err := sync.New(sync.Config{Access: access.Config{UseKeys: env.Etcd == nil, Environment: env}, Log: slog.New(slog.DiscardHandler), Listeners: listeners})
	if err != nil {
		return nil, err
	}
	return service.OpenSession(ctx, c)
}

// committedSource is a source of manifests that has no rules, and tracks drift as a repository does.
type committedSource struct{ reconcile.Operator }

func (committedSource) TracksDrift() bool { return true }
