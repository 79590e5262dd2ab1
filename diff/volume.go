package diff

import (
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

const volumeKeptReason = "Quorate keeps etcd volumes, so that a member that is added again finds its data; " +
	"to remove it, delete the volume by hand in EC2 once it is detached and its member has left etcd"

// Changes that AWS cannot apply to a volume are forbidden here. planMemberReplacements later allows them if the etcd member can
// get a new, empty volume instead. Tags must match exactly, as in kops: an extra k8s.io/etcd tag would make etcd-manager treat
// the volume as a member's.
var volumeFields = []fieldComparator{
	forbidChanges(condition.Of(condition.EtcdVolumeReassigned), "etcdCluster", "member"),
	classifyField("members", classifyMemberList),
	forbidChanges(condition.Of(condition.VolumeImmutable, "field", "the subnets of its group, and instanceGroup"), "zone"),
	compareFields(InPlace, "type"),
	classifyField("sizeGiB", classifyVolumeSize),
	compareFields(InPlace, "iops", "throughput"),
	forbidChanges(condition.Of(condition.VolumeImmutable, "field", "encryptedVolume"), "encrypted"),
	compareWith(kmsKeyChange),
	exactTags,
}

// classifyVolumeSize allows a volume to grow. AWS cannot shrink one.
func classifyVolumeSize(want, have int) (Effect, condition.Condition) {
	if want > have {
		return InPlace, condition.Condition{}
	}
	return Forbid, condition.Of(condition.VolumeShrinks)
}

// kmsKeyChange compares the KMS key only if the manifest names one. AWS reports a key for every encrypted volume, and Quorate
// cannot tell whether that is the account's default. AWS reports the key's ARN, which ends in the key ID, so the manifest may
// have either. A key alias has already been replaced by the ARN.
func kmsKeyChange(want, have topology.Volume) []FieldChange {
	key := want.KMSKey
	if key == "" || key == have.KMSKey || strings.HasSuffix(have.KMSKey, ":key/"+key) {
		return nil
	}

	return []FieldChange{{
		Path:   "kmsKey",
		Have:   have.KMSKey,
		Want:   key,
		Effect: Forbid,
		Reason: condition.Of(condition.VolumeImmutable, "field", "kmsKeyId"),
	}}
}

// resolveKeyAlias replaces the KMS key alias of a volume with the key's ARN. If the alias is unknown, it clears the key, so
// that the key is not compared. Other resources are returned unchanged.
func (p Policy) resolveKeyAlias(want topology.Resource) topology.Resource {
	if v, isVolume := want.(topology.Volume); isVolume && v.HasKeyAlias() {
		v.KMSKey = p.KeyARNs[v.KMSKey]
		return v
	}
	return want
}
