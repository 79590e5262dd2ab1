package desired

import (
	"path"
	"slices"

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
var rules = slices.Concat(clusterRules, annotationRules, networkRules, etcdRules, groupRules, scalingRules, awsRules)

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
	checkObjects(docs, r)
}

// checkObjects reports addons whose cluster cannot be determined. Addons have no cluster label; see [ownerOf].
func checkObjects(docs kopsspec.Documents, r *report) {
	for _, o := range docs.Objects {
		if _, ok := ownerOf(o, docs.Clusters); !ok {
			r.errorf(o.Source, "",
				"the %s is for the cluster that is described beside it, and there is not exactly one; put it into the file of its cluster",
				o.Kind)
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
