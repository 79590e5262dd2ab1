package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/cidr"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/internal/yamldoc"
)

// CompletedSpecRef refers to the completed cluster spec: the state store file to which kops writes the Cluster, with all defaults
// filled in, on every update.
var CompletedSpecRef = topology.StoreFile{Path: "cluster-completed.spec"}.Ref()

// immutableSettings are the settings that a running cluster cannot change freely, by their path in the completed cluster spec.
// Each function returns the reason why the change is impossible, or the zero condition if this particular change is safe.
var immutableSettings = map[string]func(want, have string) condition.Condition{
	"spec.serviceClusterIPRange": checkServiceRangeChange,
	"spec.podCIDR":               checkPodRangeChange,
	"spec.clusterDNSDomain":      checkClusterDomainChange,
	"spec.keyStore":              checkStoreChange("keyStore"),
	"spec.secretStore":           checkStoreChange("secretStore"),
}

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
			changes[i].Refuse(reason)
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
	newServer := yamldoc.Value(yamldoc.ParseMap(want), "spec", "kubeAPIServer")
	oldServer := yamldoc.Value(yamldoc.ParseMap(have), "spec", "kubeAPIServer")
	return acceptsTokensOf(oldServer, newServer) && acceptsTokensOf(newServer, oldServer)
}

// acceptsTokensOf reports whether an API server has the issuer of another among its additional issuers. Both are decoded
// kubeAPIServer settings.
func acceptsTokensOf(server, other any) bool {
	additional, _ := yamldoc.Value(server, "additionalServiceAccountIssuers").([]any)
	return yamldoc.Contains(additional, yamldoc.String(other, "serviceAccountIssuer"))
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
	newRange := cidr.Parse(want)
	oldRange := cidr.Parse(have)
	if newRange.Addr() == oldRange.Addr() && newRange.Bits() <= oldRange.Bits() {
		return condition.Condition{}
	}
	return condition.Of(condition.ServiceRangeMoved, "old", have)
}

// checkPodRangeChange only allows the pod CIDR to grow. kube-controller-manager exits if a node's CIDR is outside the range.
func checkPodRangeChange(want, have string) condition.Condition {
	if cidr.Contains(cidr.Parse(want), cidr.Parse(have)) {
		return condition.Condition{}
	}
	return condition.Of(condition.PodRangeMoved, "old", have)
}

// guardEncryptionKeys forbids a change to the completed cluster spec that takes an encryption key from the API servers, unless
// the user has confirmed it. Only the user knows whether etcd still has data that needs the key.
func (p Policy) guardEncryptionKeys(c *Change) {
	if len(c.Fields) == 0 {
		return
	}
	want, have := c.listEncryptionKeys()
	if lost := lists.Subtract(have, want); len(lost) == 0 {
		return
	}

	field := FieldChange{Path: "encryption keys", Have: "as they are", Want: "removed or replaced"}
	field.Effect, field.Reason = p.confirmKeyLoss()
	c.Fields = slices.Insert(c.Fields, 0, field)
}

func (p Policy) confirmKeyLoss() (Effect, condition.Condition) {
	keyIsLost := condition.Of(condition.EncryptionKeyIsLost)
	if p.ConfirmKeyLoss == nil {
		return Forbid, keyIsLost
	}

	id, confirmed := p.ConfirmKeyLoss()
	if !confirmed {
		return Forbid, condition.Of(condition.EncryptionKeyWouldBeLost, "confirm", id)
	}
	return InPlace, keyIsLost
}

// AddsEncryptionKey reports whether the API servers of an existing cluster get an encryption key, which a revert would take away.
func (c Change) AddsEncryptionKey() bool {
	want, have := c.listEncryptionKeys()
	return c.Have != nil && len(lists.Subtract(want, have)) > 0
}

// listEncryptionKeys returns the keys after and before a change to the completed cluster spec, and none for any other change.
func (c Change) listEncryptionKeys() (want, have []string) {
	if c.Ref != CompletedSpecRef {
		return nil, nil
	}

	wanted, _ := c.Want.(topology.StoreFile)
	stored, _ := c.Have.(topology.StoreFile)
	return readEncryptionKeys(wanted.Content), readEncryptionKeys(stored.Content)
}

// readEncryptionKeys returns one text for each key with which the API servers can decrypt. A configuration that cannot be read
// counts as one key. The texts are only for comparison, and may be secret.
func readEncryptionKeys(completedSpec string) []string {
	spec := yamldoc.Value(yamldoc.ParseMap(completedSpec), "spec")
	if yamldoc.String(spec, "encryptionConfig") == "true" { // nodeup then overrides encryptionProviderConfig
		return []string{topology.EncryptionConfig}
	}

	path := yamldoc.String(spec, "kubeAPIServer", "encryptionProviderConfig")
	if path == "" {
		return nil
	}

	var content string
	assets, _ := yamldoc.Value(spec, "fileAssets").([]any)
	for _, asset := range assets {
		if yamldoc.String(asset, "path") == path {
			content = yamldoc.String(asset, "content")
		}
	}

	rules, isReadable := yamldoc.Value(yamldoc.ParseMap(content), "resources").([]any)
	if !isReadable {
		return []string{cmp.Or(content, path)}
	}

	var keys []string
	for _, rule := range rules {
		resources, _ := yamldoc.Value(rule, "resources").([]any)
		for _, resource := range resources {
			for _, key := range listProviderKeys(rule) {
				keys = append(keys, fmt.Sprintln(resource, key))
			}
		}
	}
	return keys
}

// listProviderKeys returns the keys of one entry in the resources of an EncryptionConfiguration.
func listProviderKeys(rule any) []string {
	var keys []string
	providers, _ := yamldoc.Value(rule, "providers").([]any)
	for _, provider := range providers {
		if name := yamldoc.String(provider, "kms", "name"); name != "" {
			keys = append(keys, fmt.Sprintln("kms", cmp.Or(yamldoc.String(provider, "kms", "apiVersion"), "v1"), name))
		}

		for _, cipher := range []string{"aescbc", "aesgcm", "secretbox"} {
			secrets, _ := yamldoc.Value(provider, cipher, "keys").([]any)
			for _, secret := range secrets {
				keys = append(keys, fmt.Sprintln(cipher, secret))
			}
		}
	}
	return keys
}
