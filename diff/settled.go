package diff

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
)

// clusterFile is where kops writes the cluster down with all defaults filled in, at each update.
const clusterFile = "cluster-completed.spec"

// settled are settings that a running cluster cannot change, by their paths in the cluster file. Each has a judge that
// says why not; it says nothing if this change is possible.
var settled = map[string]func(want, have string) condition.Condition{
	"spec.serviceClusterIPRange": movedServices,
	"spec.podCIDR":               movedPods,
	"spec.clusterDNSDomain":      otherDomain,
	keyStore:                     movedSecrets,
	secretStore:                  movedSecrets,
	ciliumIPAM:                   otherIPAM,
}

const keyStore, secretStore = "spec.keyStore", "spec.secretStore"

// ciliumIPAM decides where pods get their addresses from, as the network plugin does.
const ciliumIPAM = "spec.networking.cilium.ipam"

// refuseSettled refuses what could be begun and would never work.
func refuseSettled(changes []FieldChange) []FieldChange {
	for i, f := range changes {
		reason := condition.Condition{}
		if judge := settled[f.Setting]; judge != nil && f.Have != "" {
			reason = judge(f.Want, f.Have)
		}
		if etcd, is := strings.CutPrefix(f.Setting, "spec.etcdClusters."); is {
			reason = otherEtcd(etcd, f)
		}
		if f.Setting == issuer && f.Have != "" && !exchanged(changes, f) {
			reason = condition.Of(condition.TokensRefused, "new", f.Want, "old", f.Have)
		}
		if reason.Code != "" {
			changes[i].Effect, changes[i].Reason = Forbid, reason
		}
	}
	return changes
}

// otherEtcd refuses whole etcd clusters that come or go, and what etcd-manager answers with a stop of all members, or with a new and
// empty cluster. A new one would have its majority only when the second control-plane node is replaced, and the gate would not let that one
// go before.
func otherEtcd(path string, f FieldChange) condition.Condition {
	name, setting, part := strings.Cut(path, ".")
	switch {
	case !part && f.Want == "":
		return condition.Of(condition.EtcdClusterRemoved, "etcd", name)
	case !part && f.Have == "":
		return condition.Of(condition.EtcdClusterAdded, "etcd", name)
	case setting == "backups.backupStore" && f.Have != "":
		return condition.Of(condition.EtcdBackupsMoved, "etcd", name, "old", f.Have)
	case setting == "version" && !nextEtcd(f.Want, f.Have):
		return condition.Of(condition.EtcdVersionSkips, "etcd", name, "old", f.Have)
	}
	return condition.Condition{}
}

// nextEtcd reports that etcd-manager goes from one version to the other member by member: it does so to the same or the next
// minor version only.
func nextEtcd(want, have string) bool {
	var to, from struct{ major, minor int }
	_, wrong := fmt.Sscanf(want, "%d.%d", &to.major, &to.minor)
	_, odd := fmt.Sscanf(have, "%d.%d", &from.major, &from.minor)
	return wrong != nil || odd != nil || to.major == from.major && (to.minor == from.minor || to.minor == from.minor+1)
}

// issuer signs the tokens of service accounts, and further ones that the API servers accept are beside it.
const issuer = "spec.kubeAPIServer.serviceAccountIssuer"

// exchanged reports that all API servers accept the new issuer already, and go on accepting the old one.
func exchanged(changes []FieldChange, f FieldChange) bool {
	return slices.ContainsFunc(changes, func(further FieldChange) bool {
		return further.Setting == "spec.kubeAPIServer.additionalServiceAccountIssuers" && strings.Contains(further.Have, f.Want) && strings.Contains(further.Want, f.Have)
	})
}

// movedSecrets: where kops finds no keys or secrets, it makes new ones.
func movedSecrets(want, have string) condition.Condition {
	if strings.TrimRight(want, "/") == strings.TrimRight(have, "/") {
		return condition.Condition{}
	}
	return condition.Of(condition.SecretsMoved, "old", have)
}

// otherDomain: CoreDNS answers for one domain, and pods keep the one that they began with.
func otherDomain(_, have string) condition.Condition {
	return condition.Of(condition.ClusterDomainMoved, "old", have)
}

// movedServices lets the range grow behind its first address, from which those of the API and of DNS are counted.
func movedServices(want, have string) condition.Condition {
	if w, h := rangeOf(want), rangeOf(have); w.Addr() == h.Addr() && w.Bits() <= h.Bits() {
		return condition.Condition{}
	}
	return condition.Of(condition.ServiceRangeMoved, "old", have)
}

// movedPods lets the range grow. The controller manager ends at once if it finds a node whose part is outside.
func movedPods(want, have string) condition.Condition {
	if w, h := rangeOf(want), rangeOf(have); w.Contains(h.Addr()) && w.Bits() <= h.Bits() {
		return condition.Condition{}
	}
	return condition.Of(condition.PodRangeMoved, "old", have)
}

func otherIPAM(_, _ string) condition.Condition { return condition.Of(condition.NetworkIsCut) }

// rangeOf is the zero prefix for what is none.
func rangeOf(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text) // what is no range contains nothing
	return p.Masked()
}
