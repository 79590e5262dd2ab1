package kopsnode

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/quorate/quorate/sim/kopsfiles"
)

var mainEtcd = kopsfiles.Etcds[0]

// TestTheLifeOfAControlPlane goes through what nodes and members live through, on one cluster, as each start of
// six etcd members costs seconds.
func TestTheLifeOfAControlPlane(t *testing.T) {
	s := newSite(t, 3)
	ids := map[string]string{}
	for _, m := range []string{"a", "b", "c"} {
		s.volumes(m)
	}
	ids["a"] = s.master("a")
	s.eventually("a has its volumes", func() error { return s.attached(ids["a"], 2) })
	if s.dial(ids["a"], mainEtcd.ClientPort) == nil || s.dial(ids["a"], mainEtcd.Quarantine) == nil {
		t.Error("one manager of three founded a cluster")
	}

	ids["b"] = s.master("b")
	s.eventually("etcd is quarantined at first", func() error { return s.dial(ids["a"], mainEtcd.Quarantine) })
	if s.dial(ids["a"], 443) == nil {
		t.Error("the API server is up while etcd is quarantined")
	}
	s.formed([]string{"a", "b"}, ids["a"], ids["b"])
	ids["c"] = s.master("c")
	s.formed([]string{"a", "b", "c"}, ids["a"], ids["b"], ids["c"])
	s.backedUp()
	t.Run("names", func(t *testing.T) { s.named(t, ids["a"]) })
	t.Run("API", func(t *testing.T) { s.api(t, ids) })
	t.Run("workers", func(t *testing.T) { s.workers(t, ids["a"]) })

	s.eventually("a write", put(s.etcd(mainEtcd, ids["a"]), "kept", "1"))
	ids["b"] = s.replace(t, "b", ids["b"])
	s.eventually("a read from the successor", get(s.etcd(mainEtcd, ids["b"]), "kept", "1"))
	ids["c"] = s.loseVolume(t, "c", ids["c"])
	s.eventually("a read from the member with a new volume", get(s.etcd(mainEtcd, ids["c"]), "kept", "1"))

	t.Run("the mark of the cluster is deleted", func(t *testing.T) {
		must(s.s3.DeleteObject(t.Context(), &s3.DeleteObjectInput{
			Bucket: aws.String("kops-state"), Key: aws.String("ha.example.com/backups/etcd/main/control/etcd-cluster-created"),
		}))(t)
		c := s.etcd(mainEtcd, ids["a"])
		s.eventually("an empty cluster", func() error {
			if get(c, "kept", "1")() == nil {
				return errStillThere
			}
			return put(c, "new", "1")()
		})
	})
}

// attached says whether an instance has so many volumes besides its own.
func (s *site) attached(id string, want int) error {
	out := must(s.ec2.DescribeVolumes(s.t.Context(), nil))(s.t)
	got := 0
	for _, v := range out.Volumes {
		if len(v.Attachments) > 0 && *v.Attachments[0].InstanceId == id && len(v.Tags) > 0 {
			got++
		}
	}
	if got != want {
		return fmt.Errorf("%s has %d volumes", id, got)
	}
	return nil
}

// named checks what etcd itself says of its members.
func (s *site) named(t *testing.T, id string) {
	for _, e := range kopsfiles.Etcds {
		members, err := s.members(e, id)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range members {
			host := m.Name + ".internal.ha.example.com"
			if m.PeerURLs[0] != fmt.Sprintf("https://%s:%d", host, e.PeerPort) || m.ClientURLs[0] != fmt.Sprintf("https://%s:%d", host, e.ClientPort) {
				t.Errorf("%s is at %v and %v", m.Name, m.PeerURLs, m.ClientURLs)
			}
		}
	}
}

// backedUp finds a complete backup of each etcd cluster.
func (s *site) backedUp() {
	for _, e := range kopsfiles.Etcds {
		store := s.BackupStore(e) + "/"
		s.eventually("a backup of "+e.Name, func() error {
			all := s.objects(store)
			for _, name := range all {
				if folder, found := strings.CutSuffix(name, "_etcd_backup.meta"); found && slices.Contains(all, folder+"etcd.backup.gz") {
					return s.unpacks(store+folder+"etcd.backup.gz", e.Prefix+"-a")
				}
			}
			return fmt.Errorf("there are only %v", all)
		})
	}
}

// unpacks says whether a backup is one of an etcd with a certain member.
func (s *site) unpacks(url, member string) error {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(url, "s3://"), "/")
	out := must(s.s3.GetObject(s.t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key}))(s.t)
	defer out.Body.Close()
	r, err := gzip.NewReader(out.Body)
	if err != nil {
		return err
	}
	data, err := io.ReadAll(r)
	if err == nil && !bytes.Contains(data, []byte(member)) {
		err = errors.New("the backup does not know " + member)
	}
	return err
}

// replace ends an instance and starts another, which has to become the same members.
func (s *site) replace(t *testing.T, member, id string) (successor string) {
	t.Helper()
	before, err := s.members(mainEtcd, id)
	if err != nil {
		t.Fatal(err)
	}
	s.terminate(id)
	s.eventually("the end of "+member, func() error {
		if s.dial(id, mainEtcd.ClientPort) == nil {
			return errStillThere
		}
		return nil
	})
	successor = s.master(member)
	s.formed([]string{"a", "b", "c"}, successor)
	after, err := s.members(mainEtcd, successor)
	if err != nil {
		t.Fatal(err)
	}
	if numbers(before) != numbers(after) {
		t.Errorf("the members were %s and are %s", numbers(before), numbers(after))
	}
	return successor
}

// numbers are the members with their ids, which a member that was removed and added again changes.
func numbers(members []*member) string {
	var list []string
	for _, m := range members {
		list = append(list, fmt.Sprintf("%s=%x", m.Name, m.ID))
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// loseVolume ends an instance, deletes the volumes of its members and gives it empty ones.
func (s *site) loseVolume(t *testing.T, member, id string) (successor string) {
	t.Helper()
	s.terminate(id)
	s.eventually("the volumes are gone", func() error { return s.deleteVolumes(member) })
	s.volumes(member)
	successor = s.master(member)
	s.formed([]string{"a", "b", "c"}, successor)
	return successor
}

func TestOneMemberBecomesThree(t *testing.T) {
	s := newSite(t, 1)
	s.volumes("a")
	a := s.master("a")
	s.formed([]string{"a"}, a)
	s.eventually("a write", put(s.etcd(mainEtcd, a), "kept", "1"))

	s.Members = 3
	s.publish()
	s.volumes("b")
	s.volumes("c")
	b, c := s.master("b"), s.master("c")
	s.formed([]string{"a", "b", "c"}, a, b, c)
	s.eventually("a read from a new member", get(s.etcd(mainEtcd, c), "kept", "1"))
}

// TestAClusterOfKops135ComesUp has a shell run etcd-manager, and a worker that knows kops-controller by its address alone.
func TestAClusterOfKops135ComesUp(t *testing.T) {
	s := newSite(t, 1)
	s.Older, s.Servers = true, []string{"https://172.20.0.4:3988/"} // the first address of the subnet
	s.publish()
	s.volumes("a")
	a := s.master("a")
	s.formed([]string{"a"}, a)
	worker := s.launch(kopsfiles.Node, "nodes", "a")
	client := must(kubernetes.NewForConfig(s.administrator(a)))(t)
	s.eventually("a worker joins", func() error {
		_, err := client.CoreV1().Nodes().Get(t.Context(), worker, metav1.GetOptions{})
		return err
	})
}

func TestAWorkerOfAGossipClusterJoinsWithoutReadingKeys(t *testing.T) {
	s := newSite(t, 1)
	s.Gossip = true
	s.publish()
	s.volumes("a")
	a := s.master("a")
	s.formed([]string{"a"}, a)
	s.put(s.Store+"/pki/private/kubernetes-ca/keyset.yaml", []byte("unreadable"))
	worker := s.launch(kopsfiles.Node, "nodes", "a")
	client := must(kubernetes.NewForConfig(s.administrator(a)))(t)
	s.eventually("a worker joins", func() error {
		_, err := client.CoreV1().Nodes().Get(t.Context(), worker, metav1.GetOptions{})
		return err
	})
}

func TestANodeWaitsUntilTheStoreIsTheOneOfItsUserData(t *testing.T) {
	for name, spoil := range map[string]func(s *site){
		"another configuration": func(s *site) { s.put(s.ConfigURL(kopsfiles.ControlPlane, group("a")), []byte("ClusterName: other\n")) },
		"a key left its keyset": func(s *site) {
			other := must(newKeyset("etcd-clients-ca"))(s.t)
			s.put(s.Store+"/pki/private/etcd-clients-ca/keyset.yaml", other.YAML())
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			spoil(s)
			s.volumes("a")
			id := s.master("a")
			s.eventually("nodeup waits", func() error { return s.logged("nodeup waits") })
			if err := s.attached(id, 0); err != nil {
				t.Errorf("something runs: %v", err)
			}
			s.publish()
			s.formed([]string{"a"}, id)
		})
	}
}
