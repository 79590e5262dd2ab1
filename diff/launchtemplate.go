package diff

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/topology"
)

// Every difference makes a new version of the template, which touches no instance:
// instances follow when their group is pinned to it, and that is the group's change.
var launchTemplateFields = []field{
	on(InPlace, "image", "instanceType", "keyPair", "instanceProfile", "securityGroups", "associatePublicIP", "ipv6Addresses",
		"blockDevices", "httpTokens", "httpHopLimit", "metadataIPv6", "monitoring", "ebsOptimized", "cpuCredits", "tenancy", "spot",
		"untaggedInterfaces"),
	by(userDataChange),
	by(etcdSetupChange),
	exactTags,
}

// OpaqueUserData begins the values of a change of user data that cannot be described by its settings.
const OpaqueUserData = "the content of template "

// userDataChange never prints the text: it is long, and an adopted cluster's may
// hold what does not belong on a pull request.
func userDataChange(want, have topology.LaunchTemplate) []FieldChange {
	if want.UserDataPending == "" && want.UserData == have.UserData {
		return nil
	}
	change := FieldChange{
		Path: "userData", Have: OpaqueUserData + have.Digest(), Want: OpaqueUserData + want.Digest(), Effect: InPlace,
	}
	if want.UserDataPending != "" {
		change.Want = "not known yet: " + want.UserDataPending
	}
	return []FieldChange{change}
}

// etcdSetupChange is told only where nothing else makes a new version: the group's change says what differs in words.
func etcdSetupChange(want, have topology.LaunchTemplate) []FieldChange {
	change := FieldChange{Path: "etcdSetup", Have: have.EtcdSetup, Want: want.EtcdSetup, Effect: InPlace}
	have.EtcdSetup = want.EtcdSetup
	if change.Have == change.Want || want.Digest() != have.Digest() {
		return nil
	}
	return []FieldChange{change}
}

// tellUserData puts what differs in the configuration that instances boot from in the place of their user data,
// which holds no more than the hash of it.
func (p *Plan) tellUserData(want, have topology.Topology) {
	for _, c := range p.Changes {
		i := slices.IndexFunc(c.Fields, func(f FieldChange) bool { return f.Path == "userData" })
		template, ok := c.Want.(topology.LaunchTemplate)
		if !ok || i < 0 || template.UserDataPending != "" {
			continue
		}
		for _, group := range topology.Of[topology.AutoScalingGroup](want) {
			now, there := topology.Find[topology.AutoScalingGroup](have, group.Ref())
			if changes := bootChanges(group, now); there && group.LaunchTemplate == c.Ref && len(changes) > 0 {
				c.Fields[i].Have = listed(changes, func(f FieldChange) string { return f.Have })
				c.Fields[i].Want = listed(changes, func(f FieldChange) string { return f.Want })
			}
		}
	}
}

// listed are one side's values with their names.
func listed(changes []FieldChange, side func(FieldChange) string) string {
	var texts []string
	for _, f := range changes {
		if value := side(f); value != "" {
			texts = append(texts, f.Path+" "+value)
		}
	}
	return strings.Join(texts, ", ")
}
