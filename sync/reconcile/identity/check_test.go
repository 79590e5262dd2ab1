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
	"github.com/quorate/quorate/sim/sketchtest"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
)

const name = "ha.example.com"

// world is what AWS has and shows of the cluster with three control-plane nodes, with a state store in a folder.
type world struct {
	t       *testing.T
	cluster desired.Cluster
	account string
	has     map[string]bool         // what AWS tells of, asked by an id
	shows   map[topology.Ref]string // what it lists as the cluster's
	trail   Identity
	// lost are the IDs whose loss is confirmed.
	lost []string
}

// confirmLoss takes the lost IDs themselves for the confirmation.
func (w *world) confirmLoss(loss Loss) confirm.Request {
	return confirm.Request{Value: strings.Join(loss.IDs, ","), Confirmed: slices.Equal(loss.IDs, w.lost)}
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, cluster: sketchtest.Cluster(t, string(examples.HA)), account: "111111111111", has: map[string]bool{}, shows: map[topology.Ref]string{}}
	w.cluster.ConfigBase = "file://" + filepath.Join(t.TempDir(), name)
	return w
}

func vpc() topology.Ref { return topology.Ref{Kind: topology.KindVPC, Name: name} }

func volume(member, etcd string) topology.Ref {
	return topology.Ref{Kind: topology.KindVolume, Name: member + ".etcd-" + etcd + "." + name}
}

// found makes the VPC and all volumes.
func (w *world) found() *world {
	w.gets(vpc(), "vpc-1")
	for _, v := range topology.EtcdVolumes(w.cluster.Topology) {
		w.gets(v.Ref(), "vol-"+v.Member+"-"+v.EtcdCluster)
	}
	return w
}

func (w *world) gets(ref topology.Ref, id string) { w.has[id], w.shows[ref] = true, id }

func (w *world) loses(refs ...topology.Ref) {
	for _, ref := range refs {
		delete(w.has, w.shows[ref])
		delete(w.shows, ref)
	}
}

func (w *world) file(path string) string {
	return filepath.Join(strings.TrimPrefix(topology.ParentFolder(w.cluster.ConfigBase), "file://"), path)
}

func (w *world) write(path, text string) {
	w.t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		w.t.Fatal(err)
	}
}

// Open has a folder for each bucket.
func (w *world) Open(ctx context.Context, url string) (kopsstore.Store, error) {
	if bucket, is := strings.CutPrefix(url, "s3://"); is {
		url = w.file(bucket)
	}
	return kopsstore.NewBuckets("", nil).Open(ctx, url)
}

// reconcile checks, and saves the result.
func (w *world) reconcile() (refused []string, err error) {
	w.t.Helper()
	k := &Checker{
		Account:        func(context.Context) (string, error) { return w.account, nil },
		IsResourceGone: func(_ context.Context, id string) (bool, error) { return !w.has[id], nil },
		Stores:         w,
		Store: func(context.Context, desired.Cluster) (*state.Store, error) {
			return state.New(files{w: w}, name+"/"), nil
		},
		AuditedIdentity: func(context.Context, string) (Identity, error) { return w.trail, nil },
	}
	var shown []topology.Resource
	for ref := range w.shows {
		r, _ := w.cluster.Topology.Get(ref)
		if v, is := r.(topology.VPC); is {
			v.DHCPOptions = topology.Ref{} // nobody asks for them here
			r = v
		}
		shown = append(shown, r)
	}
	found, err := topology.New(shown...)
	if err != nil {
		w.t.Fatal(err)
	}
	s, err := k.Check(w.t.Context(), w.cluster, actual.State{Topology: found, Bindings: maps.Clone(w.shows)}, w.confirmLoss)
	if err == nil {
		err = k.Save(w.t.Context(), w.cluster, s, true)
	}
	for ref, why := range s.Refused {
		refused = append(refused, ref.String()+": "+why.String())
	}
	slices.Sort(refused)
	return refused, err
}

func (w *world) want(what string) {
	w.t.Helper()
	refused, err := w.reconcile()
	got := strings.Join(refused, "\n")
	if err != nil {
		got = err.Error()
	}
	if what == "" && got != "" || !strings.Contains(got, what) {
		w.t.Errorf("got %q, want %q", got, what)
	}
}

func TestAClusterIsKnownAgain(t *testing.T) {
	for story, c := range map[string]struct {
		happens func(w *world)
		want    string // part of what is said; empty if everything may go on
	}{
		"nothing happened":                 {func(*world) {}, ""},
		"credentials of another account":   {func(w *world) { w.account, w.shows, w.has = "222222222222", nil, nil }, "is in AWS account 111111111111, but the credentials are for account 222222222222: nothing is done; use credentials of 111111111111"},
		"a deletion with such credentials": {func(w *world) { w.account, w.shows, w.cluster.Policy.Deletion = "222222222222", nil, true }, "is in AWS account 111111111111"},
		"other zones in the manifest":      {func(w *world) { w.cluster.Region, w.shows = "eu-west-1", nil }, "is in us-east-1, but its manifest says eu-west-1"},
		"an answer without volumes": {func(w *world) {
			maps.DeleteFunc(w.shows, func(ref topology.Ref, _ string) bool { return ref.Kind == topology.KindVolume })
		}, "vol-a-events exists, but AWS does not list it"},
		"an answer without a VPC": {func(w *world) { delete(w.shows, vpc()) }, "vpc-1 exists, but AWS does not list it"},
		"an answer without the volumes of events": {func(w *world) {
			maps.DeleteFunc(w.shows, func(ref topology.Ref, _ string) bool { return strings.Contains(ref.Name, ".etcd-events.") })
		}, "vol-a-events exists, but AWS does not list it"},
		"the VPC was deleted under the volumes":  {func(w *world) { w.loses(vpc()) }, `set quorate.dev/confirm: vpc-1`},
		"a page of volumes was lost":             {func(w *world) { delete(w.shows, volume("c", "main")) }, "so it is not recreated"},
		"a deletion that is shown nothing":       {func(w *world) { w.shows, w.cluster.Policy.Deletion = nil, true }, "vol-a-events exists, but AWS does not list it"},
		"a volume was deleted":                   {func(w *world) { w.loses(volume("b", "main")) }, `volume/b.etcd-main.ha.example.com: vol-b-main, which had`},
		"a volume was deleted, and that is said": {func(w *world) { w.loses(volume("b", "main")); w.lost = []string{"vol-b-main"} }, ""},
		"another one is said to be lost":         {func(w *world) { w.loses(volume("b", "main")); w.lost = []string{"vol-a-main"} }, `set quorate.dev/confirm: vol-b-main`},
		"everything was deleted":                 {func(w *world) { w.shows, w.has = nil, nil }, `was in vpc-1, which is gone; restore etcd, or for an empty cluster, set quorate.dev/confirm: vpc-1`},
		"it is to be founded again":              {func(w *world) { w.shows, w.has, w.lost = nil, nil, []string{"vpc-1"} }, ""},
		"it is to be founded again elsewhere": {func(w *world) {
			w.account, w.shows, w.has, w.lost = "222222222222", nil, nil, []string{"vpc-1"}
		}, ""},
		"the VPC is said to be lost, and is not":             {func(w *world) { w.lost = []string{"vpc-1"} }, ""},
		"the VPC is said to be lost, and is only not listed": {func(w *world) { w.shows, w.lost = nil, []string{"vpc-1"} }, "vpc-1 exists, but AWS does not list it"},
		"the store of another cluster of this name":          {func(w *world) { w.gets(vpc(), "vpc-2") }, "the cluster is in vpc-1, not in vpc-2"},
		"what is known was damaged":                          {func(w *world) { w.write(w.file(".quorate/"+w.cluster.Name+"/identity.json"), "{") }, "is damaged; restore"},
	} {
		t.Run(story, func(t *testing.T) {
			w := newWorld(t)
			w.want("") // a new one
			w.found().want("")
			c.happens(w)
			w.want(c.want)
			w.want(c.want) // no refusal is forgotten by the next reconcile
		})
	}
}

func TestAVolumeThatWasMadeAnewIsTheOneThatIsKnown(t *testing.T) {
	w := newWorld(t).found()
	w.want("")
	w.loses(volume("a", "events"))
	w.lost = []string{"vol-a-events"}
	w.want("")
	w.gets(volume("a", "events"), "vol-new")
	w.want("")
	w.loses(volume("a", "events"))
	w.want(`set quorate.dev/confirm: vol-new`)
}

func TestAClusterThatGrowsGetsVolumes(t *testing.T) {
	w := newWorld(t).found()
	newcomers := []topology.Ref{volume("c", "main"), volume("c", "events")}
	w.loses(newcomers...) // which it does not have yet
	w.want("")
	w.want("")
}

// Clusters are older than what is written of them: kops made them, or a Quorate of another time.
func TestOfAClusterThatHasNoRecordTheStoreAndItsVolumesTell(t *testing.T) {
	for story, c := range map[string]struct {
		happens func(w *world)
		founded bool
		want    string
	}{
		"everything is there":                {func(*world) {}, true, ""},
		"a volume was deleted":               {func(w *world) { w.loses(volume("b", "main")) }, true, `set quorate.dev/confirm: b.etcd-main.ha.example.com`},
		"a volume was not made yet":          {func(w *world) { w.loses(volume("b", "main")) }, false, ""},
		"no volume is shown":                 {func(w *world) { w.loses(volume("a", "main"), volume("b", "main"), volume("c", "main")) }, true, "a.etcd-main.ha.example.com, which had"},
		"the trail knows of another home":    {func(w *world) { w.shows, w.trail = nil, Identity{Account: "222222222222", VPC: "vpc-2"} }, false, "is in AWS account 222222222222"},
		"the trail knows of a VPC, now gone": {func(w *world) { w.shows, w.trail = nil, Identity{Account: "111111111111", VPC: "vpc-2"} }, false, "was in vpc-2, which is gone"},
	} {
		t.Run(story, func(t *testing.T) {
			w := newWorld(t).found()
			if c.founded {
				w.hasRunEtcd()
			}
			c.happens(w)
			w.want(c.want)
			w.want(c.want)
		})
	}
}

// hasRunEtcd leaves in the state store what etcd-manager does when it has created its clusters.
func (w *world) hasRunEtcd() {
	for _, etcd := range []string{"main", "events"} {
		w.write(w.file(name+"/backups/etcd/"+etcd+"/control/etcd-cluster-created"), "")
	}
}

func TestVolumesThatCameAndWentBetweenTwoReconcilesAreMissed(t *testing.T) {
	w := newWorld(t)
	w.want("")
	w.gets(vpc(), "vpc-1")
	w.hasRunEtcd()
	w.want("a.etcd-main.ha.example.com, which had")
}

func TestWhatAnEarlierClusterLeftInTheStoreDoesNotStopTheNext(t *testing.T) {
	for story, ends := range map[string]func(w *world){
		"it was given up": func(w *world) { w.lost = []string{"vpc-1"} },
		"it was deleted":  func(w *world) { w.cluster.Policy.Deletion = true; w.want(""); w.cluster.Policy.Deletion = false },
	} {
		t.Run(story, func(t *testing.T) {
			w := newWorld(t).found()
			w.hasRunEtcd()
			w.want("")
			clear(w.shows)
			clear(w.has)
			ends(w)
			w.want("")
			w.gets(vpc(), "vpc-2") // the volumes take another reconcile
			w.want("")
			w.want("")
		})
	}
}

func TestAnEndThatWasOrderedIsNoLoss(t *testing.T) {
	w := newWorld(t).found()
	w.want("")
	w.cluster.Policy.Deletion = true
	w.want("")
	w.loses(vpc(), volume("a", "main"))
	w.want("")
	w.cluster.Policy.Deletion = false // somebody has changed their mind
	w.want("")
	w.cluster.Policy.Deletion = true
	w.want("")
	for ref := range maps.Clone(w.shows) {
		w.loses(ref)
	}
	w.want("")
	data, err := os.ReadFile(w.file(".quorate/" + w.cluster.Name + "/identity.json"))
	if d := cmp.Diff("{}\n", string(data)); d != "" || err != nil {
		t.Errorf("%v, and what is known of a cluster that is gone (-want +got):\n%s", err, d)
	}
	w.account, w.cluster.Policy.Deletion = "222222222222", false // the name is free
	w.want("")
}

func TestADeletionThatIsTakenBackDoesNotTrustAnEmptyAnswer(t *testing.T) {
	w := newWorld(t).found()
	w.cluster.Policy.Deletion = true
	w.want("")
	w.cluster.Policy.Deletion = false
	delete(w.shows, volume("b", "main"))
	w.want("vol-b-main exists, but AWS does not list it")
}

func TestAVolumeIsMissedWhereverEtcdKeepsItsBackups(t *testing.T) {
	w := newWorld(t).found()
	manifest := strings.Replace(string(examples.HA), "name: main\n", "name: main\n    backups: {backupStore: s3://backups/main}\n", 1)
	moved, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(manifest)}})
	if len(moved) != 1 {
		t.Fatal(problems)
	}
	moved[0].ConfigBase, moved[0].Topology = w.cluster.ConfigBase, w.cluster.Topology
	w.cluster = moved[0]
	w.write(w.file("backups/main/control/etcd-cluster-created"), "")
	w.loses(volume("b", "main"))
	w.want(`set quorate.dev/confirm: b.etcd-main.ha.example.com`)
}

// files keeps Quorate's state in the world's folder.
type files struct {
	kopsstore.Notes
	w *world
}

func (f files) Get(_ context.Context, key string) ([]byte, string, error) {
	data, err := os.ReadFile(f.w.file(".quorate/" + key))
	return data, kopsstore.DigestOf(data), err
}

func (f files) Put(_ context.Context, key string, data []byte, _ string) (string, error) {
	f.w.write(f.w.file(".quorate/"+key), string(data))
	return kopsstore.DigestOf(data), nil
}
