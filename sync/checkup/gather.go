package checkup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	gosync "sync"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/vitals"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/sync/status"
	"github.com/quorate/quorate/topology"
)

// Sources are where facts come from. None of them changes anything.
type Sources struct {
	// Plan observes AWS and compares; [reconcile.Planner.Inspect] does. Nothing else is asked if it fails.
	Plan func(context.Context, desired.Cluster) (reconcile.Planned, error)
	// Advise checks the control plane, and what is wrong with groups; [apply.Watcher.Advise] does.
	Advise  func(context.Context, apply.Input) (controlplane.Status, []repair.Advice, error)
	Groups  func(ctx context.Context, cluster string) ([]vitals.Group, error)
	Holder  func(context.Context, desired.Cluster) (Holder, error)
	Service func(context.Context, desired.Cluster) (Service, error)
	// InspectStatus is [reconcile.Planner.InspectStatus].
	InspectStatus func(context.Context, reconcile.Inspection) status.Status
	Snapshots     func(ctx context.Context, volumes []string) ([]vitals.Snapshot, error)
	// Kubernetes is nil without access to it.
	Kubernetes KubernetesAPI
	// Backups is [backups.Client.Load].
	Backups func(context.Context, desired.Settings) ([]backups.Status, error)
	// Authority reads the certificates in the state store; no private key.
	Authority func(context.Context, desired.Cluster) ([]*x509.Certificate, error)
	// Forward reaches a port of an instance through the Kubernetes API, as in [etcdclient.Prober]. It is tried first; nil
	// without access.
	Forward func(ctx context.Context, etcd, instance string, port uint16) (net.Conn, error)
	// Dial reaches instances by their private addresses.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	Now  func() time.Time
}

// KubernetesAPI is what is asked of Kubernetes; [kube.Cluster] answers.
type KubernetesAPI interface {
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	System(ctx context.Context) (kube.System, error)
	Rehearse(ctx context.Context, groups []kube.NodeGroup) ([][]kube.Obstacle, error)
	Owners(ctx context.Context, pods []string) ([]string, error)
}

// patience bounds each question beside AWS's, which have their own.
const patience = 10 * time.Second

// Gather asks all sources side by side, except for those of the checks left out. What cannot be learned is
// unknown, with the reason.
func (s Sources) Gather(ctx context.Context, c desired.Cluster, without ...string) (Facts, error) {
	planned, err := s.Plan(ctx, c)
	if err != nil {
		return Facts{}, err
	}
	state := planned.State
	f := Facts{Planned: planned, Digest: c.Digest, Cluster: planned.Cluster, State: state, Plan: planned.Plan, Steps: planned.Steps, PlanFailure: planned.PlanFailure, Unconfirmed: planned.AwaitsConfirmation()}
	f.Stopped, f.Deregistered = planned.Stopped(), planned.DeregisteredImages()
	f.ZoneLoss, f.Restoring = planned.ZoneLoss(), planned.Restoring()
	f.WaitingRestore = planned.WaitingRestore()
	f.Drift = planned.ReportedDrift()
	f.Halted = planned.Halted()
	if f.Stopped {
		without = slices.DeleteFunc(Checks(), func(name string) bool { return appliesWhenStopped(name) && !slices.Contains(without, name) })
	}
	var all gosync.WaitGroup
	ask := func(question func(), checks ...string) {
		if slices.ContainsFunc(checks, func(name string) bool { return !slices.Contains(without, name) }) {
			all.Go(question)
		}
	}
	ask(func() {
		f.Control = learn(ctx, func(ctx context.Context) (seen Control, err error) {
			seen.Status, seen.Advice, err = s.Advise(ctx, planned.Input(c))
			if err == nil && len(seen.Status.Nodes) == 0 {
				err = errors.New("there is no control plane yet")
			}
			return seen, err
		})
	}, "control-plane", "etcd", "repairs")
	ask(func() {
		f.Groups = learn(ctx, func(ctx context.Context) ([]vitals.Group, error) { return s.Groups(ctx, c.Name) })
	}, "instances", "templates", "launches")
	ask(func() {
		f.Holder = learn(ctx, func(ctx context.Context) (Holder, error) { return s.Holder(ctx, c) })
		f.Service = learn(ctx, func(ctx context.Context) (Service, error) { return s.Service(ctx, c) }).Value
	}, "lease")
	ask(func() { f.Kubernetes = s.kubernetes(ctx) }, "kubernetes")
	ask(func() { f.Drains = s.drains(ctx, planned) }, drainsCheck)
	ask(func() { f.Copies = s.copies(ctx, planned) }, "backups")
	ask(func() { f.Serving = s.serving(ctx, c, state) }, "certificates")
	ask(func() {
		f.Authority = learn(ctx, func(ctx context.Context) ([]*x509.Certificate, error) { return s.Authority(ctx, c) })
	}, "certificates")
	all.Wait()
	f.At = s.Now()
	return f, nil
}

// learn turns an answer into a fact.
func learn[T any](ctx context.Context, ask func(context.Context) (T, error)) Fact[T] {
	ctx, cancel := context.WithTimeout(ctx, 3*patience)
	defer cancel()
	value, err := func() (_ T, err error) { defer condition.Recover(&err); return ask(ctx) }()
	if err != nil {
		return Fact[T]{Unknown: cmp.Or(printable.WithoutDialErrors(apply.ReasonOf(err).String()), "it is not known why")}
	}
	return Fact[T]{Value: value}
}

const noKubernetesAccess = "there is no access to Kubernetes"

func (s Sources) kubernetes(ctx context.Context) Fact[Kubernetes] {
	if s.Kubernetes == nil {
		return Fact[Kubernetes]{Unknown: noKubernetesAccess}
	}
	return learn(ctx, func(ctx context.Context) (k Kubernetes, err error) {
		if k.Nodes, err = s.Kubernetes.Nodes(ctx); err != nil {
			return k, err
		}
		k.System, err = s.Kubernetes.System(ctx)
		return k, err
	})
}

// copies asks each backup store once, and for the snapshots of all volumes at once.
func (s Sources) copies(ctx context.Context, planned reconcile.Planned) []Copies {
	state := planned.State
	stores := backupStores(planned.Cluster)
	volumes := map[string]string{}
	ids := []string{} // volume id → etcd cluster
	for _, v := range topology.Of[topology.Volume](state.Topology) {
		if id, ok := state.Bindings.ID(v.Ref()); ok && v.EtcdCluster != "" {
			volumes[id] = v.EtcdCluster
			ids = append(ids, id)
		}
	}
	snapshots := learn(ctx, func(ctx context.Context) ([]vitals.Snapshot, error) { return s.Snapshots(ctx, ids) })
	var all gosync.WaitGroup
	for i := range stores {
		all.Go(func() {
			stores[i].Backup = learn(ctx, func(ctx context.Context) (time.Time, error) { return s.newestBackup(ctx, planned.Cluster, &stores[i]) })
		})
		stores[i].Snapshot.Unknown = snapshots.Unknown
		for _, snapshot := range snapshots.Value { // the newest first
			if volumes[snapshot.Volume] == stores[i].Etcd {
				stores[i].Snapshot.Value = snapshot.Taken
				break
			}
		}
	}
	all.Wait()
	return stores
}

// newestBackup lists one store, so that a store that cannot be read leaves the others known. It also sets c.Status.
func (s Sources) newestBackup(ctx context.Context, cluster desired.Cluster, c *Copies) (newest time.Time, err error) {
	settings := cluster.Settings()
	settings.BackupStores = map[string]string{c.Etcd: c.Store}
	all, err := s.Backups(ctx, settings)
	if err != nil {
		return newest, err
	}
	if settings.VerifyBackups > 0 {
		c.Status = &all[0]
	}
	for _, b := range all[0].Backups {
		if b.Size > 0 { // without its data it is no copy
			newest = b.Time
		}
	}
	return newest, nil
}

// backupStores lists the etcd clusters with their backup stores, sorted by name.
func backupStores(c desired.Cluster) []Copies {
	byName := map[string]Copies{}
	for _, v := range topology.EtcdVolumes(c.Topology) {
		byName[v.EtcdCluster] = Copies{Etcd: v.EtcdCluster, Store: c.BackupStore(v.EtcdCluster)}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b Copies) int { return cmp.Compare(a.Etcd, b.Etcd) })
}

// apiPort is where API servers serve on their own instance; kops knows no other.
const apiPort = 443

// serving shakes hands with the API server of each control-plane node.
func (s Sources) serving(ctx context.Context, c desired.Cluster, state actual.State) []Serving {
	nodes := slices.DeleteFunc(slices.Clone(state.Instances), func(m topology.Instance) bool {
		return m.Role != topology.ControlPlane || !m.InService()
	})
	all := make([]Serving, len(nodes))
	var shakes gosync.WaitGroup
	for i, m := range nodes {
		all[i] = Serving{Group: m.Group, Instance: m.ID}
		shakes.Go(func() {
			all[i].Certificate = learn(ctx, func(ctx context.Context) (*x509.Certificate, error) {
				return s.certificate(ctx, m, c.API)
			})
		})
	}
	shakes.Wait()
	slices.SortFunc(all, func(a, b Serving) int {
		return cmp.Or(topology.CompareRefs(a.Group, b.Group), cmp.Compare(a.Instance, b.Instance))
	})
	return all
}

// reach connects with the API server of an instance: through the API from wherever kubectl works, or else directly.
func (s Sources) reach(ctx context.Context, m topology.Instance) (net.Conn, error) {
	directly := func() (net.Conn, error) {
		return s.Dial(ctx, "tcp", netip.AddrPortFrom(m.PrivateIP, apiPort).String())
	}
	if s.Forward == nil {
		return directly()
	}
	conn, through := s.Forward(ctx, "main", m.ID, apiPort)
	if through == nil {
		return conn, nil
	}
	conn, err := directly()
	if err != nil {
		return nil, fmt.Errorf("through Kubernetes: %w; directly: %w", through, err)
	}
	return conn, nil
}

// certificate takes what is shown for what it is: who signed it is judged later, and nothing is sent.
func (s Sources) certificate(ctx context.Context, m topology.Instance, serverName string) (*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	conn, err := s.reach(ctx, m)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := tls.Client(conn, &tls.Config{ServerName: serverName, InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}) //nolint:gosec // see above
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("shake hands with %s: %w", m.ID, err)
	}
	shown := client.ConnectionState().PeerCertificates
	if len(shown) == 0 {
		return nil, errors.New("it shows none")
	}
	return shown[0], nil
}
