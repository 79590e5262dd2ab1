package desired

import (
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/topology"
)

// CustomEtcdImage returns the first etcdClusters[].image of the manifests, or "".
func (c Cluster) CustomEtcdImage() string { return findEtcdImage(c.manifest.Spec.EtcdClusters) }

// StoredEtcdImage is [Cluster.CustomEtcdImage] for the manifests in the state store.
func (c Cluster) StoredEtcdImage() string { return findEtcdImage(c.listStoredEtcdClusters()) }

func findEtcdImage(clusters []kopsspec.EtcdCluster) string {
	for _, etcd := range clusters {
		if etcd.Image != "" {
			return etcd.Image
		}
	}
	return ""
}

// FindNeverEncrypted returns the set of the etcd volumes for which neither these manifests nor those in the state store ask for
// encryption. If one is encrypted all the same, the account has done that, and no commit is to blame. It is empty before the
// store was read.
func (c Cluster) FindNeverEncrypted() map[topology.Ref]bool {
	unencrypted := slices.DeleteFunc(topology.EtcdVolumes(c.Topology), func(v topology.Volume) bool { return v.Encrypted })
	if len(unencrypted) == 0 || len(c.StoredManifests) == 0 {
		return nil
	}

	stored := c.listStoredEtcdClusters()
	never := map[topology.Ref]bool{}
	for _, volume := range unencrypted {
		if !asksForEncryption(stored, volume) {
			never[volume.Ref()] = true
		}
	}
	return never
}

func asksForEncryption(clusters []kopsspec.EtcdCluster, volume topology.Volume) bool {
	for _, etcd := range clusters {
		for _, member := range etcd.Members {
			if etcd.Name == volume.EtcdCluster && member.Name == volume.Member {
				return member.EncryptedVolume
			}
		}
	}
	return false
}

// listStoredEtcdClusters returns spec.etcdClusters of the Cluster in the state store. A new cluster has none.
func (c Cluster) listStoredEtcdClusters() []kopsspec.EtcdCluster {
	for _, text := range c.StoredManifests {
		documents, _ := kopsspec.Decode("", []byte(text)) // kops has accepted them, and a problem hides no other field
		if len(documents.Clusters) > 0 {
			return documents.Clusters[0].Spec.EtcdClusters
		}
	}
	return nil
}
