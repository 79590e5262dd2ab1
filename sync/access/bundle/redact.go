package bundle

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

// A redactor numbers the texts that it has replaced. Unlike a hash, a number cannot be used to test a guess.
type redactor map[string]int

// redact returns a decoded JSON value without the texts that the allowlist does not name. path has the keys that lead to it. Keys,
// booleans and times are kept, and so are numbers outside of policies.
func (r redactor) redact(path []string, value any) any {
	switch value := value.(type) {
	case map[string]any:
		return r.redactObject(path, value)
	case []any:
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = r.redact(path, item)
		}
		return items
	case string:
		return r.redactText(path, value)
	case json.Number:
		if slices.ContainsFunc(path, isDocument) { // an external ID needs no quotes
			return r.redactText(path, "the number "+value.String())
		}
		return value
	default:
		return value
	}
}

// redactObject redacts each value, and leaves out omittedFields. A tag may have the name of such a field, and stays.
func (r redactor) redactObject(path []string, object map[string]any) map[string]any {
	isTags := slices.Contains(path, "tags")

	kept := map[string]any{}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		if isTags || !slices.Contains(omittedFields, key) {
			kept[key] = r.redact(append(slices.Clip(path), key), object[key])
		}
	}
	return kept
}

// redactText returns the text if it may be kept, and otherwise its placeholder.
func (r redactor) redactText(path []string, text string) string {
	if text == "" || isTime(text) || isAllowed(path) {
		return text
	}

	if field, parent := lastKeys(path); isDocument(field) && parent != "tags" {
		if document, isJSON := r.redactDocument(path, text); isJSON {
			return document
		}
	}

	if r[text] == 0 {
		r[text] = len(r) + 1
	}
	return fmt.Sprintf("redacted-%d", r[text])
}

// redactDocument redacts a text that holds a JSON object, and keeps its structure.
func (r redactor) redactDocument(path []string, text string) (document string, isJSON bool) {
	tree, err := decodeTree([]byte(text))
	if err != nil {
		return "", false
	}

	data, err := json.Marshal(r.redact(path, tree))
	if err != nil {
		return "", false
	}
	return string(data), true
}

func isTime(text string) bool {
	_, err := time.Parse(time.RFC3339, text)
	return err == nil
}

// decodeTree decodes a JSON object. It does not convert numbers to float64, which would round durations.
func decodeTree(data []byte) (map[string]any, error) {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()

	var tree map[string]any
	if err := decoder.Decode(&tree); err != nil {
		return nil, fmt.Errorf("decode a JSON object: %w", err)
	}
	return tree, nil
}

// The lists in this file have the JSON names of the fields whose texts a bundle keeps. "bindings.*" stands for the values of a map,
// and "holder.service" for a field of one parent. Add a field only if it holds a name, an ID, a version or one of a fixed set of
// words. A field that is not listed is redacted, so forgetting one discloses nothing.

// resourceFields are those of package topology.
var resourceFields = strings.Fields(`
	addressType alarmActions alias allocation awsName bucket burstable certificate cidr classicLoadBalancers comparison cpuCredits
	defaultResult destination detached device dhcpOptions direction domainName domainNameServers elasticIP ephemeral etcdCluster
	etcdSetup excluded follows formerTags group healthProtocol hostnameType httpTokens id image instanceProfile instanceProtocol
	instanceType interruption ipv6CIDR issuer keyPair kmsKey kubernetesVersion launchTemplate lifecycle loadBalancer managedPolicies
	maxPrice member members metric metrics missingData name namespace noDataActions nodePool okActions onDemandStrategy ownership path
	peer permissionsBoundary pool prefixList privateIP privateIPv4 protocol provider ref role securityGroups spotMaxPrice spotStrategy
	sslPolicy state statistic subnet subnets suspendedProcesses target targetGroup targetGroups template tenancy thumbprints
	transition type values vpc watches zone zones`)

// recordFields are those of the bundle itself, of the status, and of the stored documents.
var recordFields = strings.Fields(`
	about account ami amis.* awaited balancers.* bindings.* call canary category check clusterID code commit confirmation etcd
	etcdVersion holder.service ids ignoreAs ignoreHealth instance instances inventory kind kopsVersion kubernetes loadBalancerClass
	network.* node oldTemplate oldVolumes originals outcome phase plan.* platform previousID quorate region severity subnetIDs
	surgeOnly sync unfinished upgradeSteps.* version volumes.* who workload workloads`)

// policyFields are those of diff.Policy.
var policyFields = strings.Fields(`
	AttachedTo.* Deferred.* KeptDrift.* KeyARNs.* Lifecycles.Lifecycle Lifecycles.Name Lifecycles.Task ReplaceVolumes.*
	Unmanaged.exposes Unmanaged.field Unmanaged.key`)

// documentFields hold JSON as text: IAM policies and event patterns. AWS rewrites these, so their structure is kept, with the
// texts of statementFields. A principal, a resource or a condition can be secret, as an external ID is.
var (
	documentFields  = []string{"document", "pattern", "policy", "trustPolicy"}
	statementFields = []string{"Action", "Effect", "NotAction", "Service", "Version", "detail-type", "source"}
)

// omittedFields are left out with all that they contain. Messages quote manifests and errors, and a sample names keys in etcd.
// bootHash would no longer match the file that it is the hash of.
var omittedFields = []string{"action", "args", "bootHash", "cause", "message", "sample", "what"}

// tagPrefixes begin the keys of the tags whose values kops and Quorate choose.
var tagPrefixes = []string{"k8s.io/etcd/", "k8s.io/role/", "kubernetes.io/cluster/", "kubernetes.io/role/", "quorate.dev/"}

// isAllowed reports whether the text at a path of JSON keys may be kept.
func isAllowed(path []string) bool {
	field, parent := lastKeys(path)

	// The keys of these are the user's, and could be those of an allowed field.
	if slices.Contains(path, "annotations") {
		return false
	}
	if slices.Contains(path, "tags") || slices.Contains(path, "marks") {
		return isAllowedTag(field)
	}
	if slices.ContainsFunc(path, isDocument) {
		return slices.Contains(statementFields, field) && !slices.Contains(path, "Condition")
	}

	return slices.ContainsFunc([]string{field, parent + "." + field, parent + ".*"}, func(name string) bool {
		return slices.Contains(resourceFields, name) || slices.Contains(recordFields, name) || slices.Contains(policyFields, name)
	})
}

func isAllowedTag(key string) bool {
	if key == "Name" || key == "KubernetesCluster" || key == topology.TagGroup {
		return true
	}
	return slices.ContainsFunc(tagPrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

func isDocument(field string) bool { return slices.Contains(documentFields, field) }

// lastKeys returns the last key of a path and the one before it. Each is empty if the path is too short.
func lastKeys(path []string) (field, parent string) {
	padded := append([]string{"", ""}, path...)
	return padded[len(padded)-1], padded[len(padded)-2]
}
