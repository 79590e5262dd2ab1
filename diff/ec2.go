package diff

import (
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// Every difference creates a new version of the launch template, which touches no instance. Replacing the instances is a
// change to the group; see [Plan.TemplateChange].
var launchTemplateFields = []fieldComparator{
	compareFields(InPlace, "image", "instanceType", "keyPair", "instanceProfile", "securityGroups", "associatePublicIP", "ipv6Addresses",
		"blockDevices", "httpTokens", "httpHopLimit", "metadataIPv6", "monitoring", "ebsOptimized", "cpuCredits", "tenancy", "spot",
		"untaggedInterfaces"),
	compareWith(userDataChange),
	compareWith(etcdSetupChange),
	exactTags,
}

// OpaqueUserData is the prefix of both values of a user data change that cannot be described as a list of settings.
const OpaqueUserData = "the content of template "

// userDataChange compares user data, and shows template digests instead of the content. User data is long, and in a cluster that
// Quorate did not create it may contain secrets that must not appear on a pull request.
func userDataChange(want, have topology.LaunchTemplate) []FieldChange {
	if want.UserDataPending == "" && want.UserData == have.UserData {
		return nil
	}

	change := FieldChange{
		Path:   "userData",
		Have:   OpaqueUserData + have.Digest(),
		Want:   OpaqueUserData + want.Digest(),
		Effect: InPlace,
	}
	if want.UserDataPending != "" {
		change.Want = "not known yet: " + want.UserDataPending
	}
	return []FieldChange{change}
}

// etcdSetupChange reports a difference in etcdSetup, the digest of the etcd manifests and versions, only if nothing else causes a
// new template version. The change to the group already describes the difference in a readable form.
func etcdSetupChange(want, have topology.LaunchTemplate) []FieldChange {
	change := FieldChange{Path: "etcdSetup", Have: have.EtcdSetup, Want: want.EtcdSetup, Effect: InPlace}
	if change.Have == change.Want {
		return nil
	}

	have.EtcdSetup = want.EtcdSetup
	if hasOtherChanges := want.Digest() != have.Digest(); hasOtherChanges {
		return nil
	}
	return []FieldChange{change}
}

// DescribeUserDataChanges replaces the digests in each user data change with the settings that differ in the state store files
// that the group's instances boot from. The user data itself contains only a hash of those files.
func (p *Plan) DescribeUserDataChanges(want, have topology.Topology) {
	for _, change := range p.Changes {
		template, isTemplate := change.Want.(topology.LaunchTemplate)
		userData := change.Field("userData")
		if !isTemplate || userData == nil || template.UserDataPending != "" {
			continue
		}

		for _, group := range topology.Of[topology.AutoScalingGroup](want) {
			current, exists := topology.Find[topology.AutoScalingGroup](have, group.Ref())
			if !exists || group.LaunchTemplate != change.Ref {
				continue
			}

			if settings := bootChanges(group, current); len(settings) > 0 {
				userData.Have = joinFieldValues(settings, func(f FieldChange) string { return f.Have })
				userData.Want = joinFieldValues(settings, func(f FieldChange) string { return f.Want })
			}
		}
	}
}

// joinFieldValues formats the changes as "PATH VALUE, PATH VALUE". side selects the old or the new value; empty values are
// skipped.
func joinFieldValues(changes []FieldChange, side func(FieldChange) string) string {
	var texts []string
	for _, f := range changes {
		if value := side(f); value != "" {
			texts = append(texts, f.Path+" "+value)
		}
	}
	return strings.Join(texts, ", ")
}

// The public key is not compared, because AWS does not always return it. Its fingerprint is part of the key pair's name.
var keyPairFields = []fieldComparator{
	missingTags,
}

const volumeKeptReason = "Quorate keeps etcd volumes, so that a member that is added again finds its data; " +
	"to remove it, delete the volume by hand in EC2 once it is detached and its member has left etcd"

// Changes that AWS cannot apply to a volume are forbidden here. Package diff/membership allows them if the etcd member can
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

// acceptDefaultEncryption gives a volume that has never asked for encryption whatever AWS has given it. An account with EBS encryption
// by default encrypts every volume, so the plan would forbid the volumes that it has just created. Other resources are returned unchanged.
func (p Policy) acceptDefaultEncryption(want, have topology.Resource) topology.Resource {
	wanted, isVolume := want.(topology.Volume)
	if !isVolume || !p.NeverEncrypted[wanted.Ref()] {
		return want
	}

	found, _ := have.(topology.Volume)
	wanted.Encrypted = found.Encrypted
	return wanted
}

// classifyMemberList allows adding etcd members. It forbids removing or renaming one.
func classifyMemberList(want, have []string) (Effect, condition.Condition) {
	removed := lists.Subtract(have, want)
	if len(removed) == 0 {
		return InPlace, condition.Condition{}
	}

	if len(want) < len(have) {
		return Forbid, condition.Of(condition.EtcdScaleDown)
	}
	return Forbid, condition.Of(condition.EtcdMemberRenamed, "member", removed[0])
}

// requestedReplacement returns a change to the "id" field if quorate.dev/replace-volume names the volume. The change starts out
// forbidden; package diff/membership allows it if the member can be replaced.
func (p Policy) requestedReplacement(ref topology.Ref) []FieldChange {
	id := p.ReplaceVolumes[ref]
	if id == "" {
		return nil
	}

	return []FieldChange{{
		Path:   "id",
		Have:   id,
		Want:   "a new volume",
		Effect: Forbid,
		Reason: condition.Of(condition.MemberNotReplaceable, "volume", id),
	}}
}
