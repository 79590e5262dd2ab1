package checkup

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual/vitals"
	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/apply/controlplane"
	"github.com/quorate/quorate/apply/controlplane/repair"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/etcdbackup"
	"github.com/quorate/quorate/sync/reconcile"
	"github.com/quorate/quorate/sync/reconcile/backups"
	"github.com/quorate/quorate/topology"
)

// failingSources returns sources that all fail, except for Plan.
func failingSources(f Facts) Sources {
	errFailed := errors.New("nobody answers")
	return Sources{
		Plan: func(context.Context, desired.Cluster) (reconcile.Planned, error) {
			return reconcile.Planned{Cluster: f.Cluster, State: f.State, Plan: f.Plan}, nil
		},
		Advise: func(context.Context, apply.Input) (controlplane.Status, []repair.Advice, error) {
			return controlplane.Status{}, nil, errFailed
		},
		Groups:    func(context.Context, string) ([]vitals.Group, error) { return nil, errFailed },
		Holder:    func(context.Context, desired.Cluster) (Holder, error) { return Holder{}, errFailed },
		Snapshots: func(context.Context, []string) ([]vitals.Snapshot, error) { return nil, errFailed },
		Backups:   func(context.Context, desired.Settings) ([]backups.Status, error) { return nil, errFailed },
		Authority: func(context.Context, desired.Cluster) ([]*x509.Certificate, error) { return nil, errFailed },
		Dial:      func(context.Context, string, string) (net.Conn, error) { return nil, errFailed },
		Now:       func() time.Time { return testTime },
	}
}

// withEtcd adds a backup store and an etcd volume to the facts.
func withEtcd(t *testing.T, f Facts) Facts {
	t.Helper()
	volume := topology.Volume{Name: "a.etcd-main", EtcdCluster: "main", Ownership: topology.Owned}
	f.Cluster = desired.Settings{Name: f.Cluster.Name, BackupStores: map[string]string{"main": "s3://state/main"}}.Cluster()
	f.Cluster.Topology = topologyOf(t, volume)
	f.State.Topology = topologyOf(t, volume)
	f.State.Bindings = topology.Bindings{volume.Ref(): "vol-1"}
	return f
}

func TestFailedSourceIsReportedAsUnknown(t *testing.T) {
	f := withEtcd(t, healthyFacts(t))
	got, err := failingSources(f).Gather(t.Context(), f.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	r := RunChecks(got)
	for _, finding := range r.Findings {
		if finding.Severity == OK && !slices.Contains([]string{"manifest", "dns", drainsCheck}, finding.Check) { // these need no other source
			t.Errorf("finding is OK although its source failed: %+v", finding)
		}
	}
	if r.Healthy || r.Count(Unknown) < 8 {
		t.Errorf("got %d unknown findings, want at least 8 and an unhealthy cluster: %v", r.Count(Unknown), problemLines(r))
	}
}

func TestSkippedChecksQueryNoSources(t *testing.T) {
	f := healthyFacts(t)
	s := Sources{Plan: failingSources(f).Plan, Now: failingSources(f).Now} // any other source is nil, and panics if it is called
	got, err := s.Gather(t.Context(), f.Cluster, Checks()...)
	if err != nil || !got.At.Equal(testTime) {
		t.Errorf("got time %v and error %v, want the test time and no error", got.At, err)
	}
}

func TestGatherFailsIfAWSCannotBeObserved(t *testing.T) {
	s := Sources{Plan: func(context.Context, desired.Cluster) (reconcile.Planned, error) {
		return reconcile.Planned{}, errors.New("no credentials")
	}}
	if _, err := s.Gather(t.Context(), desired.Cluster{}); err == nil {
		t.Error("Gather succeeded although the plan failed, want an error")
	}
}

func TestGatherFindsTheNewestBackupAndSnapshot(t *testing.T) {
	f := withEtcd(t, healthyFacts(t))
	s := failingSources(f)
	s.Backups = func(_ context.Context, settings desired.Settings) ([]backups.Status, error) {
		if url := settings.BackupStores["main"]; url != "s3://state/main" {
			t.Errorf("listed backups in %s, want s3://state/main", url)
		}
		withoutData := etcdbackup.Backup{Time: testTime}
		return []backups.Status{{Backups: []etcdbackup.Backup{{Time: testTime.Add(-3 * time.Hour), Size: 1}, withoutData}}}, nil
	}
	s.Snapshots = func(_ context.Context, volumes []string) ([]vitals.Snapshot, error) {
		if diff := cmp.Diff([]string{"vol-1"}, volumes); diff != "" {
			t.Error(diff)
		}
		return []vitals.Snapshot{{Volume: "vol-9", Taken: testTime}, {Volume: "vol-1", Taken: testTime.Add(-time.Hour)}, {Volume: "vol-1", Taken: testTime.AddDate(0, 0, -1)}}, nil
	}
	got, err := s.Gather(t.Context(), f.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	want := []BackupTimes{{Etcd: "main", Store: "s3://state/main", Backup: Fact[time.Time]{Value: testTime.Add(-3 * time.Hour)}, Snapshot: Fact[time.Time]{Value: testTime.Add(-time.Hour)}}}
	if diff := cmp.Diff(want, got.Backups); diff != "" {
		t.Error(diff)
	}
}

func TestWriteTextFormatsTheReportAsATable(t *testing.T) {
	f := healthyFacts(t)
	f.ControlPlane.Value.Status.Nodes[1].FailedChecks = []condition.Condition{condition.Of(condition.VolumeNotAttached, "volume", "volume/b.etcd-main", "instance", "i-b")}
	f.Plan.Changes = []diff.Change{{Ref: groupRef("nodes"), Effect: diff.Roll}}
	f.Kubernetes = Fact[Kubernetes]{Unknown: "there is no access to Kubernetes"}
	var b strings.Builder
	if err := WriteText(&b, RunChecks(f), func(s Severity, text string) string { return text }); err != nil {
		t.Fatal(err)
	}
	const want = `STATE    CHECK          SUBJECT   FINDING
warning  manifest       -         1 change to AWS to be made
                                  → see what with quorate plan; the service, or quorate apply, makes them
ok       lease          -         no process is changing the cluster
ok       instances      -         2 instances of 1 group in service
failure  control-plane  master-b  volume/b.etcd-main is not attached to instance i-b yet (launched 1 h ago)
                                  → if Sync above shows no replacement, follow docs/how-to/on-call.md#a-control-plane-node-is-down
ok       etcd           events    a, b, c vote and are healthy, a leads; 1 more may fail
ok       etcd           events    the largest database takes 100 MiB of 2.0 GiB (5%); defragmenting would free 10 MiB
ok       etcd           main      a, b, c vote and are healthy, a leads; 1 more may fail
ok       etcd           main      the largest database takes 100 MiB of 2.0 GiB (5%); defragmenting would free 10 MiB
ok       repairs        -         no roll has halted, and nothing waits to be repaired
ok       templates      -         4 groups pinned by number, and no instance older than its template
ok       launches       -         the latest activity of every group succeeded
ok       dns            -         2 records there, and none is a placeholder
unknown  kubernetes     -         nodes, pods and versions are unknown: there is no access to Kubernetes
                                  → give access (--kubeconfig, --keys-from-state), or leave the check out (--without kubernetes)
ok       drains         -         no node is known to be draining
ok       backups        events    the newest copy is 10 min old: a backup in s3://state/backups/events
ok       backups        main      the newest copy is 10 min old: a backup in s3://state/backups/main
ok       certificates   -         4 certificates checked, the first ends in 365 days

ha.example.com is not ready: 1 failure, 1 unknown, 1 warning
`
	if diff := cmp.Diff(want, b.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestServingCertificateIsFetchedByPortForwardOrDirectly(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	connect := func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", server.Listener.Addr().String())
	}
	errRefused := errors.New("no way")
	for name, c := range map[string]struct {
		forward, direct error
		dialed          string
	}{
		"through Kubernetes, where instances let nobody in": {nil, errRefused, "main i-a:443"},
		"directly, where Kubernetes does not allow it":      {errRefused, nil, "172.20.32.5:443"},
	} {
		t.Run(name, func(t *testing.T) {
			dialed := ""
			s := Sources{
				Forward: func(ctx context.Context, etcd, instance string, port uint16) (net.Conn, error) {
					if c.forward != nil {
						return nil, c.forward
					}
					dialed = fmt.Sprintf("%s %s:%d", etcd, instance, port)
					return connect(ctx)
				},
				Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
					if c.direct != nil {
						return nil, c.direct
					}
					dialed = address
					return connect(ctx)
				},
			}
			f := healthyFacts(t)
			f.State.Instances = f.State.Instances[:1]
			f.State.Instances[0].PrivateIP = netip.MustParseAddr("172.20.32.5")
			got := s.gatherServingCertificates(t.Context(), f.Cluster, f.State)
			if len(got) != 1 || !got[0].Certificate.Known() || !got[0].Certificate.Value.Equal(server.Certificate()) || dialed != c.dialed {
				t.Errorf("dialed %s and got %+v, want the server's certificate over the working route", dialed, got)
			}
		})
	}
}

func TestBackupStoresDefaultToEtcdManagersLocation(t *testing.T) {
	cluster := desired.Settings{ConfigBase: "s3://state/a.example.com", BackupStores: map[string]string{"events": "s3://other/events"}}.Cluster()
	cluster.Topology = topologyOf(t, topology.Volume{Name: "a.etcd-main", EtcdCluster: "main"}, topology.Volume{Name: "a.etcd-events", EtcdCluster: "events"})
	got := backupStores(cluster)
	if diff := cmp.Diff([]BackupTimes{{Etcd: "events", Store: "s3://other/events"}, {Etcd: "main", Store: "s3://state/a.example.com/backups/etcd/main"}}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
