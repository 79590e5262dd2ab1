package diff

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/topology"
)

// The values of [SecurityFinding.Category]. A finding tells reviewers that a change to the manifests is security-sensitive. A
// harmless field gives none.
const (
	harmless         = ""
	networkAccess    = "network access"
	iamAccess        = "IAM"
	authentication   = "authentication"
	encryption       = "encryption"
	codeOnNodes      = "code on nodes"
	privilegedObject = "privileged object"
	enforcement      = "enforcement"
	unclassified     = "unclassified"
)

// securityCategories lists the categories in the order in which findings are sorted.
var securityCategories = []string{
	networkAccess, iamAccess, privilegedObject, authentication, encryption, codeOnNodes, enforcement, unclassified,
}

const kindCluster, kindGroup = "Cluster", "InstanceGroup"

// A securityRule classifies a set of fields, including everything nested below them.
type securityRule struct {
	// kinds and paths are space-separated lists. In a path, {a,b} expands to each alternative, and * matches any text within
	// one key or list item name. A key that contains dots is written in brackets.
	kinds, paths string
	category     string
	// check returns the summary of a finding, or "" if the edit is safe. If check is nil, every edit is a finding.
	check func(fieldEdit) string
}

const (
	kopsKinds = kindCluster + " " + kindGroup
	// Addon objects are identified by API group and kind.
	workloadKinds  = "apps/Deployment apps/StatefulSet apps/DaemonSet"
	resourceFields = "{cpuRequest,memoryRequest,cpuLimit,memoryLimit}"
	kubeletPaths   = "spec.{kubelet,masterKubelet}"
)

// securityRules defines which manifest fields are security-sensitive. A field that no rule covers is unclassified, and is
// treated as sensitive. The longest matching path wins, and among equally long ones the first. Field names are those of
// kops.k8s.io/v1alpha2.
var securityRules = []securityRule{
	// Metadata.
	{kopsKinds, "metadata.annotations[quorate.dev/follow-image]", codeOnNodes, unlessOneOf(nil, "false")},
	// A service that verifies backups reads all Secrets.
	{kindCluster, "metadata.annotations[quorate.dev/verify-backups]", encryption, unlessOneOf(nil, "false")},
	// A restore brings back revoked tokens and roles.
	{kindCluster, "metadata.annotations[quorate.dev/restore]", authentication, unlessOneOf(nil)},
	{kopsKinds, "metadata.annotations[quorate.dev/drift]", enforcement, unlessOneOf(nil, "fix")},
	{kopsKinds, "metadata.annotations[quorate.dev/{lifecycle-overrides,remove-unmanaged,share}]", enforcement, addsEntries},
	{kopsKinds, `metadata.annotations[quorate.dev/{alarms-topic,allow-downtime,cloud-only,confirm,deletion,drain-force-after,drain-unmanaged}]
		metadata.annotations[quorate.dev/{drift-schedule,ignore-health,kops-version,max-instance-age,parallel-groups,paused,prune}]
		metadata.annotations[quorate.dev/{etcd-defrag-schedule,etcd-defrag-threshold,replace-volume}]
		metadata.annotations[quorate.dev/{ready-within,refresh-image,roll-at,scaling-cpu-target}]
		metadata.annotations[quorate.dev/{snapshot-max-age,upgrade-steps}]`, harmless, nil},
	{kopsKinds, "metadata.annotations[{quorate.dev/*,*kops.*}]", unclassified, nil},
	{kopsKinds, "apiVersion kind metadata.{name,labels,generation,creationTimestamp} metadata.annotations.*", harmless, nil},

	// Network access.
	{kindCluster, "spec.sshAccess", networkAccess, opensToNewSources("SSH is")},
	{kindCluster, "spec.kubernetesApiAccess", networkAccess, opensToNewSources("The Kubernetes API is")},
	{kindCluster, "spec.nodePortAccess", networkAccess, opensToNewSources("Node ports are")},
	{kindCluster, "spec.api.loadBalancer.type spec.topology.bastion.loadBalancer.type", networkAccess, unlessOneOf("Internal")},
	{kindCluster, "spec.api.loadBalancer.additionalSecurityGroups", networkAccess, addsItems},
	{kindCluster, "spec.subnets.*.type", networkAccess, makesSubnetPublic},
	{kindCluster, "spec.{api,topology,egressProxy,networkID,networking,masterPublicName,dnsZone} spec.subnets.*", networkAccess, nil},
	{kindGroup, "spec.associatePublicIp", networkAccess, unlessOneOf(false)},
	{kindGroup, "spec.{additionalSecurityGroups,externalLoadBalancers}", networkAccess, addsItems},
	{kindGroup, "spec.subnets", networkAccess, joinsPublicSubnet},
	{kindGroup, "spec.securityGroupOverride", networkAccess, nil},

	// IAM. A group's role decides which IAM role its instances get, and IMDS lets pods use that role.
	{kindCluster, "spec.additionalPolicies.*", iamAccess, widensPolicy},
	{kindCluster, "spec.externalPolicies.* spec.iam.serviceAccountExternalPermissions", iamAccess, addsItems},
	{kindCluster, "spec.iam.{legacy,allowContainerRegistry}", iamAccess, unlessOneOf(nil, false)},
	{kindCluster, "spec.{iam,podIdentityWebhook,serviceAccountIssuerDiscovery}", iamAccess, nil},
	{kindGroup, "spec.role", iamAccess, unlessOneOf("Node")},
	{kindGroup, "spec.instanceMetadata.httpTokens", iamAccess, unlessOneOf("required")},
	{kindGroup, "spec.instanceMetadata.httpPutResponseHopLimit", iamAccess, unlessOneOf(1)},
	{kindGroup, "spec.iam", iamAccess, nil},

	// Authentication, authorization and auditing.
	{kopsKinds, kubeletPaths + ".anonymousAuth spec.kubeAPIServer.anonymousAuth", authentication, unlessOneOf(false)},
	{kopsKinds, kubeletPaths + ".authenticationTokenWebhook", authentication, unlessOneOf(true)},
	{kopsKinds, kubeletPaths + ".authorizationMode", authentication, unlessOneOf("Webhook")},
	{kopsKinds, kubeletPaths + ".readOnlyPort", authentication, unlessOneOf(0)},
	{kindCluster, "spec.authorization", authentication, disablesRBAC},
	{kindCluster, "spec.{authentication,sshKeyName,additionalSans} spec.kubeAPIServer.{oidc*,auth*,audit*,*Admission*,admission*,serviceAccount*,*AuthFile,clientCAFile}", authentication, nil},

	// Encryption, and where keys and backups are kept.
	{kindCluster, "spec.encryptionConfig spec.etcdClusters.*.etcdMembers.*.encryptedVolume", encryption, unlessOneOf(true)},
	{kindCluster, "spec.networking.cilium.{enableEncryption,nodeEncryption} spec.networking.calico.wireguardEnabled", encryption, unlessOneOf(true)},
	{kindCluster, "spec.{configBase,configStore,keyStore,secretStore} spec.etcdClusters.*.backups spec.etcdClusters.*.etcdMembers.*.kmsKeyId", encryption, nil},
	{kindCluster, "spec.api.loadBalancer.{sslCertificate,sslPolicy} spec.kubeAPIServer.tls*", encryption, nil},
	{kindGroup, "spec.rootVolumeEncryption", encryption, unlessOneOf(true)},
	{kindGroup, "spec.volumes", encryption, addsUnencryptedVolume},
	{kindGroup, "spec.rootVolumeEncryptionKey", encryption, nil},

	// Code that runs on nodes.
	{kindGroup, "spec.image", codeOnNodes, usesNewImage},
	{kopsKinds, "spec.{hooks,fileAssets,additionalUserData,packages,sysctlParameters,containerd,docker,assets,addons,channel}", codeOnNodes, nil},
	{kopsKinds, "spec.*.{image,*Image} spec.networking.*.{*Image,registry,imageName} spec.etcdClusters.*.image spec.etcdClusters.*.manager.image", codeOnNodes, nil},
	{kindGroup, "spec.nodeLabels[node-role.kubernetes.io/{control-plane,master,api-server}]", codeOnNodes, unlessOneOf(nil)},
	{kindCluster, "spec.etcdClusters.*.manager.env", codeOnNodes, setsUnknownEtcdVariable},

	// Harmless: versions, sizes, labels, schedules and tuning.
	{kopsKinds, `spec.{cloudLabels,rollingUpdate,warmPool} spec.nodeLabels.* spec.containerd.{version,logLevel} spec.containerd.runc.version
		` + kubeletPaths + `.{maxPods,podPidsLimit,logLevel,logFormat,eviction*,imageGC*,imageM*GCAge,kubeReserved,systemReserved,cpuCFSQuota*,cpuManagerPolicy}
		` + kubeletPaths + `.{topologyManagerPolicy,containerLogMax*,shutdownGracePeriod*,serializeImagePulls,maxParallelImagePulls,registryPullQPS,registryBurst}
		` + kubeletPaths + `.{eventQPS,eventBurst,nodeStatusUpdateFrequency,housekeepingInterval,runtimeRequestTimeout}`, harmless, nil},
	{kindCluster, `spec.{kubernetesVersion,additionalNetworkCIDRs} spec.subnets.*.{name,zone,region,cidr,ipv6CIDR}
		spec.*.` + resourceFields + ` spec.*.{logLevel,logFormat} spec.networking.*.{version,mtu,debug} spec.networking.*.` + resourceFields + ` spec.kubeDNS.nodeLocalDNS.` + resourceFields + `
		spec.api.loadBalancer.{class,crossZoneLoadBalancing,idleTimeoutSeconds}
		spec.etcdClusters.*.{name,version,heartbeatInterval,leaderElectionTimeout,cpuRequest,memoryRequest}
		spec.etcdClusters.*.manager.{backupInterval,backupRetentionDays,discoveryPollInterval,logLevel}
		spec.etcdClusters.*.etcdMembers.*.{name,instanceGroup,volumeSize,volumeType,volumeIops,volumeThroughput}
		spec.kubeAPIServer.{maxRequestsInflight,maxMutatingRequestsInflight,requestTimeout,minRequestTimeout,eventTTL,watchCache*,goawayChance}
		spec.kubeControllerManager.{concurrent*,horizontalPodAutoscaler*,kubeAPIQPS,kubeAPIBurst,nodeMonitor*,terminatedPodGCThreshold}
		spec.kubeScheduler.{qps,burst,kubeAPIQPS,kubeAPIBurst} spec.kubeProxy.conntrack* spec.kubeDNS.{replicas,cacheMax*}
		spec.clusterAutoscaler.{expander,balanceSimilarNodeGroups,scaleDown*,skipNodesWith*,newPodScaleUpDelay,maxNodeProvisionTime,cordonNodeBeforeTerminating}
		spec.nodeTerminationHandler.{enableRebalance*,enableScheduledEventDraining,enableSpotInterruptionDraining}`, harmless, nil},
	{kindGroup, `spec.{machineType,minSize,maxSize,zones,taints,autoscale,autoscalePriority,mixedInstancesPolicy,maxPrice,spotDurationInMinutes}
		spec.{capacityRebalance,instanceInterruptionBehavior,instanceProtection,maxInstanceLifetime,suspendProcesses,cpuCredits,tenancy}
		spec.{rootVolumeSize,rootVolumeType,rootVolumeIops,rootVolumeThroughput,rootVolumeOptimization,detailedInstanceMonitoring,compressUserData}`, harmless, nil},

	// Addon objects. An object with a finding in any field is reported whole; see classifyObjects.
	{workloadKinds, `metadata.labels spec.{replicas,minReadySeconds,revisionHistoryLimit,strategy,updateStrategy}
		spec.template.spec.containers.*.resources`, harmless, nil},
	{"policy/PodDisruptionBudget autoscaling/HorizontalPodAutoscaler /ConfigMap", "*", harmless, nil},
	{"/ServiceAccount", "apiVersion kind metadata.{name,namespace,labels}", harmless, nil},
}

// isExpectedInNewCluster reports whether a field needs no finding in a new cluster. A new cluster holds no data yet, and every
// manifest that kops create cluster writes has a network, stores, images and a channel. Fields that give access to the rest of
// the AWS account are still reported.
func isExpectedInNewCluster(category string, path []string) bool {
	setByKopsCreate := []string{
		"spec.image",
		"spec.channel",
		"spec.role",
		"spec.iam.allowContainerRegistry",
		"spec.sshKeyName",
		"spec.iam.useServiceAccountExternalPermissions",
		"spec.serviceAccountIssuerDiscovery.discoveryStore",
		"spec.serviceAccountIssuerDiscovery.enableAWSOIDCProvider",
		"spec.authorization",
		"spec.instanceMetadata.httpPutResponseHopLimit",
	}
	externalReferences := []string{"additionalSecurityGroups", "securityGroupOverride", "externalLoadBalancers"}

	if slices.Contains(externalReferences, path[len(path)-1]) {
		return false
	}
	return slices.Contains([]string{networkAccess, encryption, enforcement, unclassified}, category) ||
		slices.Contains(setByKopsCreate, joinPath(path))
}

// A rulePath is one expanded path of a rule, split into keys.
type rulePath struct {
	keys []string
	rule securityRule
}

var pathKey = regexp.MustCompile(`\[([^\]]*)\]|[^.\[]+`)

var rulePathsByKind = sync.OnceValue(func() map[string][]rulePath {
	byKind := map[string][]rulePath{}
	for _, rule := range securityRules {
		for _, path := range expandAlternatives(strings.Fields(rule.paths)) {
			keys := pathKey.FindAllString(path, -1)
			for i, key := range keys {
				keys[i] = strings.Trim(key, "[]")
			}
			for kind := range strings.FieldsSeq(rule.kinds) {
				byKind[kind] = append(byKind[kind], rulePath{keys, rule})
			}
		}
	}
	return byKind
})

// expandAlternatives expands braces as a shell does.
func expandAlternatives(paths []string) (expanded []string) {
	for _, path := range paths {
		head, rest, found := strings.Cut(path, "{")
		if !found {
			expanded = append(expanded, path)
			continue
		}

		alternatives, tail, _ := strings.Cut(rest, "}")
		for alternative := range strings.SplitSeq(alternatives, ",") {
			expanded = append(expanded, expandAlternatives([]string{head + alternative + tail})...)
		}
	}
	return expanded
}

// findSecurityRule returns the rule for exactly this path, if there is one. hasChildRules reports whether other rules cover
// fields below the path. Rules that start with spec.* apply only below fields that have no rule of their own, so that a
// wildcard cannot override a specific rule.
func findSecurityRule(kind string, path []string) (rule securityRule, found, hasChildRules bool) {
	var named, wildcard []rulePath
	hasOwnRule := false
	for _, candidate := range rulePathsByKind()[kind] {
		depth := min(len(candidate.keys), len(path))
		switch {
		case !slices.EqualFunc(candidate.keys[:depth], path[:depth], matchKey):
		case len(candidate.keys) > 2 && candidate.keys[1] == "*":
			wildcard = append(wildcard, candidate)
		default:
			named = append(named, candidate)
			hasOwnRule = hasOwnRule || (len(candidate.keys) <= len(path) && len(candidate.keys) <= 3)
		}
	}
	if !hasOwnRule {
		named = append(named, wildcard...)
	}

	for _, candidate := range named {
		if len(candidate.keys) == len(path) && !found {
			rule = candidate.rule
			found = true
		}
		hasChildRules = hasChildRules || len(candidate.keys) > len(path)
	}
	return rule, found, hasChildRules
}

func matchKey(pattern, key string) bool { return pattern == "*" || topology.MatchName(pattern, key) }

// unlessOneOf returns a check that reports every edit unless the new value is one of the safe ones. nil stands for a removed
// field.
func unlessOneOf(safe ...any) func(fieldEdit) string {
	return func(e fieldEdit) string {
		if containsValue(safe, e.after) {
			return ""
		}
		return e.describe()
	}
}

func containsValue(list []any, value any) bool {
	return slices.ContainsFunc(list, func(item any) bool { return reflect.DeepEqual(item, value) })
}

// addedItems returns the list items that are in e.after but not in e.before.
func (e fieldEdit) addedItems() []any {
	return slices.DeleteFunc(slices.Clone(asList(e.after)), func(item any) bool {
		return item == nil || containsValue(asList(e.before), item)
	})
}

// addsItems returns a summary if the list gains an item, and "" otherwise.
func addsItems(e fieldEdit) string {
	added := e.addedItems()
	if len(added) == 0 {
		return ""
	}
	if name, ok := added[0].(string); ok && len(added) == 1 {
		return strings.TrimPrefix(joinPath(e.path), "spec.") + " gains " + redactText(name)
	}
	return e.describe()
}

// addsEntries returns a summary if a comma-separated string gains an entry, and "" otherwise.
func addsEntries(e fieldEdit) string {
	entries := func(value any) []string {
		text, _ := value.(string)
		return strings.Fields(strings.ReplaceAll(text, ",", " "))
	}

	if slices.ContainsFunc(entries(e.after), func(entry string) bool { return !slices.Contains(entries(e.before), entry) }) {
		return e.describe()
	}
	return ""
}

// opensToNewSources returns a check for a list of CIDRs and prefix lists. The check reports the sources that were not allowed
// before. subject starts the summary, as in "SSH is".
func opensToNewSources(subject string) func(fieldEdit) string {
	return func(e fieldEdit) string {
		var sources []string
		for _, item := range e.addedItems() {
			source, err := netip.ParsePrefix(fmt.Sprint(item))
			if err != nil || !slices.ContainsFunc(asList(e.before), func(old any) bool {
				wide := parseCIDR(fmt.Sprint(old))
				return wide.Contains(source.Addr()) && wide.Bits() <= source.Bits()
			}) {
				sources = append(sources, fmt.Sprint(item))
			}
		}
		if len(sources) == 0 {
			return ""
		}

		// List the widest ranges first, because the summary may be truncated.
		slices.SortStableFunc(sources, func(a, b string) int { return parseCIDR(a).Bits() - parseCIDR(b).Bits() })
		return subject + " opened to " + strings.Join(sources, ", ")
	}
}

// makesSubnetPublic returns a summary if an existing subnet changes to any type but Private. New subnets are not reported,
// because joinsPublicSubnet reports the groups that use them.
func makesSubnetPublic(e fieldEdit) string {
	if e.before == nil || e.after == "Private" {
		return ""
	}
	return e.describe()
}

// joinsPublicSubnet returns a summary if a group is placed in a public subnet. It returns "" if the group was already in a
// public subnet, or if it is new and is compared with an existing group that is.
func joinsPublicSubnet(e fieldEdit) string {
	findPublicSubnet := func(m parsedManifests, names any) string {
		for _, subnet := range asList(valueAt(m.cluster, "spec", "subnets")) {
			subnetType := stringAt(subnet, "type")
			isPublic := subnetType != "Private" && subnetType != "DualStack"
			if isPublic && containsValue(asList(names), stringAt(subnet, "name")) {
				return stringAt(subnet, "name")
			}
		}
		return ""
	}

	if subnet := findPublicSubnet(e.want, e.after); subnet != "" && findPublicSubnet(e.have, e.before) == "" {
		return "Nodes of " + e.owner + " are placed in the public subnet " + subnet
	}
	return ""
}

// disablesRBAC returns a summary unless spec.authorization becomes exactly RBAC. Without spec.authorization, kops allows every
// request.
func disablesRBAC(e fieldEdit) string {
	if reflect.DeepEqual(e.after, map[string]any{"rbac": map[string]any{}}) {
		return ""
	}
	return "RBAC is switched off: every authenticated user may do everything"
}

// addsUnencryptedVolume returns a summary if a group gains an additional volume that is unencrypted or names its own KMS key. A
// device whose encryption settings have not changed is not reported.
func addsUnencryptedVolume(e fieldEdit) string {
	for _, volume := range e.addedItems() {
		key := valueAt(volume, "key")
		encrypted := valueAt(volume, "encrypted")
		sameEncryption := slices.ContainsFunc(asList(e.before), func(old any) bool {
			return stringAt(old, "device") == stringAt(volume, "device") &&
				reflect.DeepEqual([]any{valueAt(old, "key"), valueAt(old, "encrypted")}, []any{key, encrypted})
		})
		if !sameEncryption && (key != nil || encrypted != true) {
			return "Volume " + stringAt(volume, "device") + " of " + e.owner + " is not encrypted, or uses another key"
		}
	}
	return ""
}

// usesNewImage returns a summary of an image change. It returns "" for a new group whose image the cluster already runs.
func usesNewImage(e fieldEdit) string {
	for _, group := range e.have.groups {
		if e.isNew && reflect.DeepEqual(valueAt(group, "spec", "image"), e.after) {
			return ""
		}
	}
	if e.after == nil {
		return e.describe()
	}

	// The summary leaves out the group, so that one image in several groups is one warning. A long image name loses its
	// middle, because it begins with the owner and ends with the version.
	const head, tail = 20, 52
	image := []rune(fmt.Sprint(e.after))
	if len(image) > head+tail+1 {
		image = slices.Concat(image[:head], []rune{'…'}, image[len(image)-tail:])
	}
	return "Nodes boot another image: " + string(image)
}

var etcdTuning = regexp.MustCompile(`^ETCD_(QUOTA_BACKEND_BYTES|AUTO_COMPACTION_(MODE|RETENTION)|SNAPSHOT_COUNT|MAX_REQUEST_BYTES|HEARTBEAT_INTERVAL|ELECTION_TIMEOUT|MANAGER_(HOURLY|DAILY)_BACKUPS_RETENTION)$`)

// setsUnknownEtcdVariable returns a summary if an environment variable changes that is not known to only tune etcd. Other
// variables can disable etcd's client authentication.
func setsUnknownEtcdVariable(e fieldEdit) string {
	removed := fieldEdit{before: e.after, after: e.before}.addedItems()
	if slices.ContainsFunc(append(e.addedItems(), removed...), func(v any) bool { return !etcdTuning.MatchString(stringAt(v, "name")) }) {
		return e.describe()
	}
	return ""
}

// widensPolicy returns a summary if the IAM statements of a role allow something new, no longer deny something, or cannot be
// analyzed. Otherwise it returns "".
func widensPolicy(e fieldEdit) string {
	role := "The IAM role " + e.path[len(e.path)-1]
	have, haveOK := readStatements(e.before)
	want, wantOK := readStatements(e.after)
	if !wantOK || (!haveOK && e.after != nil) {
		return role + " gets other policy statements"
	}

	var gained []string
	for _, g := range want {
		if !g.deny && !slices.ContainsFunc(have, func(h grant) bool { return h.covers(g) }) {
			gained = append(gained, g.action+" on "+g.resource)
		}
	}
	if len(gained) > 0 {
		slices.Sort(gained) // wildcards sort first
		return role + " is allowed " + strings.Join(slices.Compact(gained), ", ")
	}

	for _, g := range have {
		if g.deny && !slices.ContainsFunc(want, func(w grant) bool { return w.covers(g) }) {
			return role + " is no longer denied " + g.action
		}
	}
	if !haveOK {
		return role + " loses its policy statements"
	}
	return ""
}

// readStatements parses a JSON list of IAM statements into grants. ok is false for invalid JSON, and for a statement with a key
// that a grant cannot represent. That includes other spellings: kops ignores the case of keys, so "effect" would override
// "Effect".
func readStatements(value any) (grants []grant, ok bool) {
	if value == nil {
		return nil, true
	}

	var statements []map[string]any
	document := fmt.Sprint(value)
	if json.Unmarshal([]byte(document), &statements) != nil {
		return nil, false
	}

	for _, s := range statements {
		for key := range s {
			if !slices.Contains([]string{"Sid", "Effect", "Action", "Resource", "Condition"}, key) {
				return nil, false
			}
		}
	}
	return parseGrants(`{"Statement":` + document + `}`), true
}
