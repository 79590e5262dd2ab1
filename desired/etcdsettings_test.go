package desired

import (
	"testing"

	"github.com/quorate/quorate/internal/topology"
)

func storedCluster(etcd string) []string {
	return []string{"", `{apiVersion: kops.k8s.io/v1alpha2, kind: Cluster, metadata: {name: a.example.com}, spec: {etcdClusters: [` + etcd + `]}}`}
}

func TestRemovedEncryptionIsNotTakenForThatOfTheAccount(t *testing.T) {
	volume := topology.Volume{Name: "a.etcd-main", EtcdCluster: "main", Member: "a"}
	want, err := topology.New(volume)
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		stored    []string
		wantNever bool
	}{
		"a new cluster":          {[]string{"", ""}, true},
		"it never asked":         {storedCluster("{name: main, etcdMembers: [{name: a}, {name: b, encryptedVolume: true}]}"), true},
		"a commit removes it":    {storedCluster("{name: main, etcdMembers: [{name: a, encryptedVolume: true}]}"), false},
		"the store was not read": {nil, false},
	} {
		cluster := Cluster{Topology: want, StoredManifests: c.stored}
		if got := cluster.FindNeverEncrypted()[volume.Ref()]; got != c.wantNever {
			t.Errorf("%s: never encrypted = %t, want %t", name, got, c.wantNever)
		}
	}
}

func TestTheStoredEtcdImageIsFound(t *testing.T) {
	cluster := Cluster{StoredManifests: storedCluster("{name: main}, {name: events, image: example.com/etcd}")}
	if got := cluster.StoredEtcdImage(); got != "example.com/etcd" {
		t.Errorf("the image is %q, want example.com/etcd", got)
	}
}
