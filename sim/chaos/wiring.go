package chaos

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/health"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/preflight"
	"github.com/quorate/quorate/sim/chaos/observer"
	"github.com/quorate/quorate/sim/kopsnode"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/bootfiles"
	"github.com/quorate/quorate/sync/reconcile/home"
	"github.com/quorate/quorate/topology"
)

// Kops is how kops is asked: the folder of quorate-kops, and the one where its answers are kept, which all days
// can share. Member is the program that runs as a member of etcd; empty for this one.
type Kops struct{ Programs, Cache, Member string }

// renderer asks it, without the internet.
func (k Kops) renderer() *rendering.Renderer {
	return rendering.New(k.Programs, k.Cache, kopsnode.Checksum)
}

// keeping is a renderer, with keys that are the same in all worlds: so kops is asked the same in each, and only once.
type keeping struct {
	*rendering.Renderer
	folder string
}

func (k Kops) keeping(r *rendering.Renderer) keeping { return keeping{r, k.Cache} }

// Keys are made once for each list of names. Of two who make them at once, one finds those of the other.
func (k keeping) Keys(ctx context.Context, version string, request rendering.Request) (map[string]string, error) {
	names := slices.Sorted(slices.Values(request.Make))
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

// wiring is the service, joined as the run command joins it, but for its clock and its patience.
type wiring struct {
	look, change awsapi.Clients
	guard        awsapi.Guard
	kops         bootfiles.Renderer
	dial         observer.Dial // to the instances
	round        time.Duration // between the two rounds of questions to etcd
	now          func() time.Time
	nodes        apply.Nodes // nil without access to Kubernetes
}

// reconcile runs one reconcile.
func (w wiring) reconcile(ctx context.Context, c desired.Cluster, commit string) reconcile.Result {
	stores := kopsstore.NewBuckets(region, func(context.Context, string) (awsapi.Clients, error) { return w.look, nil })
	account := bootfiles.Account{ID: "123456789012", Partition: "aws"}
	furnisher := bootfiles.Furnisher{Renderer: w.kops, Stores: stores, Account: func(context.Context) (bootfiles.Account, error) { return account, nil }}
	certificates, err := certificatesOf(ctx, stores, c)
	if err != nil {
		return reconcile.Result{Err: err}
	}
	etcd := health.Prober{Guard: health.Guard(w.guard), Dial: w.dial, TLS: certificates, Pause: w.round, Timeout: time.Second}
	return reconcile.Reconciler{
		Planner: reconcile.Planner{
			Now: w.now,
			Status: func(ctx context.Context, c desired.Cluster, ids topology.Bindings) (controlplane.Status, error) {
				return apply.NewWatcher(apply.WatchConfig{Clients: w.look, Cluster: c.Name, Etcd: etcd, Nodes: w.nodes, Now: w.now}).Observe(ctx, c.Topology, ids)
			},
			Observe: func(ctx context.Context, scope actual.Scope) (actual.State, error) {
				return actual.Observe(ctx, w.look, scope)
			},
			Kops: furnisher,
			Preflight: func(ctx context.Context, in preflight.Input) (preflight.Findings, error) {
				return preflight.Check(ctx, w.look, in)
			},
			Home: &home.Keeper{
				Account: func(context.Context) (string, error) { return account.ID, nil },
				Gone: func(ctx context.Context, id string) (bool, error) {
					return actual.Gone(ctx, w.look, id)
				},
				Stores: stores,
				Write:  apply.New(apply.Config{Clients: w.change, Cluster: c.Name}).Note,
			},
		},
		NewApplier: func(c desired.Cluster, commit string) reconcile.Applier {
			return apply.New(apply.Config{
				CheckPause: apply.NeverPaused,

				Clients: w.change, Cluster: c.Name, Commit: commit, Now: w.now, Nodes: w.nodes, Keys: furnisher.Keys(c),
				Etcd: etcd,
			})
		},
	}.Run(ctx, c, commit)
}

// certificatesOf lets the members of a cluster be asked; nil as long as there is no authority, and so no member.
func certificatesOf(ctx context.Context, stores kopsstore.Opener, c desired.Cluster) (*tls.Config, error) {
	store, err := stores.Open(ctx, c.ConfigBase)
	if err != nil {
		return nil, err
	}
	authority, err := kopskeys.Open(ctx, store, "", kopskeys.Etcd("main"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return kopskeys.TLS(time.Now, authority), err
}
