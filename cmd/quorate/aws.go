package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/net/proxy"

	"github.com/quorate/quorate/actual/history"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/sync/reconcile/drift"
	"github.com/quorate/quorate/sync/reconcile/lease"
)

// dialer opens connections to instances, by their private addresses.
type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// reach is how a command gets to AWS and to the instances of a cluster.
type reach struct {
	role       string
	roles      map[string]string // by cluster name, in place of role
	proxy      string
	kubeconfig string
	// keys lets the certificate authorities in the cluster's state store sign for us, as far as our role may open
	// them; insists tells whether it must.
	keys    bool
	insists func() bool
	calls   *awsapi.Calls
	// readOnly says that another role may apply the plans: no client changes anything.
	readOnly bool
	// onAnswer, if set, hears of every request to AWS.
	onAnswer func(awsapi.Answer)
	// dial is nil to go directly, or through the proxy.
	dial dialer

	mu   sync.Mutex
	open map[string]*access
	// kept is what was read from state stores.
	kept sync.Map
	// kops and registries are nil until the first search for kops.
	kops       *rendering.Renderer
	registries rendering.Registries
}

// reachFlags are for commands that go to AWS. Those that wait for a cluster, or judge it, open its keys unless they are
// told not to: there is no other way to reach etcd.
func reachFlags(c *cobra.Command, opensKeys bool) *reach {
	r := &reach{calls: &awsapi.Calls{}, insists: func() bool { return c.Flags().Changed("keys-from-state") }}
	c.Flags().StringVar(&r.role, "role-arn", "", "IAM role to assume for the cluster's account")
	c.Flags().StringToStringVar(&r.roles, "cluster-role-arn", nil, "IAM role to assume for one cluster in place of --role-arn, as `CLUSTER=ARN`; may be repeated")
	c.Flags().StringVar(&r.kubeconfig, "kubeconfig", "", "reach Kubernetes through this file's context of the cluster's name, as kops export kubeconfig writes it; or through a folder with a file for each cluster, named after it")
	c.Flags().BoolVar(&r.keys, "keys-from-state", opensKeys, "open private keys in the cluster's kops state store, if the role may, and sign certificates with them in memory: to ask the members of etcd, and to reach Kubernetes as an administrator where --kubeconfig does not")
	c.Flags().StringVar(&r.proxy, "proxy", "", "reach the instances' etcd members through this SOCKS5 proxy, e.g. socks5://127.0.0.1:1080 (ssh -D) (default $QUORATE_PROXY)")
	r.proxy = os.Getenv("QUORATE_PROXY")
	return r
}

func (r *reach) options(cluster, region string) awsapi.Options {
	return awsapi.Options{Region: region, RoleARN: cmp.Or(r.roles[cluster], r.role), SessionName: "quorate", Calls: r.calls, OnAnswer: r.onAnswer}
}

// access is the SDK clients for one cluster. They are kept between reconciles, with the
// credentials that they fetched: a reconcile that waits runs again every few seconds.
type access struct {
	reader, writer awsapi.Clients
	stores         *kopsstore.Buckets
	// notes are our own beside the clusters in state stores, the leases among them.
	notes *kopsstore.Buckets
	// held is the lease of the reconcile at work; nil between reconciles.
	held atomic.Pointer[lease.Lease]
}

// guard lets the changing clients send a call only under the lease of a reconcile.
func (a *access) guard(ctx context.Context, operation string) error {
	held := a.held.Load()
	if held == nil {
		return fmt.Errorf("%s was not sent: the lease is not held", operation)
	}
	return held.Guard(ctx, operation)
}

// until is when the calls of the reconcile at work must have ended.
func (a *access) until() time.Time {
	if held := a.held.Load(); held != nil {
		return held.Until()
	}
	return time.Time{}
}

// to opens the access to a cluster, or returns the one that is open.
func (r *reach) to(ctx context.Context, cluster desired.Cluster) (*access, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := cluster.Region + "/" + cluster.Name
	if a := r.open[key]; a != nil {
		return a, nil
	}
	a, o := &access{stores: r.buckets(cluster), notes: r.notebooks(cluster)}, r.options(cluster.Name, cluster.Region)
	var err error
	if a.reader, err = awsapi.Load(ctx, o); err != nil {
		return nil, err
	}
	if !r.readOnly {
		o.Guard, o.Until = a.guard, a.until
	}
	if a.writer, err = awsapi.Load(ctx, o); err != nil {
		return nil, err
	}
	if r.open == nil {
		r.open = map[string]*access{}
	}
	r.open[key] = a
	return a, nil
}

// events tell who changed what of a cluster, as CloudTrail has it.
func (r *reach) events(ctx context.Context, cluster desired.Cluster) (drift.Events, error) {
	a, err := r.to(ctx, cluster)
	if err != nil {
		return nil, err
	}
	past := history.FromClients(a.reader)
	return func(ctx context.Context, id string, since time.Time) ([]drift.Event, error) {
		changes, err := past.Changes(ctx, id, since)
		var events []drift.Event
		for _, c := range changes {
			events = append(events, drift.Event(c))
		}
		return events, err
	}, nil
}

// applier makes what may change the cluster, as long as the lease is held.
func (r *reach) applier(ctx context.Context, cluster desired.Cluster, commit string, held *lease.Lease) (*apply.Applier, error) {
	c, err := r.connect(ctx, cluster)
	if err != nil {
		return nil, err
	}
	c.members.Guard = c.guard
	config := apply.Config{Clients: c.writer, Cluster: cluster.Name, CheckPause: apply.NeverPaused, Commit: commit, Etcd: c.members}
	if c.nodes != nil {
		config.Nodes = c.nodes.Guarded(c.guard, c.until)
	}
	furnisher, err := r.furnisher(ctx, cluster)
	if err != nil {
		return nil, err
	}
	config.Keys = furnisher.Keys(cluster)
	c.held.Store(held)
	return apply.New(config), nil
}

// dialer reaches instances directly, or through the SOCKS5 proxy.
func (r *reach) dialer() (dialer, error) {
	if r.dial != nil {
		return r.dial, nil
	}
	if r.proxy == "" {
		return (&net.Dialer{}).DialContext, nil
	}
	u, err := url.Parse(r.proxy)
	if err != nil {
		return nil, fmt.Errorf("--proxy: %w", err)
	}
	d, err := proxy.FromURL(u, proxy.Direct)
	if err != nil {
		return nil, fmt.Errorf("--proxy: %w", err)
	}
	return d.(proxy.ContextDialer).DialContext, nil
}
