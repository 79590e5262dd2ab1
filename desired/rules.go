package desired

import (
	"path"

	"github.com/quorate/quorate/desired/kopsspec"
)

// A rule validates one aspect of a cluster's manifests. Its name states what is true of a valid manifest. A rule does not
// report what another rule already reports, so that one mistake produces one problem.
type rule struct {
	name  string
	check func(manifest, *report)
}

// rules are the checks that kops lacks. kops validates every manifest too, so its checks are not repeated here. The rules reject
// what would harm a cluster, and what AWS would only reject once harm is done.
var rules = []rule{
	{name: "the cluster's name is a DNS name", check: clusterNameRule},
	{name: "the cloud is AWS", check: cloudRule},
	{name: "the Kubernetes version is well-formed", check: versionRule},
	{name: "the version of kops is tested", check: kopsVersionRule},
	{name: "the state store is a bucket", check: stateStoreRule},
	{name: "locations are remote", check: locationRule},
	{name: "file assets and hooks reach a node", check: assetRoleRule},
	{name: "there is a network plugin", check: pluginRule},
	{name: "the API does not use a Classic Load Balancer", check: loadBalancerRule},
	{name: "the hosted zone is valid and DNS names are unique", check: recordRule},
	{name: "there is one readable SSH key", check: sshKeyRule},
	{name: "annotations for Quorate are known and well-formed", check: annotationRule},

	{name: "all subnets have valid zones in one region", check: zoneRule},
	{name: "CIDRs have valid sizes and do not overlap", check: cidrRule},
	{name: "the service range is not too large for the API server", check: serviceRangeRule},
	{name: "networkID is set if all subnets already exist", check: existingSubnetsRule},
	{name: "NAT gateways do not share a public IP", check: publicIPRule},
	{name: "nodes can download what they boot from", check: internetRule},
	{name: "access lists have no duplicates", check: accessRule},

	{name: "there is an etcd cluster main", check: etcdMainRule},
	{name: "etcd has at most seven members", check: etcdCountRule},
	{name: "etcd members run on control-plane nodes", check: etcdMemberRule},
	{name: "no two members share an instance", check: etcdSpreadRule},
	{name: "etcd clusters do not share a backup store", check: etcdBackupRule},
	{name: "control-plane nodes are spread over zones", check: etcdZoneRule},

	{name: "group names are valid and unique", check: groupNameRule},
	{name: "a control-plane group is one instance in one zone", check: controlPlaneRule},
	{name: "a cluster stops as a whole", check: stopRule},
	{name: "instance types are known", check: machineTypeRule},
	{name: "AWS cannot terminate control-plane nodes on its own", check: controlPlaneTerminationRule},
	{name: "a group has an image", check: imageRule},
	{name: "Karpenter is enabled if a group uses it", check: karpenterRule},
	{name: "labels and taints are valid in Kubernetes", check: labelRule},
	{name: "instances can be replaced", check: suspendRule},
	{name: "only groups without etcd members scale", check: scalingRoleRule},
	{name: "a group with a CPU target has room to scale", check: scalingRangeRule},

	// Of what AWS refuses, these have only what it would refuse too late: when an instance is already terminated, or an etcd
	// volume retired.
	{name: "cloudLabels do not override kops's tags", check: tagRule},
	{name: "cloudLabels are tags that AWS allows", check: tagLimitsRule},
	{name: "labels and taints fit into the keys of tags", check: labelTagRule},
	{name: "ARNs are valid in the cluster's partition and region", check: arnRule},
	{name: "KMS keys are in the cluster's region", check: kmsKeyRule},
	{name: "volumes are within the limits of EBS", check: diskRule},
	{name: "additional volumes have valid, unique device names", check: deviceRule},
	{name: "maxPrice is a positive number", check: maxPriceRule},
	{name: "sizes are not negative", check: minSizeRule},
}

// checkOwners reports documents that belong to no cluster, and clusters with a missing or duplicate name.
func checkOwners(docs kopsspec.Documents, r *report) {
	clusters := map[string]kopsspec.Position{}
	for _, cluster := range docs.Clusters {
		if cluster.Name() == "" {
			r.errorf(cluster.Source, "metadata.name", "the cluster has no name; give it its DNS name")
			continue
		}
		if first, isDuplicate := clusters[cluster.Name()]; isDuplicate {
			r.errorf(cluster.Source, "metadata.name",
				"cluster %s is already described at %s:%d; keep one of the two",
				cluster.Name(), first.File, first.Line)
			continue
		}
		clusters[cluster.Name()] = cluster.Source.At("metadata.name")
	}

	for _, group := range docs.InstanceGroups {
		checkOwner("instance group", group.Cluster(), group.Source, clusters, r)
	}
	for _, key := range docs.SSHCredentials {
		checkOwner("SSH credential", key.Cluster(), key.Source, clusters, r)
	}

	// Addons have no cluster label.
	for _, addon := range docs.Objects {
		if _, ok := ownerOf(addon, docs.Clusters); !ok {
			r.errorf(addon.Source, "",
				"the %s is for the cluster that is described beside it, and there is not exactly one; put it into the file of its cluster",
				addon.Kind)
		}
	}
}

// ownerOf returns the name of the cluster that an addon belongs to: the cluster in the same file or, if the file has none, in
// the same folder. It reports false unless there is exactly one.
func ownerOf(addon kopsspec.Object, clusters []kopsspec.Cluster) (string, bool) {
	addonFile := addon.Source.At("").File

	var inFile, inFolder []string
	for _, cluster := range clusters {
		clusterFile := cluster.Source.At("").File
		if clusterFile == addonFile {
			inFile = append(inFile, cluster.Name())
		}
		if path.Dir(clusterFile) == path.Dir(addonFile) {
			inFolder = append(inFolder, cluster.Name())
		}
	}

	candidates := inFile
	if len(candidates) == 0 {
		candidates = inFolder
	}
	if len(candidates) != 1 {
		return "", false
	}
	return candidates[0], true
}

// checkOwner reports a document whose cluster label is missing or names an unknown cluster. The latter is not reported if the
// folder has an unreadable document, which may be that cluster.
func checkOwner(kind, cluster string, source kopsspec.Source, clusters map[string]kopsspec.Position, r *report) {
	const label = `metadata.labels["` + kopsspec.ClusterLabel + `"]`
	if cluster == "" {
		r.errorf(source, label, "the %s belongs to no cluster; add the label %s with the cluster's name", kind, kopsspec.ClusterLabel)
		return
	}

	_, exists := clusters[cluster]
	folder := path.Dir(source.At("").File)
	if !exists && !r.hasUnreadableDocument(folder) {
		r.errorf(source, label, "there is no cluster %s in these files; correct the label or add the Cluster document", cluster)
	}
}
