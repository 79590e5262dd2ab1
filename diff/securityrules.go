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

// The values of [SecurityFinding.Category]. A harmless field gives no finding.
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

// securityCategories is the order of findings.
var securityCategories = []string{networkAccess, iamAccess, privilegedObject, authentication, encryption, codeOnNodes, enforcement, unclassified}

const kindCluster, kindGroup = "Cluster", "InstanceGroup"

// A securityRule classifies fields, with all that is below them.
type securityRule struct {
	// kinds and paths are separated by spaces. In a path, {a,b} stands for each alternative, and * for any text in one key or in
	// the name of a list item. A key with dots is written in brackets.
	kinds, paths string
	category     string
	// check returns the summary of a finding, or "" if the edit narrows access. Without one, every edit is a finding.
	check func(fieldEdit) string
}

const (
	kopsKinds = kindCluster + " " + kindGroup
	// Addon objects are known by API group and kind.
	workloadKinds = "apps/Deployment apps/StatefulSet apps/DaemonSet"
	resources     = "{cpuRequest,memoryRequest,cpuLimit,memoryLimit}"
	kubelets      = "spec.{kubelet,masterKubelet}"
)

// securityRules is the one table of what is security-sensitive. A field that no row covers is unclassified, and so is sensitive.
// The longest matching path decides, and among those the first. Names are those of kops.k8s.io/v1alpha2.
var securityRules = []securityRule{
	// Metadata.
	{kopsKinds, "metadata.annotations[quorate.dev/follow-image]", codeOnNodes, unlessOneOf(nil, "false")},
	{kindCluster, "metadata.annotations[quorate.dev/verify-backups]", encryption, unlessOneOf(nil, "false")}, // the service then reads all Secrets
	{kindCluster, "metadata.annotations[quorate.dev/restore]", authentication, unlessOneOf(nil)},             // revoked tokens and roles return
	{kopsKinds, "metadata.annotations[quorate.dev/drift]", enforcement, unlessOneOf(nil, "fix")},
	{kopsKinds, "metadata.annotations[quorate.dev/{lifecycle-overrides,share}]", enforcement, addsEntries},
	{kopsKinds, `metadata.annotations[quorate.dev/{alarms-topic,allow-downtime,cloud-only,confirm,deletion,drain-force-after,drain-unmanaged}]
		metadata.annotations[quorate.dev/{drift-schedule,ignore-health,kops-version,max-instance-age,parallel-groups,paused,prune}]
		metadata.annotations[quorate.dev/{etcd-defrag-schedule,etcd-defrag-threshold,replace-volume}]
		metadata.annotations[quorate.dev/{ready-within,refresh-image,remove-unmanaged,roll-at,scaling-cpu-target,scaling-schedule}]
		metadata.annotations[quorate.dev/{snapshot-max-age,upgrade-steps}]`, harmless, nil},
	{kopsKinds, "metadata.annotations[{quorate.dev/*,*kops.*}]", unclassified, nil},
	{kopsKinds, "apiVersion kind metadata.{name,labels,generation,creationTimestamp} metadata.annotations.*", harmless, nil},

	// Network access.
	{kindCluster, "spec.sshAccess", networkAccess, opens("SSH is")},
	{kindCluster, "spec.kubernetesApiAccess", networkAccess, opens("The Kubernetes API is")},
	{kindCluster, "spec.nodePortAccess", networkAccess, opens("Node ports are")},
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
	{kopsKinds, kubelets + ".anonymousAuth spec.kubeAPIServer.anonymousAuth", authentication, unlessOneOf(false)},
	{kopsKinds, kubelets + ".authenticationTokenWebhook", authentication, unlessOneOf(true)},
	{kopsKinds, kubelets + ".authorizationMode", authentication, unlessOneOf("Webhook")},
	{kopsKinds, kubelets + ".readOnlyPort", authentication, unlessOneOf(0)},
	{kindCluster, "spec.authorization", authentication, leavesRBAC},
	{kindCluster, "spec.{authentication,sshKeyName,additionalSans} spec.kubeAPIServer.{oidc*,auth*,audit*,*Admission*,admission*,serviceAccount*,*AuthFile,clientCAFile}", authentication, nil},

	// Encryption, and where keys and backups are kept.
	{kindCluster, "spec.encryptionConfig spec.etcdClusters.*.etcdMembers.*.encryptedVolume", encryption, unlessOneOf(true)},
	{kindCluster, "spec.networking.cilium.{enableEncryption,nodeEncryption} spec.networking.calico.wireguardEnabled", encryption, unlessOneOf(true)},
	{kindCluster, "spec.{configBase,configStore,keyStore,secretStore} spec.etcdClusters.*.backups spec.etcdClusters.*.etcdMembers.*.kmsKeyId", encryption, nil},
	{kindCluster, "spec.api.loadBalancer.{sslCertificate,sslPolicy} spec.kubeAPIServer.tls*", encryption, nil},
	{kindGroup, "spec.rootVolumeEncryption", encryption, unlessOneOf(true)},
	{kindGroup, "spec.volumes", encryption, addsPlainVolume},
	{kindGroup, "spec.rootVolumeEncryptionKey", encryption, nil},

	// Code that runs on nodes.
	{kindGroup, "spec.image", codeOnNodes, bringsImage},
	{kopsKinds, "spec.{hooks,fileAssets,additionalUserData,packages,sysctlParameters,containerd,docker,assets,addons,channel}", codeOnNodes, nil},
	{kopsKinds, "spec.*.{image,*Image} spec.networking.*.{*Image,registry,imageName} spec.etcdClusters.*.image spec.etcdClusters.*.manager.image", codeOnNodes, nil},
	{kindGroup, "spec.nodeLabels[node-role.kubernetes.io/{control-plane,master,api-server}]", codeOnNodes, unlessOneOf(nil)},
	{kindCluster, "spec.etcdClusters.*.manager.env", codeOnNodes, setsUnknownEtcdVariable},

	// Harmless: versions, sizes, labels, schedules and tuning.
	{kopsKinds, `spec.{cloudLabels,rollingUpdate,warmPool} spec.nodeLabels.* spec.containerd.{version,logLevel} spec.containerd.runc.version
		` + kubelets + `.{maxPods,podPidsLimit,logLevel,logFormat,eviction*,imageGC*,imageM*GCAge,kubeReserved,systemReserved,cpuCFSQuota*,cpuManagerPolicy}
		` + kubelets + `.{topologyManagerPolicy,containerLogMax*,shutdownGracePeriod*,serializeImagePulls,maxParallelImagePulls,registryPullQPS,registryBurst}
		` + kubelets + `.{eventQPS,eventBurst,nodeStatusUpdateFrequency,housekeepingInterval,runtimeRequestTimeout}`, harmless, nil},
	{kindCluster, `spec.{kubernetesVersion,additionalNetworkCIDRs} spec.subnets.*.{name,zone,region,cidr,ipv6CIDR}
		spec.*.` + resources + ` spec.*.{logLevel,logFormat} spec.networking.*.{version,mtu,debug} spec.networking.*.` + resources + ` spec.kubeDNS.nodeLocalDNS.` + resources + `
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

// setByKopsCreate reports the fields that are no finding in a new cluster. It holds no data yet, and every manifest that
// kops create cluster writes has a network, stores, images and a channel. What can reach the rest of the account is still reported.
func setByKopsCreate(category string, path []string) bool {
	usual := []string{"spec.image", "spec.channel", "spec.role", "spec.iam.allowContainerRegistry", "spec.sshKeyName",
		"spec.iam.useServiceAccountExternalPermissions", "spec.serviceAccountIssuerDiscovery.discoveryStore", "spec.serviceAccountIssuerDiscovery.enableAWSOIDCProvider",
		"spec.authorization", "spec.instanceMetadata.httpPutResponseHopLimit"}
	borrowed := []string{"additionalSecurityGroups", "securityGroupOverride", "externalLoadBalancers"}
	if slices.Contains(borrowed, path[len(path)-1]) {
		return false
	}
	return slices.Contains([]string{networkAccess, encryption, enforcement, unclassified}, category) || slices.Contains(usual, joinPath(path))
}

// A rulePath is one path of a rule, for one kind.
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

// findSecurityRule returns the rule of exactly this path. deeper says that rules name fields below it. A path that begins with
// spec.* reaches only into fields that have no rule of their own, so that it cannot make an exception to one.
func findSecurityRule(kind string, path []string) (rule securityRule, found, deeper bool) {
	var named, wildcard []rulePath
	hasOwnRule := false
	for _, p := range rulePathsByKind()[kind] {
		n := min(len(p.keys), len(path))
		switch {
		case !slices.EqualFunc(p.keys[:n], path[:n], matchKey):
		case len(p.keys) > 2 && p.keys[1] == "*":
			wildcard = append(wildcard, p)
		default:
			named = append(named, p)
			hasOwnRule = hasOwnRule || len(p.keys) <= len(path) && len(p.keys) <= 3
		}
	}
	if !hasOwnRule {
		named = append(named, wildcard...)
	}
	for _, p := range named {
		if len(p.keys) == len(path) && !found {
			rule = p.rule
			found = true
		}
		deeper = deeper || len(p.keys) > len(path)
	}
	return rule, found, deeper
}

func matchKey(pattern, key string) bool { return pattern == "*" || topology.MatchName(pattern, key) }

// unlessOneOf accepts the given new values; nil stands for a field that is removed.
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

// addedItems are the items of a list that it did not have before.
func (e fieldEdit) addedItems() []any {
	return slices.DeleteFunc(slices.Clone(asList(e.after)), func(item any) bool { return item == nil || containsValue(asList(e.before), item) })
}

// addsItems accepts a list that only loses items.
func addsItems(e fieldEdit) string {
	added := e.addedItems()
	if len(added) == 0 {
		return ""
	}
	if name, is := added[0].(string); is && len(added) == 1 {
		return strings.TrimPrefix(joinPath(e.path), "spec.") + " gains " + redactText(name)
	}
	return e.describe()
}

// addsEntries is addsItems for a text with commas.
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

// opens accepts a list of CIDRs and prefix lists in which each source was allowed before.
func opens(subject string) func(fieldEdit) string {
	return func(e fieldEdit) string {
		var sources []string
		for _, item := range e.addedItems() {
			source, err := netip.ParsePrefix(fmt.Sprint(item))
			if err != nil || !slices.ContainsFunc(asList(e.before), func(old any) bool {
				wide := rangeOf(fmt.Sprint(old))
				return wide.Contains(source.Addr()) && wide.Bits() <= source.Bits()
			}) {
				sources = append(sources, fmt.Sprint(item))
			}
		}
		if len(sources) == 0 {
			return ""
		}
		// The widest first: the summary may be cut.
		slices.SortStableFunc(sources, func(a, b string) int { return rangeOf(a).Bits() - rangeOf(b).Bits() })
		return subject + " opened to " + strings.Join(sources, ", ")
	}
}

// makesSubnetPublic accepts a new subnet of any type: joinsPublicSubnet reports the groups that use it.
func makesSubnetPublic(e fieldEdit) string {
	if e.before == nil || e.after == "Private" {
		return ""
	}
	return e.describe()
}

// joinsPublicSubnet accepts any subnet for a group that is in a public one already, and a new group beside one that is.
func joinsPublicSubnet(e fieldEdit) string {
	public := func(m parsedManifests, names any) string {
		for _, subnet := range asList(valueAt(m.cluster, "spec", "subnets")) {
			if kind := textAt(subnet, "type"); containsValue(asList(names), textAt(subnet, "name")) && kind != "Private" && kind != "DualStack" {
				return textAt(subnet, "name")
			}
		}
		return ""
	}
	if subnet := public(e.want, e.after); subnet != "" && public(e.have, e.before) == "" {
		return "Nodes of " + e.owner + " are placed in the public subnet " + subnet
	}
	return ""
}

// leavesRBAC accepts only RBAC: without spec.authorization, kops allows every request.
func leavesRBAC(e fieldEdit) string {
	if reflect.DeepEqual(e.after, map[string]any{"rbac": map[string]any{}}) {
		return ""
	}
	return "RBAC is switched off: every authenticated user may do everything"
}

// addsPlainVolume accepts additional volumes that are encrypted with a key that was in use, or that were not encrypted before either.
func addsPlainVolume(e fieldEdit) string {
	for _, volume := range e.addedItems() {
		key := valueAt(volume, "key")
		encrypted := valueAt(volume, "encrypted")
		asBefore := slices.ContainsFunc(asList(e.before), func(old any) bool {
			return textAt(old, "device") == textAt(volume, "device") && reflect.DeepEqual([]any{valueAt(old, "key"), valueAt(old, "encrypted")}, []any{key, encrypted})
		})
		if !asBefore && (key != nil || encrypted != true) {
			return "Volume " + textAt(volume, "device") + " of " + e.owner + " is not encrypted, or uses another key"
		}
	}
	return ""
}

// bringsImage accepts a new group with an image that the cluster runs already.
func bringsImage(e fieldEdit) string {
	for _, group := range e.have.groups {
		if e.isNew && reflect.DeepEqual(valueAt(group, "spec", "image"), e.after) {
			return ""
		}
	}
	if e.after == nil {
		return e.describe()
	}
	return fmt.Sprintf("Nodes of %s boot another image: %v", e.owner, e.after)
}

var etcdTuning = regexp.MustCompile(`^ETCD_(QUOTA_BACKEND_BYTES|AUTO_COMPACTION_(MODE|RETENTION)|SNAPSHOT_COUNT|MAX_REQUEST_BYTES|HEARTBEAT_INTERVAL|ELECTION_TIMEOUT|MANAGER_(HOURLY|DAILY)_BACKUPS_RETENTION)$`)

// setsUnknownEtcdVariable accepts variables that only tune etcd. Others can switch off its client authentication.
func setsUnknownEtcdVariable(e fieldEdit) string {
	removed := fieldEdit{before: e.after, after: e.before}.addedItems()
	if slices.ContainsFunc(append(e.addedItems(), removed...), func(v any) bool { return !etcdTuning.MatchString(textAt(v, "name")) }) {
		return e.describe()
	}
	return ""
}

// widensPolicy accepts IAM statements that allow nothing new and deny all that was denied.
func widensPolicy(e fieldEdit) string {
	role := "The IAM role " + e.path[len(e.path)-1]
	have, haveRead := readStatements(e.before)
	want, wantRead := readStatements(e.after)
	if !wantRead || !haveRead && e.after != nil {
		return role + " gets other policy statements"
	}
	var gained []string
	for _, g := range want {
		if !g.deny && !slices.ContainsFunc(have, func(h grant) bool { return h.covers(g) }) {
			gained = append(gained, g.action+" on "+g.resource)
		}
	}
	if len(gained) > 0 {
		slices.Sort(gained) // * comes first
		return role + " is allowed " + strings.Join(slices.Compact(gained), ", ")
	}
	for _, g := range have {
		if g.deny && !slices.ContainsFunc(want, func(w grant) bool { return w.covers(g) }) {
			return role + " is no longer denied " + g.action
		}
	}
	if !haveRead {
		return role + " loses its policy statements"
	}
	return ""
}

// readStatements is not ok for statements that grants cannot describe. kops reads keys in any case, so "effect" would override "Effect".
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
	return grantsOf(`{"Statement":` + document + `}`), true
}
