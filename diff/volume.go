package diff

import (
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

const volumeKeptReason = "Quorate keeps etcd volumes, so that a member that is added again finds its data; to remove it, delete the volume by hand in EC2 once it is detached and its member has left etcd"

// What AWS cannot change on a volume is forbidden here; planMemberReplacements allows it where the member can be replaced.
// Tags are exact, as kops has them: a stray k8s.io/etcd key would make etcd-manager
// take the volume for a member's.
var volumeFields = []field{
	forbid(condition.Of(condition.EtcdVolumeReassigned), "etcdCluster", "member"),
	judged("members", fewer),
	forbid(condition.Of(condition.VolumeImmutable), "zone"),
	on(InPlace, "type"),
	judged("sizeGiB", growOnly),
	on(InPlace, "iops", "throughput"),
	forbid(condition.Of(condition.VolumeImmutable), "encrypted"),
	by(keyChange),
	exactTags,
}

func growOnly(want, have int) (Effect, condition.Condition) {
	if want > have {
		return InPlace, condition.Condition{}
	}
	return Forbid, condition.Of(condition.VolumeShrinks)
}

// keyChange compares the key only if the manifest names one. AWS tells a key for every
// encrypted volume, and Quorate cannot see whether that is the account's default. It tells
// the ARN, whose last part is the id. For an alias, see resolveKey.
func keyChange(want, have topology.Volume) []FieldChange {
	key := want.KMSKey
	if key == "" || key == have.KMSKey || strings.HasSuffix(have.KMSKey, ":key/"+key) {
		return nil
	}
	return []FieldChange{{Path: "kmsKey", Have: have.KMSKey, Want: key, Effect: Forbid, Reason: condition.Of(condition.VolumeImmutable)}}
}

// resolveKey returns a volume with the key that its alias stands for. If that is unknown, the key is not compared.
func (p Policy) resolveKey(want topology.Resource) topology.Resource {
	if v, isVolume := want.(topology.Volume); isVolume && v.HasKeyAlias() {
		v.KMSKey = p.KeyARNs[v.KMSKey]
		return v
	}
	return want
}
