package terraform

import (
	"strings"

	"github.com/quorate/quorate/topology"
)

// convertVolume reads the etcd member from kops's tag: MEMBER/MEMBER,MEMBER,…
func convertVolume(b *block) topology.Resource {
	v := topology.Volume{
		Name: b.name(), Zone: b.text("availability_zone"), Type: b.text("type"), SizeGiB: b.number("size"), IOPS: b.number("iops"),
		Throughput: b.number("throughput"), Encrypted: b.flag("encrypted"), KMSKey: b.text("kms_key_id"), Tags: b.tags(), Ownership: topology.Owned,
	}
	for key, value := range v.Tags {
		if etcd, is := strings.CutPrefix(key, topology.TagEtcdPrefix); is {
			member, members, _ := strings.Cut(value, "/")
			v.EtcdCluster, v.Member, v.Members = etcd, member, sorted(strings.Split(members, ","))
		}
	}
	return v
}
