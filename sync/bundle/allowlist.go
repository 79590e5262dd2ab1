package bundle

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/topology"
)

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
