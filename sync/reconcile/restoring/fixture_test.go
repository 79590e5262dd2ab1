package restoring

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/apply/restore"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/internal/etcdstatus"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/difftest"
	"github.com/quorate/quorate/test/framework/statetest"
)

var (
	noon = time.Date(2026, time.November, 21, 12, 0, 0, 0, time.UTC)
	now  = noon.Add(time.Hour + 7*time.Minute)
)

// The backups that each etcd cluster of a fixture has.
const (
	earlyBackup = "2026-11-21T11:00:00Z-000001"
	noonBackup  = "2026-11-21T12:00:00Z-000002"
)

// A fixture is a cluster with three control-plane groups, whose manifests ask for a restore to noon. Its backups have no valid content.
type fixture struct {
	Restorer
	cluster desired.Cluster
	store   *state.Store
}

func newFixture(t *testing.T) *fixture {
	t.Helper()

	var resources []topology.Resource
	for _, zone := range []string{"a", "b", "c"} {
		resources = append(resources, newGroup(zone), newVolume("main", zone), newVolume("events", zone))
	}

	f := &fixture{store: state.New(&statetest.Bucket{}, "cluster/")}
	f.cluster = desired.Cluster{Name: "k.example.com", ConfigBase: t.TempDir(), Topology: difftest.NewTopology(t, resources...)}
	f.cluster.Policy.Restore = desired.RestoreRequest{Text: noon.Format(time.RFC3339), Time: noon}
	f.Restorer = Restorer{
		Store: func(context.Context, desired.Cluster) (*state.Store, error) { return f.store, nil },
		OpenBackups: func(ctx context.Context, url string) (etcdbackup.Store, error) {
			return etcdbackup.Open(ctx, kopsstore.NewBuckets("", nil), url)
		},
		CanProbeEtcd: true,
		Now:          func() time.Time { return now },
	}

	for _, etcd := range []string{"main", "events"} {
		f.addFile(t, etcd, earlyBackup+"/_etcd_backup.meta")
		f.addFile(t, etcd, noonBackup+"/_etcd_backup.meta")
	}
	return f
}

func newGroup(zone string) topology.AutoScalingGroup {
	return topology.AutoScalingGroup{Name: zone, Role: topology.ControlPlane, Min: 1, Zones: []string{zone}}
}

func newVolume(etcd, zone string) topology.Volume {
	return topology.Volume{Name: zone + ".etcd-" + etcd, EtcdCluster: etcd, Member: zone, Members: []string{"a", "b", "c"}, Zone: zone}
}

// addFile adds an empty file to the backup store of an etcd cluster.
func (f *fixture) addFile(t *testing.T, etcd, name string) {
	t.Helper()

	file := filepath.Join(f.cluster.BackupStore(etcd), name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

// observe returns the cluster with a running instance in each of the zones.
func (f *fixture) observe(zones ...string) actual.State {
	observed := actual.State{Topology: f.cluster.Topology}
	observed.Facts.AttachedTo = map[topology.Ref]string{}
	for _, zone := range zones {
		observed.Instances = append(observed.Instances, topology.Instance{ID: "i-" + zone, State: "running"})
		observed.Facts.AttachedTo[newVolume("main", zone).Ref()] = "i-" + zone
	}
	return observed
}

func (f *fixture) saveLog(t *testing.T, log restore.Log) {
	t.Helper()

	err := f.Store.UpdateRestores(t.Context(), f.cluster, func(stored *restore.Log) error {
		*stored = log
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (f *fixture) loadLog(t *testing.T) restore.Log {
	t.Helper()

	log, err := f.Store.LoadRestores(t.Context(), f.cluster)
	if err != nil {
		t.Fatal(err)
	}
	return log
}

// withEtcd returns a control plane with one etcd cluster, whose three members all have the same health.
func withEtcd(name string, clusterID uint64, memberHealth topology.MemberHealth) health.ControlPlane {
	report := etcdstatus.Report{EtcdCluster: topology.EtcdCluster{Name: name}, ClusterID: clusterID}
	for _, member := range []string{"a", "b", "c"} {
		report.Members = append(report.Members, topology.EtcdMember{Name: member, Health: memberHealth})
	}
	return health.ControlPlane{Etcd: []etcdstatus.Report{report}}
}
