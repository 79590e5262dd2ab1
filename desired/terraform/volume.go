package terraform

import (
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

// convertVolume converts an etcd volume. kops's etcd tag has the value MEMBER/MEMBER,MEMBER,…: the volume's own member, and then
// all members.
func convertVolume(b *block) topology.Resource {
	volume := topology.Volume{
		Name:       b.resourceName(),
		Zone:       b.stringAttr("availability_zone"),
		Type:       b.stringAttr("type"),
		SizeGiB:    b.intAttr("size"),
		IOPS:       b.intAttr("iops"),
		Throughput: b.intAttr("throughput"),
		Encrypted:  b.boolAttr("encrypted"),
		KMSKey:     b.stringAttr("kms_key_id"),
		Tags:       b.tags(),
		Ownership:  topology.Owned,
	}

	for key, value := range volume.Tags {
		if etcd, isEtcdTag := strings.CutPrefix(key, topology.TagEtcdPrefix); isEtcdTag {
			member, members, _ := strings.Cut(value, "/")
			volume.EtcdCluster = etcd
			volume.Member = member
			volume.Members = sortedCopy(strings.Split(members, ","))
		}
	}
	return volume
}
