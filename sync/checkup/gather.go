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

// Sources are the read-only functions and clients that facts are gathered from.
type Sources struct {
	// Plan observes AWS and compares it with the manifests. If it fails, no other source is read.
	Plan func(context.Context, desired.Cluster) (reconcile.Planned, error)
	// Advise observes the control plane, and returns the next repair action for each group that needs one.
	Advise  func(context.Context, apply.Input) (controlplane.Status, []repair.Advice, error)
	Groups  func(ctx context.Context, cluster string) ([]vitals.Group, error)
	Holder  func(context.Context, desired.Cluster) (Holder, error)
	Service func(context.Context, desired.Cluster) (Service, error)
	// InspectStatus builds the cluster's status from what was observed, in the same way as a reconcile.
	InspectStatus func(context.Context, reconcile.Inspection) status.Status
	Snapshots     func(ctx context.Context, volumes []string) ([]vitals.Snapshot, error)
	// Kubernetes is nil without access to the cluster's API.
	Kubernetes KubernetesAPI
	// Backups lists the backups of each etcd cluster, with the results of verifying them.
	Backups func(context.Context, desired.Settings) ([]backups.Status, error)
	// Authority reads the CA certificates from the state store. It reads no private key.
	Authority func(context.Context, desired.Cluster) ([]*x509.Certificate, error)
	// Forward connects to a port of an instance by port forwarding through the Kubernetes API. It is tried before Dial, and is
	// nil without access to Kubernetes.
	Forward func(ctx context.Context, etcd, instance string, port uint16) (net.Conn, error)
	// Dial connects to instances by their private addresses.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	Now  func() time.Time
}

// KubernetesAPI is the part of the Kubernetes API that the checks read; [kube.Cluster] implements it.
type KubernetesAPI interface {
	Nodes(ctx context.Context) (map[string]kube.Node, error)
	System(ctx context.Context) (kube.System, error)
	DryRunDrain(ctx context.Context, groups []kube.NodeGroup) ([][]kube.DrainBlocker, error)
	Owners(ctx context.Context, pods []string) ([]string, error)
}

// probeTimeout limits the connection to one API server. Gathering a whole fact may take three times as long.
const probeTimeout = 10 * time.Second

// Gather reads all sources in parallel. It skips sources that are needed only by the checks named in without. A fact that
// cannot be read is unknown, with the reason. Gather returns an error only if planning fails.
func (s Sources) Gather(ctx context.Context, c desired.Cluster, without ...string) (Facts, error) {
	planned, err := s.Plan(ctx, c)
	if err != nil {
		return Facts{}, err
	}
	f := newFacts(planned, c.Digest)
	if f.Stopped {
		without = slices.DeleteFunc(Checks(), func(name string) bool { return appliesWhenStopped(name) && !slices.Contains(without, name) })
	}
	var all gosync.WaitGroup
	// start runs gather in the background, unless all checks that need its result are left out.
	start := func(gather func(), neededBy ...string) {
		if slices.ContainsFunc(neededBy, func(name string) bool { return !slices.Contains(without, name) }) {
			all.Go(gather)
		}
	}
	start(func() {
		f.ControlPlane = gatherFact(ctx, func(ctx context.Context) (control ControlPlaneFacts, err error) {
			control.Status, control.Advice, err = s.Advise(ctx, planned.Input(c))
			if err == nil && len(control.Status.Nodes) == 0 {
				err = errors.New("there is no control plane yet")
			}
			return control, err
		})
	}, "control-plane", "etcd", "repairs")
	start(func() {
		f.Groups = gatherFact(ctx, func(ctx context.Context) ([]vitals.Group, error) { return s.Groups(ctx, c.Name) })
	}, "instances", "templates", "launches")
	start(func() {
		f.LeaseHolder = gatherFact(ctx, func(ctx context.Context) (Holder, error) { return s.Holder(ctx, c) })
		f.Service = gatherFact(ctx, func(ctx context.Context) (Service, error) { return s.Service(ctx, c) }).Value
	}, "lease")
	start(func() { f.Kubernetes = s.gatherKubernetes(ctx) }, "kubernetes")
	start(func() { f.Drains = s.gatherDrains(ctx, planned) }, drainsCheck)
	start(func() { f.Backups = s.gatherBackups(ctx, planned) }, "backups")
	start(func() { f.ServingCertificates = s.gatherServingCertificates(ctx, c, planned.State) }, "certificates")
	start(func() {
		f.CACertificates = gatherFact(ctx, func(ctx context.Context) ([]*x509.Certificate, error) { return s.Authority(ctx, c) })
	}, "certificates")
	all.Wait()
	f.At = s.Now()
	return f, nil
}

// newFacts returns the facts that follow from the plan alone. digest is the hash of the manifests.
func newFacts(planned reconcile.Planned, digest string) Facts {
	return Facts{
		Planned:        planned,
		Digest:         digest,
		Cluster:        planned.Cluster,
		State:          planned.State,
		Plan:           planned.Plan,
		Steps:          planned.Steps,
		PlanFailure:    planned.PlanFailure,
		Unconfirmed:    planned.AwaitsConfirmation(),
		Stopped:        planned.Stopped(),
		Deregistered:   planned.DeregisteredImages(),
		ZoneLoss:       planned.ZoneLoss(),
		Restoring:      planned.Restoring(),
		WaitingRestore: planned.WaitingRestore(),
		Drift:          planned.ReportedDrift(),
		Halted:         planned.Halted(),
	}
}

// gatherFact calls read with a timeout, and returns its result as a fact. An error or a panic makes the fact unknown.
func gatherFact[T any](ctx context.Context, read func(context.Context) (T, error)) Fact[T] {
	ctx, cancel := context.WithTimeout(ctx, 3*probeTimeout)
	defer cancel()
	value, err := func() (_ T, err error) { defer condition.Recover(&err); return read(ctx) }()
	if err != nil {
		return Fact[T]{Unknown: cmp.Or(printable.WithoutDialErrors(apply.ReasonOf(err).String()), "it is not known why")}
	}
	return Fact[T]{Value: value}
}

const noKubernetesAccess = "there is no access to Kubernetes"

func (s Sources) gatherKubernetes(ctx context.Context) Fact[Kubernetes] {
	if s.Kubernetes == nil {
		return Fact[Kubernetes]{Unknown: noKubernetesAccess}
	}
	return gatherFact(ctx, func(ctx context.Context) (k Kubernetes, err error) {
		if k.Nodes, err = s.Kubernetes.Nodes(ctx); err != nil {
			return k, err
		}
		k.System, err = s.Kubernetes.System(ctx)
		return k, err
	})
}

// gatherBackups returns the newest backup and snapshot of each etcd cluster. It lists each backup store once, and the
// snapshots of all volumes in one call.
func (s Sources) gatherBackups(ctx context.Context, planned reconcile.Planned) []BackupTimes {
	state := planned.State
	stores := backupStores(planned.Cluster)
	etcdByVolume := map[string]string{} // volume ID → etcd cluster
	ids := []string{}
	for _, v := range topology.Of[topology.Volume](state.Topology) {
		if id, ok := state.Bindings.ID(v.Ref()); ok && v.EtcdCluster != "" {
			etcdByVolume[id] = v.EtcdCluster
			ids = append(ids, id)
		}
	}
	snapshots := gatherFact(ctx, func(ctx context.Context) ([]vitals.Snapshot, error) { return s.Snapshots(ctx, ids) })
	var all gosync.WaitGroup
	for i := range stores {
		all.Go(func() {
			stores[i].Backup = gatherFact(ctx, func(ctx context.Context) (time.Time, error) { return s.newestBackup(ctx, planned.Cluster, &stores[i]) })
		})
		stores[i].Snapshot.Unknown = snapshots.Unknown
		for _, snapshot := range snapshots.Value { // the newest first
			if etcdByVolume[snapshot.Volume] == stores[i].Etcd {
				stores[i].Snapshot.Value = snapshot.Taken
				break
			}
		}
	}
	all.Wait()
	return stores
}

// newestBackup returns the time of the newest backup of one etcd cluster, and sets c.Status. Each store is listed separately,
// so that an unreadable one does not make the others unknown.
func (s Sources) newestBackup(ctx context.Context, cluster desired.Cluster, c *BackupTimes) (newest time.Time, err error) {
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
		if b.Size > 0 { // skip a backup whose data is missing
			newest = b.Time
		}
	}
	return newest, nil
}

// backupStores lists the etcd clusters with their backup stores, sorted by name.
func backupStores(c desired.Cluster) []BackupTimes {
	byName := map[string]BackupTimes{}
	for _, v := range topology.EtcdVolumes(c.Topology) {
		byName[v.EtcdCluster] = BackupTimes{Etcd: v.EtcdCluster, Store: c.BackupStore(v.EtcdCluster)}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b BackupTimes) int { return cmp.Compare(a.Etcd, b.Etcd) })
}

// apiPort is the port on which an API server listens on its own instance. kops supports no other.
const apiPort = 443

// gatherServingCertificates fetches the certificate of the API server on each control-plane node that is in service.
func (s Sources) gatherServingCertificates(ctx context.Context, c desired.Cluster, state actual.State) []ServingCertificate {
	nodes := slices.DeleteFunc(slices.Clone(state.Instances), func(m topology.Instance) bool {
		return m.Role != topology.ControlPlane || !m.InService()
	})
	all := make([]ServingCertificate, len(nodes))
	var handshakes gosync.WaitGroup
	for i, m := range nodes {
		all[i] = ServingCertificate{Group: m.Group, Instance: m.ID}
		handshakes.Go(func() {
			all[i].Certificate = gatherFact(ctx, func(ctx context.Context) (*x509.Certificate, error) {
				return s.fetchCertificate(ctx, m, c.API)
			})
		})
	}
	handshakes.Wait()
	slices.SortFunc(all, func(a, b ServingCertificate) int {
		return cmp.Or(topology.CompareRefs(a.Group, b.Group), cmp.Compare(a.Instance, b.Instance))
	})
	return all
}

// dialAPIServer connects to the API server on an instance. It first tries through the Kubernetes API, which works wherever
// kubectl does, and then directly.
func (s Sources) dialAPIServer(ctx context.Context, m topology.Instance) (net.Conn, error) {
	dialDirectly := func() (net.Conn, error) {
		return s.Dial(ctx, "tcp", netip.AddrPortFrom(m.PrivateIP, apiPort).String())
	}
	if s.Forward == nil {
		return dialDirectly()
	}
	conn, forwardErr := s.Forward(ctx, "main", m.ID, apiPort)
	if forwardErr == nil {
		return conn, nil
	}
	conn, err := dialDirectly()
	if err != nil {
		return nil, fmt.Errorf("through Kubernetes: %w; directly: %w", forwardErr, err)
	}
	return conn, nil
}

// fetchCertificate returns the certificate that an API server presents in the TLS handshake. Skipping verification is safe
// here: no data is sent, and checkCertificates checks the signer later.
func (s Sources) fetchCertificate(ctx context.Context, m topology.Instance, serverName string) (*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := s.dialAPIServer(ctx, m)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := tls.Client(conn, &tls.Config{ServerName: serverName, InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}) //nolint:gosec // see above
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("shake hands with %s: %w", m.ID, err)
	}
	chain := client.ConnectionState().PeerCertificates
	if len(chain) == 0 {
		return nil, errors.New("it shows none")
	}
	return chain[0], nil
}
