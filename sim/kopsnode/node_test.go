//go:build integration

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

	"github.com/quorate/quorate/test/framework/kopsfiles"
)

var mainEtcd = kopsfiles.Etcds[0]

// TestControlPlaneLifecycle runs several node and etcd member scenarios on one cluster, because starting six etcd members
// takes seconds.
func TestControlPlaneLifecycle(t *testing.T) {
	s := newTestEnv(t, 3)
	ids := map[string]string{}
	for _, m := range []string{"a", "b", "c"} {
		s.createVolumes(m)
	}
	ids["a"] = s.launchControlPlane("a")
	s.eventually("a has its volumes", func() error { return s.checkAttachedVolumes(ids["a"], 2) })
	if s.dial(ids["a"], mainEtcd.ClientPort) == nil || s.dial(ids["a"], mainEtcd.Quarantine) == nil {
		t.Error("etcd is listening with only one of three etcd-managers up, want no cluster yet")
	}

	ids["b"] = s.launchControlPlane("b")
	s.eventually("etcd is quarantined at first", func() error { return s.dial(ids["a"], mainEtcd.Quarantine) })
	if s.dial(ids["a"], 443) == nil {
		t.Error("the API server is up while etcd is quarantined")
	}
	s.waitForMembers([]string{"a", "b"}, ids["a"], ids["b"])
	ids["c"] = s.launchControlPlane("c")
	s.waitForMembers([]string{"a", "b", "c"}, ids["a"], ids["b"], ids["c"])
	s.waitForBackups()
	t.Run("names", func(t *testing.T) { s.checkMemberURLs(t, ids["a"]) })
	t.Run("API", func(t *testing.T) { s.checkAPI(t, ids) })
	t.Run("workers", func(t *testing.T) { s.checkWorkersJoin(t, ids["a"]) })

	s.eventually("a write", put(s.etcdClient(mainEtcd, ids["a"]), "kept", "1"))
	ids["b"] = s.replaceInstance(t, "b", ids["b"])
	s.eventually("a read from the successor", get(s.etcdClient(mainEtcd, ids["b"]), "kept", "1"))
	ids["c"] = s.replaceInstanceAndVolumes(t, "c", ids["c"])
	s.eventually("a read from the member with a new volume", get(s.etcdClient(mainEtcd, ids["c"]), "kept", "1"))

	t.Run("the mark of the cluster is deleted", func(t *testing.T) {
		must(s.s3.DeleteObject(t.Context(), &s3.DeleteObjectInput{
			Bucket: aws.String("kops-state"), Key: aws.String("ha.example.com/backups/etcd/main/control/etcd-cluster-created"),
		}))(t)
		c := s.etcdClient(mainEtcd, ids["a"])
		s.eventually("an empty cluster", func() error {
			if get(c, "kept", "1")() == nil {
				return errStillExists
			}
			return put(c, "new", "1")()
		})
	})
}

// checkAttachedVolumes returns an error unless the instance has want volumes besides its root volume.
func (s *testEnv) checkAttachedVolumes(id string, want int) error {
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

// checkMemberURLs checks the peer and client URLs that etcd reports for its members.
func (s *testEnv) checkMemberURLs(t *testing.T, id string) {
	for _, e := range kopsfiles.Etcds {
		members, err := s.listMembers(e, id)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range members {
			host := m.Name + ".internal.ha.example.com"
			if m.PeerURLs[0] != fmt.Sprintf("https://%s:%d", host, e.PeerPort) || m.ClientURLs[0] != fmt.Sprintf("https://%s:%d", host, e.ClientPort) {
				t.Errorf("member %s has peer URLs %v and client URLs %v, want its internal DNS name and kops's ports", m.Name, m.PeerURLs, m.ClientURLs)
			}
		}
	}
}

// waitForBackups waits until each etcd cluster has a complete backup.
func (s *testEnv) waitForBackups() {
	for _, e := range kopsfiles.Etcds {
		store := s.BackupStore(e) + "/"
		s.eventually("a backup of "+e.Name, func() error {
			all := s.listObjects(store)
			for _, name := range all {
				if folder, found := strings.CutSuffix(name, "_etcd_backup.meta"); found && slices.Contains(all, folder+"etcd.backup.gz") {
					return s.checkBackup(store+folder+"etcd.backup.gz", e.Prefix+"-a")
				}
			}
			return fmt.Errorf("there are only %v", all)
		})
	}
}

// checkBackup returns an error unless the backup at url can be decompressed and contains the member's name.
func (s *testEnv) checkBackup(url, member string) error {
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

// replaceInstance terminates an instance and launches another, which must take over the same etcd members.
func (s *testEnv) replaceInstance(t *testing.T, member, id string) (successor string) {
	t.Helper()
	before, err := s.listMembers(mainEtcd, id)
	if err != nil {
		t.Fatal(err)
	}
	s.terminate(id)
	s.eventually("the end of "+member, func() error {
		if s.dial(id, mainEtcd.ClientPort) == nil {
			return errStillExists
		}
		return nil
	})
	successor = s.launchControlPlane(member)
	s.waitForMembers([]string{"a", "b", "c"}, successor)
	after, err := s.listMembers(mainEtcd, successor)
	if err != nil {
		t.Fatal(err)
	}
	if memberIDs(before) != memberIDs(after) {
		t.Errorf("members changed from %s to %s, want the same IDs", memberIDs(before), memberIDs(after))
	}
	return successor
}

// memberIDs formats the members with their IDs. A member that was removed and added again has a new ID.
func memberIDs(members []*member) string {
	var list []string
	for _, m := range members {
		list = append(list, fmt.Sprintf("%s=%x", m.Name, m.ID))
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// replaceInstanceAndVolumes terminates an instance, replaces its etcd volumes with empty ones, and launches another instance.
func (s *testEnv) replaceInstanceAndVolumes(t *testing.T, member, id string) (successor string) {
	t.Helper()
	s.terminate(id)
	s.eventually("the volumes are gone", func() error { return s.deleteVolumes(member) })
	s.createVolumes(member)
	successor = s.launchControlPlane(member)
	s.waitForMembers([]string{"a", "b", "c"}, successor)
	return successor
}

func TestEtcdScalesFromOneMemberToThree(t *testing.T) {
	s := newTestEnv(t, 1)
	s.createVolumes("a")
	a := s.launchControlPlane("a")
	s.waitForMembers([]string{"a"}, a)
	s.eventually("a write", put(s.etcdClient(mainEtcd, a), "kept", "1"))

	s.Members = 3
	s.writeStateStore()
	s.createVolumes("b")
	s.createVolumes("c")
	b, c := s.launchControlPlane("b"), s.launchControlPlane("c")
	s.waitForMembers([]string{"a", "b", "c"}, a, b, c)
	s.eventually("a read from a new member", get(s.etcdClient(mainEtcd, c), "kept", "1"))
}

// With kops 1.35, a shell runs etcd-manager, and a worker knows kops-controller only by its address.
func TestKops135ClusterBoots(t *testing.T) {
	s := newTestEnv(t, 1)
	s.Older, s.Servers = true, []string{"https://172.20.0.4:3988/"} // the first address of the subnet
	s.writeStateStore()
	s.createVolumes("a")
	a := s.launchControlPlane("a")
	s.waitForMembers([]string{"a"}, a)
	worker := s.launch(kopsfiles.Node, "nodes", "a")
	client := must(kubernetes.NewForConfig(s.adminConfig(a)))(t)
	s.eventually("a worker joins", func() error {
		_, err := client.CoreV1().Nodes().Get(t.Context(), worker, metav1.GetOptions{})
		return err
	})
}

func TestGossipWorkerJoinsWithoutReadingKeys(t *testing.T) {
	s := newTestEnv(t, 1)
	s.Gossip = true
	s.writeStateStore()
	s.createVolumes("a")
	a := s.launchControlPlane("a")
	s.waitForMembers([]string{"a"}, a)
	s.putObject(s.Store+"/pki/private/kubernetes-ca/keyset.yaml", []byte("unreadable"))
	worker := s.launch(kopsfiles.Node, "nodes", "a")
	client := must(kubernetes.NewForConfig(s.adminConfig(a)))(t)
	s.eventually("a worker joins", func() error {
		_, err := client.CoreV1().Nodes().Get(t.Context(), worker, metav1.GetOptions{})
		return err
	})
}

func TestNodeWaitsUntilStateStoreMatchesUserData(t *testing.T) {
	for name, corrupt := range map[string]func(s *testEnv){
		"another configuration": func(s *testEnv) {
			s.putObject(s.ConfigURL(kopsfiles.ControlPlane, controlPlaneGroup("a")), []byte("ClusterName: other\n"))
		},
		"a key left its keyset": func(s *testEnv) {
			other := must(newKeyset("etcd-clients-ca"))(s.t)
			s.putObject(s.Store+"/pki/private/etcd-clients-ca/keyset.yaml", other.YAML())
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestEnv(t, 1)
			corrupt(s)
			s.createVolumes("a")
			id := s.launchControlPlane("a")
			s.eventually("nodeup waits", func() error { return s.checkLogContains("nodeup waits") })
			if err := s.checkAttachedVolumes(id, 0); err != nil {
				t.Errorf("want no etcd volumes attached while nodeup waits: %v", err)
			}
			s.writeStateStore()
			s.waitForMembers([]string{"a"}, id)
		})
	}
}
