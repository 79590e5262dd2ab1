package diff

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// clusterFile is the completed cluster spec: the state store file to which kops writes the Cluster, with all defaults filled
// in, on every update.
const clusterFile = "cluster-completed.spec"

var clusterFileRef = topology.StoreFile{Path: clusterFile}.Ref()

// immutableSettings are the settings that a running cluster cannot change freely, by their path in the completed cluster spec.
// Each function returns the reason why the change is impossible, or the zero condition if this particular change is safe.
var immutableSettings = map[string]func(want, have string) condition.Condition{
	"spec.serviceClusterIPRange": checkServiceRangeChange,
	"spec.podCIDR":               checkPodRangeChange,
	"spec.clusterDNSDomain":      checkClusterDomainChange,
	keyStoreSetting:              checkStoreChange("keyStore"),
	secretStoreSetting:           checkStoreChange("secretStore"),
	ciliumIPAMSetting:            checkIPAMChange,
}

const (
	keyStoreSetting    = "spec.keyStore"
	secretStoreSetting = "spec.secretStore"
)

// ciliumIPAMSetting determines where pods get their addresses, so changing it is as disruptive as switching the network plugin.
const ciliumIPAMSetting = "spec.networking.cilium.ipam"

// refuseImmutableSettings forbids the changes from the completed cluster spec have to want whose rollout could start but never
// succeed. It modifies and returns changes.
func refuseImmutableSettings(changes []FieldChange, want, have string) []FieldChange {
	for i, field := range changes {
		reason := condition.Condition{}
		if check := immutableSettings[field.Setting]; check != nil && field.Have != "" {
			reason = check(field.Want, field.Have)
		}
		if etcdPath, ok := strings.CutPrefix(field.Setting, "spec.etcdClusters."); ok {
			reason = checkEtcdClusterChange(etcdPath, field)
		}
		if field.Setting == issuerSetting && field.Have != "" && !isSafeIssuerSwap(want, have) {
			reason = condition.Of(condition.IssuerChanged, "new", field.Want, "old", field.Have)
		}

		if reason.IsSet() {
			changes[i].forbid(reason)
		}
	}
	return changes
}

// checkEtcdClusterChange returns the reason to refuse a change below spec.etcdClusters, or the zero condition. path is the rest
// of the setting's path, such as "main.version".
//
// It refuses to add or remove a whole etcd cluster. A new one would only reach quorum once the second control-plane node is
// replaced, and Quorate does not replace that node while an etcd cluster lacks quorum. It also refuses changes that make
// etcd-manager stop all members or create a new, empty cluster.
func checkEtcdClusterChange(path string, f FieldChange) condition.Condition {
	name, setting, hasSetting := strings.Cut(path, ".")
	switch {
	case !hasSetting && f.Want == "":
		return condition.Of(condition.EtcdClusterRemoved, "etcd", name)
	case !hasSetting && f.Have == "":
		return condition.Of(condition.EtcdClusterAdded, "etcd", name)
	case setting == "backups.backupStore" && f.Have != "":
		return condition.Of(condition.EtcdBackupsMoved, "etcd", name, "old", f.Have)
	case setting == "version" && !isSupportedEtcdUpgrade(f.Want, f.Have):
		return condition.Of(condition.EtcdVersionSkips, "etcd", name, "old", f.Have)
	}
	return condition.Condition{}
}

// isSupportedEtcdUpgrade reports whether etcd-manager can go from version have to want one member at a time. It can only do so
// to the same or the next minor version. Like kops, it allows the prefix "v". A version that cannot be parsed is left to the
// validation of kops.
func isSupportedEtcdUpgrade(want, have string) bool {
	var to, from struct{ major, minor int }
	if _, err := fmt.Sscanf(strings.TrimPrefix(want, "v"), "%d.%d", &to.major, &to.minor); err != nil {
		return true
	}
	if _, err := fmt.Sscanf(strings.TrimPrefix(have, "v"), "%d.%d", &from.major, &from.minor); err != nil {
		return true
	}

	isSameOrNextMinor := to.minor == from.minor || to.minor == from.minor+1
	return to.major == from.major && isSameOrNextMinor
}

// issuerSetting is the issuer of service account tokens. API servers also accept the issuers in
// additionalServiceAccountIssuers.
const issuerSetting = "spec.kubeAPIServer.serviceAccountIssuer"

// isSafeIssuerSwap reports whether a change of the issuer between two completed cluster specs keeps all tokens valid: the API
// servers already accept the new issuer as an additional one, and will keep accepting the old one. It reads the specs, because a
// [FieldChange] may hide the values.
func isSafeIssuerSwap(want, have string) bool {
	newServer := valueAt(readFields(want), "spec", "kubeAPIServer")
	oldServer := valueAt(readFields(have), "spec", "kubeAPIServer")
	return acceptsTokensOf(oldServer, newServer) && acceptsTokensOf(newServer, oldServer)
}

// acceptsTokensOf reports whether an API server has the issuer of another among its additional issuers. Both are decoded
// kubeAPIServer settings.
func acceptsTokensOf(server, other any) bool {
	additional, _ := valueAt(server, "additionalServiceAccountIssuers").([]any)
	return containsValue(additional, stringAt(other, "serviceAccountIssuer"))
}

// checkStoreChange returns the check for the field keyStore or secretStore, which refuses to move that store. kops would find nothing
// at the new location, and would generate new keys and secrets.
func checkStoreChange(field string) func(want, have string) condition.Condition {
	return func(want, have string) condition.Condition {
		if strings.TrimRight(want, "/") == strings.TrimRight(have, "/") {
			return condition.Condition{}
		}
		return condition.Of(condition.SecretsMoved, "field", field, "old", have)
	}
}

// checkClusterDomainChange refuses any new cluster DNS domain. CoreDNS serves one domain, and pods keep the one they started
// with.
func checkClusterDomainChange(_, have string) condition.Condition {
	return condition.Of(condition.ClusterDomainMoved, "old", have)
}

// checkServiceRangeChange only allows the service CIDR to grow with the same first address, because the addresses of the API
// and DNS services are derived from that address.
func checkServiceRangeChange(want, have string) condition.Condition {
	newRange := parseCIDR(want)
	oldRange := parseCIDR(have)
	if newRange.Addr() == oldRange.Addr() && newRange.Bits() <= oldRange.Bits() {
		return condition.Condition{}
	}
	return condition.Of(condition.ServiceRangeMoved, "old", have)
}

// checkPodRangeChange only allows the pod CIDR to grow. kube-controller-manager exits if a node's CIDR is outside the range.
func checkPodRangeChange(want, have string) condition.Condition {
	if containsRange(parseCIDR(want), parseCIDR(have)) {
		return condition.Condition{}
	}
	return condition.Of(condition.PodRangeMoved, "old", have)
}

func checkIPAMChange(_, _ string) condition.Condition { return condition.Of(condition.NetworkIsCut) }

// parseCIDR returns the masked prefix, or the zero prefix if text is not a CIDR.
func parseCIDR(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text) // the zero prefix contains no address
	return p.Masked()
}

func containsRange(wide, narrow netip.Prefix) bool {
	return wide.Contains(narrow.Addr()) && wide.Bits() <= narrow.Bits()
}

// networkPluginChange forbids another network plugin in the completed cluster spec, until confirmNetworkSwitch allows it.
func networkPluginChange(want, have string) []FieldChange {
	field := newSettingChange("spec.networking", networkPlugin(want), networkPlugin(have))
	if field.Want == field.Have || field.Have == "" { // see refuseUnknownSpec
		return nil
	}

	field.forbid(condition.Of(condition.NetworkIsCut))
	return []FieldChange{field}
}

func networkPlugin(completedSpec string) string {
	plugins, _ := valueAt(readFields(completedSpec), "spec", "networking").(map[string]any)
	return strings.Join(slices.Sorted(maps.Keys(plugins)), " and ")
}

// refuseUnknownSpec forbids a change of the nodes of a running cluster whose completed spec is missing or damaged, because none of
// the guards in this file can compare with it.
func (p Policy) refuseUnknownSpec(plan *Plan) {
	writesSpec := plan.Change(clusterFileRef).Want != nil
	isRunning := len(topology.ControlPlaneGroups(p.have)) > 0
	if !writesSpec || !isRunning || p.Restoring {
		return
	}

	applied, _ := topology.Find[topology.StoreFile](p.have, clusterFileRef)
	if networkPlugin(applied.Content) == "" && writesTemplate(p.want, p.have) {
		plan.Refuse(clusterFileRef, condition.Of(condition.AppliedSpecUnknown))
	}
}

// confirmNetworkSwitch allows the field changes that interrupt the pod network if the user has confirmed them. Otherwise it
// replaces their reason with one that says how to confirm.
func (p Policy) confirmNetworkSwitch(fields []FieldChange) {
	for i, f := range fields {
		if !f.Reason.Is(condition.NetworkIsCut) || p.ConfirmNetwork == nil {
			continue
		}

		id, confirmed := p.ConfirmNetwork(f.Have, f.Want)
		if confirmed {
			fields[i].Effect = InPlace
		} else {
			fields[i].Reason = condition.Of(condition.NetworkWouldBeCut, "confirm", id, "old", f.Have)
		}
	}
}
