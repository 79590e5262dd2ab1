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
	for _, c := range docs.Clusters {
		if c.Name() == "" {
			r.errorf(c.Source, "metadata.name", "the cluster has no name; give it its DNS name")
			continue
		}
		if first, isDuplicate := clusters[c.Name()]; isDuplicate {
			r.errorf(c.Source, "metadata.name",
				"cluster %s is already described at %s:%d; keep one of the two",
				c.Name(), first.File, first.Line)
			continue
		}
		clusters[c.Name()] = c.Source.At("metadata.name")
	}

	for _, g := range docs.InstanceGroups {
		checkOwner("instance group", g.Cluster(), g.Source, clusters, r)
	}
	for _, k := range docs.SSHCredentials {
		checkOwner("SSH credential", k.Cluster(), k.Source, clusters, r)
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
func ownerOf(o kopsspec.Object, clusters []kopsspec.Cluster) (string, bool) {
	file := o.Source.At("").File
	for _, isInScope := range []func(string) bool{
		func(other string) bool { return other == file },
		func(other string) bool { return path.Dir(other) == path.Dir(file) },
	} {
		var names []string
		for _, c := range clusters {
			if isInScope(c.Source.At("").File) {
				names = append(names, c.Name())
			}
		}
		if len(names) > 0 {
			return names[0], len(names) == 1
		}
	}
	return "", false
}

// checkOwner reports a document whose cluster label is missing or names an unknown cluster. The latter is not reported if the
// folder has an unreadable document, which may be that cluster.
func checkOwner(kind, cluster string, s kopsspec.Source, clusters map[string]kopsspec.Position, r *report) {
	const label = `metadata.labels["` + kopsspec.ClusterLabel + `"]`
	if cluster == "" {
		r.errorf(s, label, "the %s belongs to no cluster; add the label %s with the cluster's name", kind, kopsspec.ClusterLabel)
	} else if _, ok := clusters[cluster]; !ok && !r.hasUnreadableDocument(path.Dir(s.At("").File)) {
		r.errorf(s, label, "there is no cluster %s in these files; correct the label or add the Cluster document", cluster)
	}
}
