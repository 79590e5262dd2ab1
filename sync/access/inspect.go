package access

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
	"sync"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopskeys"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/sync/status"
)

// An Inspector reads a cluster for quorate status and quorate check. It changes nothing.
type Inspector struct{ Provider *Provider }

func (x Inspector) inspect(ctx context.Context, cluster desired.Cluster) (reconcile.Inspection, error) {
	planner, err := x.Provider.Planner(ctx, cluster)
	if err != nil {
		return reconcile.Inspection{}, err
	}

	// Skip the checks that predict whether AWS would accept a plan, which says nothing about health.
	planner.Preflight = func(context.Context, preflight.Input) (preflight.Findings, error) { return preflight.Findings{}, nil }
	planner.Backups = nil

	return reconcile.Inspect(ctx, planner, cluster, func() (found reconcile.Processes) {
		ctx, cancel := context.WithTimeout(ctx, factTimeout)
		defer cancel()
		found.Holder, found.HolderErr = x.Provider.leaseHolder(ctx, cluster)

		stored, err := x.Provider.findService(ctx, cluster)
		if err != nil { // the lease is in the same store, and reports the cause
			stored.Status.Service.State = status.ServiceUnknown
		}
		found.Service = stored
		return found
	})
}

// Status observes a cluster and returns its status. If observing fails, the status contains the reason.
func (x Inspector) Status(ctx context.Context, cluster desired.Cluster) status.Status {
	inspection, err := x.inspect(ctx, cluster)
	if err != nil {
		if stored, found := x.readStatusInOutage(ctx, cluster, err); found {
			return stored
		}
		return unobservedStatus(cluster, err)
	}
	return inspection.Status
}

// readStatusInOutage returns the status that a running service has stored, if an outage of AWS is why the cluster could not be
// observed. The service still knows the instances, so it can ask etcd and Kubernetes, and it stores each change of their health.
func (x Inspector) readStatusInOutage(ctx context.Context, cluster desired.Cluster, observeErr error) (status.Status, bool) {
	if !awscall.IsOutage(observeErr) {
		return status.Status{}, false
	}

	ctx, cancel := context.WithTimeout(ctx, factTimeout)
	defer cancel()

	stored, err := x.Provider.findService(ctx, cluster)
	if err != nil {
		return status.Status{}, false // S3 is down too
	}
	if !stored.Status.Service.IsRunning() {
		return status.Status{}, false
	}
	return stored.Status, true
}

func unobservedStatus(cluster desired.Cluster, err error) status.Status {
	why := apply.ReasonOf(err)
	failed := status.Build(status.Input{Cluster: cluster, Failure: why, Health: health.Unobserved(why, time.Time{})})
	failed.Service.State = status.ServiceUnknown
	return failed
}

// Check observes a cluster, and returns its status with the findings of all checks except those named in without.
func (x Inspector) Check(ctx context.Context, cluster desired.Cluster, without ...string) (findings.Report, error) {
	inspection, err := x.inspect(ctx, cluster)
	if err != nil {
		stored, found := x.readStatusInOutage(ctx, cluster, err)
		if !found {
			return findings.Report{}, err
		}

		report := findings.NewReport(stored, x.Provider.Now())
		report.Findings = []findings.Finding{{
			Severity: findings.Unknown,
			Check:    "aws",
			Message:  "no check has run, and the status is the one that the service has stored: " + awscall.Explain(err),
		}}
		return report, nil
	}

	facts := factsOf(inspection)
	isWanted := func(check string) bool { return !facts.Stopped && !slices.Contains(without, check) }
	if isWanted("kubernetes") {
		version, err := x.readAPIVersion(ctx, cluster, facts.Observation)
		facts.APIVersion = newFact(version, err)
	}
	if isWanted("backups") {
		facts.Backups = x.Backups(ctx, inspection.Planned)
	}
	if isWanted("certificates") {
		facts.Certificates = x.Certificates(ctx, cluster, facts.Instances)
	}

	return findings.RunChecks(facts, without...).AddStatus(inspection.Status), nil
}

var errNoControlPlane = errors.New("there is no control plane yet")

func factsOf(inspection reconcile.Inspection) findings.Facts {
	planned := inspection.Planned
	facts := findings.Facts{
		Cluster:     planned.Cluster,
		Observation: inspection.Input.Observation,
		Health:      newFact(health.ControlPlane{}, cmp.Or(inspection.Input.ControlPlaneErr, errNoControlPlane)),
		Drains:      inspection.Drains,
		Plan:        planned.Plan,
		Upkeep:      planned.UpkeepFacts(),
		PlanWarnings: append(
			[]condition.Condition{inspection.PlanFailure, planned.Restore.Waiting(), planned.MissingConfirmation(), planned.ReportedDrift()},
			planned.Images.DescribeDeregistered()...),
		Stopped:     planned.Stopped(),
		Restoring:   planned.Restore.Running(),
		LeaseHolder: newFact(inspection.Holder.Text, inspection.HolderErr),
		ZoneLoss:    planning.AssessZoneLoss(planned.State),
	}

	if inspection.Input.Health != nil {
		facts.Health = newFact(*inspection.Input.Health, nil)
	}
	for _, repair := range inspection.Repairs {
		facts.Repairs = append(facts.Repairs, repair.Reason)
	}
	return facts
}

// factTimeout bounds the requests for one check.
const factTimeout = 30 * time.Second

// newFact returns the value as a fact or, if there is an error, a fact that is unknown for that reason.
func newFact[T any](value T, err error) findings.Fact[T] {
	if err != nil {
		why := printable.WithoutDialErrors(apply.ReasonOf(err).String())
		return findings.Fact[T]{Unknown: cmp.Or(why, "the cause is unknown")}
	}
	return findings.Fact[T]{Value: value}
}

// readAPIVersion returns the version of the API server. It fails if the observation has no nodes to compare that with.
func (x Inspector) readAPIVersion(ctx context.Context, cluster desired.Cluster, seen actual.Observation) (string, error) {
	if seen.Kubernetes.Err != nil {
		return "", seen.Kubernetes.Err
	}

	conn, err := x.Provider.connector.connect(ctx, cluster)
	if err != nil {
		return "", err
	}
	if !seen.HasControlPlane() {
		return "", errNoControlPlane
	}

	if conn.api == nil {
		return "", planning.ErrNoKubernetes
	}
	return conn.api.ServerVersion()
}

// Backups returns the newest backup and snapshot of each etcd cluster, sorted by name.
func (x Inspector) Backups(ctx context.Context, planned planning.Planned) (all []findings.BackupTimes) {
	ctx, cancel := context.WithTimeout(ctx, factTimeout)
	defer cancel()

	volumes := map[string][]string{} // their IDs, by etcd cluster
	for _, v := range topology.EtcdVolumes(planned.Cluster.Topology) {
		volumes[v.EtcdCluster] = append(volumes[v.EtcdCluster], planned.State.Bindings[v.Ref()])
	}

	// The backups are still worth reporting if the snapshots cannot be listed.
	snapshots, snapshotsErr := x.Provider.EtcdSnapshots(ctx, planned.Cluster)
	for _, etcd := range slices.Sorted(maps.Keys(volumes)) {
		times := x.readBackupStore(ctx, planned.Cluster, etcd)
		times.Snapshot = newFact(time.Time{}, snapshotsErr)

		isUsable := func(s actual.Snapshot) bool {
			return s.State == actual.SnapshotCompleted && slices.Contains(volumes[etcd], s.Volume)
		}
		if i := slices.IndexFunc(snapshots, isUsable); i >= 0 {
			times.Snapshot.Value = snapshots[i].Time
		}
		all = append(all, times)
	}
	return all
}

// readBackupStore lists one store, so that an unreadable one does not make the others unknown.
func (x Inspector) readBackupStore(ctx context.Context, cluster desired.Cluster, etcd string) findings.BackupTimes {
	settings := cluster.Settings()
	settings.BackupStores = map[string]string{etcd: cluster.BackupStore(etcd)}
	times := findings.BackupTimes{
		Etcd:     etcd,
		Store:    cluster.BackupStore(etcd),
		Interval: settings.Etcd.BackupIntervals[etcd],
	}

	stores, err := x.Provider.loadBackups(ctx, settings)
	if err != nil {
		times.Backup = newFact(time.Time{}, err)
		return times
	}

	store := stores[0]
	if settings.VerifyBackups > 0 {
		times.Status = &store
	}
	for _, backup := range store.Backups {
		if backup.Size > 0 { // skip a backup whose data is missing
			times.Backup.Value = backup.Time
		}
	}
	return times
}

// Certificates returns those of the API servers that are in service, and the CAs in the state store. It reads no private key.
func (x Inspector) Certificates(ctx context.Context, cluster desired.Cluster, instances []topology.Instance) (found findings.Certificates) {
	ctx, cancel := context.WithTimeout(ctx, factTimeout)
	defer cancel()

	conn, err := x.Provider.connector.connect(ctx, cluster)
	if err != nil {
		found.CACertificates = newFact[[]*x509.Certificate](nil, err)
		return found
	}

	var reads sync.WaitGroup
	reads.Go(func() { found.ServingCertificates = conn.fetchServingCertificates(ctx, instances, cluster.API) })
	reads.Go(func() { found.CACertificates = newFact(conn.readCACertificates(ctx, cluster)) })
	reads.Wait()
	return found
}

func (c connection) readCACertificates(ctx context.Context, cluster desired.Cluster) ([]*x509.Certificate, error) {
	store, err := c.stores.Open(ctx, cluster.ConfigBase)
	if err != nil {
		return nil, err
	}
	return kopskeys.ReadCACertificates(ctx, store)
}

// fetchServingCertificates asks each API server that is in service for its certificate. The result is sorted by group.
func (c connection) fetchServingCertificates(ctx context.Context, instances []topology.Instance, api string) []findings.ServingCertificate {
	servers := slices.DeleteFunc(slices.Clone(instances), func(instance topology.Instance) bool {
		return instance.Role != topology.ControlPlane || !instance.InService()
	})
	slices.SortStableFunc(servers, func(a, b topology.Instance) int { return topology.CompareRefs(a.Group, b.Group) })

	certificates := make([]findings.ServingCertificate, len(servers))
	var handshakes sync.WaitGroup
	for i, server := range servers {
		handshakes.Go(func() {
			certificate, err := c.fetchCertificate(ctx, server, api)
			certificates[i] = findings.ServingCertificate{
				Group:       server.Group,
				Instance:    server.ID,
				Certificate: newFact(certificate, err),
			}
		})
	}
	handshakes.Wait()
	return certificates
}

// apiPort is the port on which an API server listens on its own instance. kops supports no other.
const apiPort = 443

// dialAPIServer connects to the API server on an instance. It first tries through the Kubernetes API, which works wherever
// kubectl does, and then directly.
func (c connection) dialAPIServer(ctx context.Context, instance topology.Instance) (net.Conn, error) {
	dialDirectly := func() (net.Conn, error) {
		return c.prober.Dial(ctx, "tcp", netip.AddrPortFrom(instance.PrivateIP, apiPort).String())
	}

	if c.prober.Forward == nil {
		return dialDirectly()
	}

	conn, forwardErr := c.prober.Forward(ctx, "main", instance.ID, apiPort)
	if forwardErr == nil {
		return conn, nil
	}

	conn, err := dialDirectly()
	if err != nil {
		return nil, fmt.Errorf("through Kubernetes: %w; directly: %w", forwardErr, err)
	}
	return conn, nil
}

// handshakeTimeout bounds connecting to one API server and reading its certificate.
const handshakeTimeout = factTimeout / 3

// fetchCertificate returns the certificate that an API server presents in the TLS handshake. Skipping verification is safe
// here: no data is sent, and checkCertificates checks the signer later.
func (c connection) fetchCertificate(ctx context.Context, instance topology.Instance, serverName string) (*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()

	conn, err := c.dialAPIServer(ctx, instance)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	client := tls.Client(conn, &tls.Config{
		ServerName:         serverName,
		InsecureSkipVerify: true, //nolint:gosec // see above
		MinVersion:         tls.VersionTLS12,
	})
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("open a TLS connection to %s: %w", instance.ID, err)
	}

	chain := client.ConnectionState().PeerCertificates
	if len(chain) == 0 {
		return nil, fmt.Errorf("the API server on %s presents no certificate", instance.ID)
	}
	return chain[0], nil
}
