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

	"github.com/quorate/quorate/sync"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync/access"
	"github.com/quorate/quorate/sync/reconcile"
)

// Kops is how kops is asked: the folder of its binary, and the one where its answers are kept, which all days
// can share. Member is the program that runs as a member of etcd; empty for this one.
type Kops struct{ Programs, Cache, Member string }

// renderer asks it, without the internet.
func (k Kops) renderer() *rendering.Renderer {
	return rendering.New(rendering.Config{Kops: kopsbin.NewFinder(kopsbin.Config{Dirs: []string{k.Programs}, Cache: k.Cache}), Cache: k.Cache, Checksum: kopsnode.Checksum})
}

// keeping is a renderer, with keys that are the same in all worlds: so kops is asked the same in each, and only once.
type keeping struct {
	*rendering.Renderer
	folder string
}

func (k Kops) keeping(r *rendering.Renderer) keeping { return keeping{r, k.Cache} }

// Keys are made once for each list of names. Of two who make them at once, one finds those of the other.
func (k keeping) Keys(ctx context.Context, version string, request rendering.Request) (map[string]string, error) {
	names := slices.Sorted(slices.Values(request.Generate))
	file := filepath.Join(k.folder, "keys-"+fingerprint([]byte(strings.Join(names, "\n"))))
	if kept, err := readKeys(file); err == nil {
		return kept, nil
	}
	made, err := k.Renderer.Keys(ctx, version, request)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(made)
	if err != nil {
		return nil, err
	}
	own := fmt.Sprintf("%s.%d", file, os.Getpid())
	if err := errors.Join(os.MkdirAll(k.folder, 0o700), os.WriteFile(own, text, 0o600)); err != nil {
		return nil, err
	}
	defer os.Remove(own) //nolint:errcheck // it is in a folder for what nobody needs
	if err := os.Link(own, file); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return readKeys(file)
}

func readKeys(file string) (made map[string]string, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return made, json.Unmarshal(text, &made)
}

// environment is the outside world of a day: real etcd members, faster time, and no Kubernetes API.
func (k Kops) environment(r *rendering.Renderer, dial observer.Dial, now func() time.Time) access.Environment {
	return access.Environment{
		Now: now, Dial: dial, Renderer: k.keeping(r), MaxBackoff: 20 * time.Second / speed, ProbeInterval: election, ProbeTimeout: time.Second,
		Kubernetes: func() apply.Nodes { return nil },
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

// committed is a source of manifests that has no rules, and tracks drift as a repository does.
type committed struct{ reconcile.Operator }

func (committed) TracksDrift() bool { return true }
