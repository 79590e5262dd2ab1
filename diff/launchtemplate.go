package diff

import (
	"strings"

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

// describeUserDataChanges replaces the digests in each user data change with the settings that differ in the state store files
// that the group's instances boot from. The user data itself contains only a hash of those files.
func (p *Plan) describeUserDataChanges(want, have topology.Topology) {
	for _, change := range p.Changes {
		template, isTemplate := change.Want.(topology.LaunchTemplate)
		userData := change.field("userData")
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
