package identity

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/examples"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

const clusterName = "ha.example.com"

// fixture fakes AWS for a cluster with three control-plane nodes. Its state store is a local folder.
type fixture struct {
	t                *testing.T
	cluster          desired.Cluster
	account          string
	existing         map[string]bool         // IDs that a lookup by ID finds
	listed           map[topology.Ref]string // IDs that AWS lists as the cluster's resources
	auditedIdentity  Identity
	isAccountAssumed bool
	// confirmedLost are the IDs whose loss is confirmed.
	confirmedLost []string
}

// confirmLoss uses the lost IDs themselves as the confirmation value.
func (f *fixture) confirmLoss(loss Loss) confirm.Request {
	return confirm.Request{Value: strings.Join(loss.IDs, ","), Confirmed: slices.Equal(loss.IDs, f.confirmedLost)}
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, cluster: sketchtest.Cluster(t, string(examples.HA)), account: "111111111111", existing: map[string]bool{}, listed: map[topology.Ref]string{}}
	f.cluster.ConfigBase = "file://" + filepath.Join(t.TempDir(), clusterName)
	return f
}

func vpcRef() topology.Ref { return topology.Ref{Kind: topology.KindVPC, Name: clusterName} }

func volumeRef(member, etcd string) topology.Ref {
	return topology.Ref{Kind: topology.KindVolume, Name: member + ".etcd-" + etcd + "." + clusterName}
}

// createResources creates the VPC and all etcd volumes.
func (f *fixture) createResources() *fixture {
	f.addResource(vpcRef(), "vpc-1")
	for _, v := range topology.EtcdVolumes(f.cluster.Topology) {
		f.addResource(v.Ref(), "vol-"+v.Member+"-"+v.EtcdCluster)
	}
	return f
}

func (f *fixture) addResource(ref topology.Ref, id string) { f.existing[id], f.listed[ref] = true, id }

func (f *fixture) deleteResources(refs ...topology.Ref) {
	for _, ref := range refs {
		delete(f.existing, f.listed[ref])
		delete(f.listed, ref)
	}
}

func (f *fixture) storePath(path string) string {
	return filepath.Join(strings.TrimPrefix(topology.ParentFolder(f.cluster.ConfigBase), "file://"), path)
}

func (f *fixture) write(path, text string) {
	f.t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		f.t.Fatal(err)
	}
}

// Open maps each S3 bucket to a local folder.
func (f *fixture) Open(ctx context.Context, url string) (kopsstore.Store, error) {
	if bucket, ok := strings.CutPrefix(url, "s3://"); ok {
		url = f.storePath(bucket)
	}
	return kopsstore.NewBuckets("", nil).Open(ctx, url)
}

// reconcile runs the identity check and saves its result.
func (f *fixture) reconcile() (refused []string, err error) {
	f.t.Helper()
	checker := &Checker{
		Account:          func(context.Context) (string, error) { return f.account, nil },
		IsResourceGone:   func(_ context.Context, id string) (bool, error) { return !f.existing[id], nil },
		Stores:           f,
		IsAccountAssumed: f.isAccountAssumed,
		Store: func(context.Context, desired.Cluster) (*state.Store, error) {
			return state.New(fileNotes{fixture: f}, clusterName+"/"), nil
		},
		AuditedIdentity: func(context.Context, string) (Identity, error) { return f.auditedIdentity, nil },
	}
	var resources []topology.Resource
	for ref := range f.listed {
		r, _ := f.cluster.Topology.Get(ref)
		if v, ok := r.(topology.VPC); ok {
			v.DHCPOptions = topology.Ref{} // the fixture has no DHCP options
			r = v
		}
		resources = append(resources, r)
	}
	found, err := topology.New(resources...)
	if err != nil {
		f.t.Fatal(err)
	}
	s, err := checker.Check(f.t.Context(), f.cluster, actual.State{Topology: found, Bindings: maps.Clone(f.listed)}, f.confirmLoss)
	if err == nil {
		err = checker.Save(f.t.Context(), f.cluster, s, true)
	}
	for ref, why := range s.Refused {
		refused = append(refused, ref.String()+": "+why.String())
	}
	slices.Sort(refused)
	return refused, err
}

// expect reconciles, and checks that the error or the refusals contain substring. An empty substring expects neither.
func (f *fixture) expect(substring string) {
	f.t.Helper()
	refused, err := f.reconcile()
	got := strings.Join(refused, "\n")
	if err != nil {
		got = err.Error()
	}
	if substring == "" && got != "" || !strings.Contains(got, substring) {
		f.t.Errorf("got %q, want %q", got, substring)
	}
}

func TestCheckComparesAWSWithTheRecordedIdentity(t *testing.T) {
	for scenario, c := range map[string]struct {
		setup func(f *fixture)
		want  string // a substring of the refusal, or empty if none is expected
	}{
		"nothing happened":                 {func(*fixture) {}, ""},
		"credentials of another account":   {func(f *fixture) { f.account, f.listed, f.existing = "222222222222", nil, nil }, "is in AWS account 111111111111, but the credentials are for account 222222222222: nothing is done; use credentials of 111111111111"},
		"a deletion with such credentials": {func(f *fixture) { f.account, f.listed, f.cluster.Policy.Deletion = "222222222222", nil, true }, "is in AWS account 111111111111"},
		"other zones in the manifest":      {func(f *fixture) { f.cluster.Region, f.listed = "eu-west-1", nil }, "is in us-east-1, but its manifest says eu-west-1"},
		"an answer without volumes": {func(f *fixture) {
			maps.DeleteFunc(f.listed, func(ref topology.Ref, _ string) bool { return ref.Kind == topology.KindVolume })
		}, "vol-a-events exists, but AWS does not list it"},
		"an answer without a VPC": {func(f *fixture) { delete(f.listed, vpcRef()) }, "vpc-1 exists, but AWS does not list it"},
		"an answer without the volumes of events": {func(f *fixture) {
			maps.DeleteFunc(f.listed, func(ref topology.Ref, _ string) bool { return strings.Contains(ref.Name, ".etcd-events.") })
		}, "vol-a-events exists, but AWS does not list it"},
		"the VPC was deleted under the volumes":  {func(f *fixture) { f.deleteResources(vpcRef()) }, `set quorate.dev/confirm: vpc-1`},
		"a page of volumes was lost":             {func(f *fixture) { delete(f.listed, volumeRef("c", "main")) }, "so it is not recreated"},
		"a deletion that is shown nothing":       {func(f *fixture) { f.listed, f.cluster.Policy.Deletion = nil, true }, "vol-a-events exists, but AWS does not list it"},
		"a volume was deleted":                   {func(f *fixture) { f.deleteResources(volumeRef("b", "main")) }, `volume/b.etcd-main.ha.example.com: vol-b-main, which had`},
		"a volume was deleted, and that is said": {func(f *fixture) { f.deleteResources(volumeRef("b", "main")); f.confirmedLost = []string{"vol-b-main"} }, ""},
		"another one is said to be lost":         {func(f *fixture) { f.deleteResources(volumeRef("b", "main")); f.confirmedLost = []string{"vol-a-main"} }, `set quorate.dev/confirm: vol-b-main`},
		"everything was deleted":                 {func(f *fixture) { f.listed, f.existing = nil, nil }, `was in vpc-1, which is gone; restore etcd, or for an empty cluster, set quorate.dev/confirm: vpc-1`},
		"it is to be founded again":              {func(f *fixture) { f.listed, f.existing, f.confirmedLost = nil, nil, []string{"vpc-1"} }, ""},
		"it is to be founded again elsewhere": {func(f *fixture) {
			f.account, f.listed, f.existing, f.confirmedLost = "222222222222", nil, nil, []string{"vpc-1"}
		}, ""},
		"the VPC is said to be lost, and is not":             {func(f *fixture) { f.confirmedLost = []string{"vpc-1"} }, ""},
		"the VPC is said to be lost, and is only not listed": {func(f *fixture) { f.listed, f.confirmedLost = nil, []string{"vpc-1"} }, "vpc-1 exists, but AWS does not list it"},
		"the store of another cluster of this name":          {func(f *fixture) { f.addResource(vpcRef(), "vpc-2") }, "the cluster is in vpc-1, not in vpc-2"},
		"what is known was damaged":                          {func(f *fixture) { f.write(f.storePath(".quorate/"+f.cluster.Name+"/identity.json"), "{") }, "is damaged: unexpected end of JSON input; restore"},
	} {
		t.Run(scenario, func(t *testing.T) {
			f := newFixture(t)
			f.expect("") // a new cluster
			f.createResources().expect("")
			c.setup(f)
			f.expect(c.want)
			f.expect(c.want) // the next reconcile must give the same result
		})
	}
}

func TestANewClusterIsNotCreatedInAnAccountThatNoOneChose(t *testing.T) {
	f := newFixture(t)
	f.isAccountAssumed = true
	f.expect("--cluster-role-arn " + clusterName)

	// The refusal has not tied the cluster to the default account.
	f.isAccountAssumed = false
	f.account = "222222222222"
	f.expect("")

	existing := newFixture(t).createResources()
	existing.isAccountAssumed = true
	existing.expect("")
}

func TestRecreatedVolumeReplacesTheRecordedOne(t *testing.T) {
	f := newFixture(t).createResources()
	f.expect("")
	f.deleteResources(volumeRef("a", "events"))
	f.confirmedLost = []string{"vol-a-events"}
	f.expect("")
	f.addResource(volumeRef("a", "events"), "vol-new")
	f.expect("")
	f.deleteResources(volumeRef("a", "events"))
	f.expect(`set quorate.dev/confirm: vol-new`)
}

func TestVolumesOfANewMemberAreNotReportedAsLost(t *testing.T) {
	f := newFixture(t).createResources()
	newcomers := []topology.Ref{volumeRef("c", "main"), volumeRef("c", "events")}
	f.deleteResources(newcomers...) // the cluster does not have these yet
	f.expect("")
	f.expect("")
}

// A cluster that kops or an older Quorate created has no identity record.
func TestClusterWithoutARecordIsCheckedAgainstStateStoreAndAuditLog(t *testing.T) {
	for scenario, c := range map[string]struct {
		setup       func(f *fixture)
		etcdCreated bool
		want        string
	}{
		"everything is there":       {func(*fixture) {}, true, ""},
		"a volume was deleted":      {func(f *fixture) { f.deleteResources(volumeRef("b", "main")) }, true, `set quorate.dev/confirm: b.etcd-main.ha.example.com`},
		"a volume was not made yet": {func(f *fixture) { f.deleteResources(volumeRef("b", "main")) }, false, ""},
		"no volume is shown": {func(f *fixture) {
			f.deleteResources(volumeRef("a", "main"), volumeRef("b", "main"), volumeRef("c", "main"))
		}, true, "a.etcd-main.ha.example.com, which had"},
		"the trail knows of another home":    {func(f *fixture) { f.listed, f.auditedIdentity = nil, Identity{Account: "222222222222", VPC: "vpc-2"} }, false, "is in AWS account 222222222222"},
		"the trail knows of a VPC, now gone": {func(f *fixture) { f.listed, f.auditedIdentity = nil, Identity{Account: "111111111111", VPC: "vpc-2"} }, false, "was in vpc-2, which is gone"},
	} {
		t.Run(scenario, func(t *testing.T) {
			f := newFixture(t).createResources()
			if c.etcdCreated {
				f.markEtcdCreated()
			}
			c.setup(f)
			f.expect(c.want)
			f.expect(c.want)
		})
	}
}

// markEtcdCreated writes the marker files that etcd-manager leaves in the state store after it has created its clusters.
func (f *fixture) markEtcdCreated() {
	for _, etcd := range []string{"main", "events"} {
		f.write(f.storePath(clusterName+"/backups/etcd/"+etcd+"/control/etcd-cluster-created"), "")
	}
}

func TestVolumesCreatedAndLostBetweenReconcilesAreDetected(t *testing.T) {
	f := newFixture(t)
	f.expect("")
	f.addResource(vpcRef(), "vpc-1")
	f.markEtcdCreated()
	f.expect("a.etcd-main.ha.example.com, which had")
}

func TestLeftoverStateOfAnEarlierClusterDoesNotBlockANewOne(t *testing.T) {
	for scenario, endCluster := range map[string]func(f *fixture){
		"it was given up": func(f *fixture) { f.confirmedLost = []string{"vpc-1"} },
		"it was deleted":  func(f *fixture) { f.cluster.Policy.Deletion = true; f.expect(""); f.cluster.Policy.Deletion = false },
	} {
		t.Run(scenario, func(t *testing.T) {
			f := newFixture(t).createResources()
			f.markEtcdCreated()
			f.expect("")
			clear(f.listed)
			clear(f.existing)
			endCluster(f)
			f.expect("")
			f.addResource(vpcRef(), "vpc-2") // the volumes take another reconcile
			f.expect("")
			f.expect("")
		})
	}
}

func TestRequestedDeletionIsNotReportedAsALoss(t *testing.T) {
	f := newFixture(t).createResources()
	f.expect("")
	f.cluster.Policy.Deletion = true
	f.expect("")
	f.deleteResources(vpcRef(), volumeRef("a", "main"))
	f.expect("")
	f.cluster.Policy.Deletion = false // the user cancels the deletion
	f.expect("")
	f.cluster.Policy.Deletion = true
	f.expect("")
	for ref := range maps.Clone(f.listed) {
		f.deleteResources(ref)
	}
	f.expect("")
	data, err := os.ReadFile(f.storePath(".quorate/" + f.cluster.Name + "/identity.json"))
	if d := cmp.Diff("{\n  \"formatVersion\": 3\n}\n", string(data)); d != "" || err != nil {
		t.Errorf("error = %v; identity record of the deleted cluster (-want +got):\n%s", err, d)
	}
	f.account, f.cluster.Policy.Deletion = "222222222222", false // the name can be reused in another account
	f.expect("")
}

func TestUnlistedVolumeIsRefusedAfterACanceledDeletion(t *testing.T) {
	f := newFixture(t).createResources()
	f.cluster.Policy.Deletion = true
	f.expect("")
	f.cluster.Policy.Deletion = false
	delete(f.listed, volumeRef("b", "main"))
	f.expect("vol-b-main exists, but AWS does not list it")
}

func TestLostVolumeIsDetectedWithACustomBackupStore(t *testing.T) {
	f := newFixture(t).createResources()
	manifest := strings.Replace(string(examples.HA), "name: main\n", "name: main\n    backups: {backupStore: s3://backups/main}\n", 1)
	moved, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(moved) != 1 {
		t.Fatal(problems)
	}
	moved[0].ConfigBase, moved[0].Topology = f.cluster.ConfigBase, f.cluster.Topology
	f.cluster = moved[0]
	f.write(f.storePath("backups/main/control/etcd-cluster-created"), "")
	f.deleteResources(volumeRef("b", "main"))
	f.expect(`set quorate.dev/confirm: b.etcd-main.ha.example.com`)
}

// fileNotes keeps Quorate's state in the fixture's folder.
type fileNotes struct {
	kopsstore.Notes
	fixture *fixture
}

func (f fileNotes) Get(_ context.Context, key string) ([]byte, string, error) {
	data, err := os.ReadFile(f.fixture.storePath(".quorate/" + key))
	return data, kopsstore.DigestOf(data), err
}

func (f fileNotes) Put(_ context.Context, key string, data []byte, _ string) (string, error) {
	f.fixture.write(f.fixture.storePath(".quorate/"+key), string(data))
	return kopsstore.DigestOf(data), nil
}
