package security

import (
	"reflect"
	"slices"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/internal/yamldoc"
)

// This file knows the values that kops uses for a field that a manifest leaves out. To write one out or to remove it changes nothing.

// groupDefaults are the values that kops gives to launch templates. It stores them in no manifest.
var groupDefaults = []manifest.Edit{
	{Path: []string{"spec", "associatePublicIp"}, New: true}, // only in a public subnet, whether it is written or not
	{Path: []string{"spec", "instanceMetadata", "httpPutResponseHopLimit"}, New: 1},
	{Path: []string{"spec", "instanceMetadata", "httpTokens"}, New: "required"},
	{Path: []string{"spec", "rootVolumeEncryption"}, New: true},
}

// withGroupDefaults returns copies of the groups in which [groupDefaults] are written out.
func withGroupDefaults(groups map[string]map[string]any) map[string]map[string]any {
	filled := map[string]map[string]any{}
	for name, group := range groups {
		hasOwnKey := yamldoc.Value(group, "spec", "rootVolumeEncryptionKey") != nil
		for _, field := range groupDefaults {
			// kops ignores the key unless rootVolumeEncryption is written out, so the removal of that changes the key.
			if !hasOwnKey || field.Path[1] != "rootVolumeEncryption" {
				group, _ = field.Apply(group).(map[string]any)
			}
		}
		filled[name] = group
	}
	return filled
}

// offUnlessSet are the switches of the Cluster that are off if its completed spec lacks them. Others, such as kubeProxy.enabled, are on.
var offUnlessSet = expandAlternatives([]string{
	"spec.{encryptionConfig,etcdClusters.*.etcdMembers.*.encryptedVolume,iam.useServiceAccountExternalPermissions}",
	"spec.{awsLoadBalancerController,certManager,clusterAutoscaler,karpenter,metricsServer}.enabled",
	"spec.{kubeDNS.nodeLocalDNS,nodeProblemDetector,podIdentityWebhook,snapshotController}.enabled",
	"spec.networking.{cilium.enableEncryption,cilium.nodeEncryption,calico.wireguardEnabled}",
})

// keepsDefault reports whether the edit only writes out or removes a value that kops's completed spec has both before and after it.
// Without both specs, no value is known to be a default.
func (e fieldEdit) keepsDefault() bool {
	before, after := e.have.Completed, e.want.Completed
	if before == nil || after == nil || (e.Old == nil) == (e.New == nil) || len(e.Path) < 2 || e.Path[0] != "spec" {
		return false
	}

	value := e.New
	if value == nil {
		value = e.Old
	}

	isOffUnlessSet := slices.ContainsFunc(offUnlessSet, func(path string) bool {
		return slices.EqualFunc(splitRulePath(path), e.Path, matchKey)
	})
	staysAt := func(path []string) bool {
		isValue := func(completed any) bool {
			return reflect.DeepEqual(completed, value) || (isOffUnlessSet && completed == nil && value == false)
		}
		return isValue(findValue(before, path)) && isValue(findValue(after, path))
	}

	switch e.Path[1] {
	case "kubelet": // that of a group is laid over one of the Cluster's two, and the Cluster's also reaches the control plane
		return staysAt(e.Path) && staysAt(slices.Concat([]string{"spec", "masterKubelet"}, e.Path[2:]))
	case "dnsZone": // kops looks it up in AWS, so between two commits it is a placeholder
		return false
	}
	return e.kind == manifest.KindCluster && staysAt(e.Path)
}

// findValue returns the value at a path whose keys may be the names of list items, or nil.
func findValue(value any, path []string) any {
	for _, key := range path {
		children, _ := yamldoc.NamedChildren(value)
		value = children[key]
	}
	return value
}
