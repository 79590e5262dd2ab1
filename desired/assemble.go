package desired

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// assembleManifests decodes the files and groups their documents by cluster. It adds to r the decoding problems, and an error for
// each document that belongs to no cluster. store is the default state store for clusters without configBase.
func assembleManifests(store string, files []File, schemaOf SchemaFunc, r *report) []manifest {
	docs, problems := decodeFiles(files, schemaOf)
	r.add(problems...)
	checkOwners(docs, r)

	fileHasErrors := map[string]bool{}
	for _, problem := range problems {
		if isError(problem) {
			fileHasErrors[problem.File] = true
		}
	}

	var manifests []manifest
	for _, cluster := range docs.Clusters {
		m := newManifest(withDefaultConfigBase(store, cluster), docs)
		m.hasDecodeErrors = slices.ContainsFunc(m.sources(), func(s kopsspec.Source) bool { return fileHasErrors[s.At("").File] })
		manifests = append(manifests, m)
	}
	return manifests
}

// withDefaultConfigBase sets spec.configBase to STORE/NAME if the manifest has none and store is not empty.
func withDefaultConfigBase(store string, cluster kopsspec.Cluster) kopsspec.Cluster {
	if store == "" || cluster.Spec.ConfigBase != "" {
		return cluster
	}

	cluster.Spec.ConfigBase = strings.TrimSuffix(store, "/") + "/" + cluster.Name()

	spec := map[string]any{} // the document may have none
	maps.Copy(spec, cluster.Raw)
	spec["configBase"] = cluster.Spec.ConfigBase
	cluster.Raw = spec
	return cluster
}

// newManifest collects the instance groups, SSH keys and addons of a cluster, and derives its region from the first zone.
func newManifest(cluster kopsspec.Cluster, docs kopsspec.Documents) manifest {
	m := manifest{
		Cluster: cluster,
		groups:  filterByCluster(cluster, docs.InstanceGroups),
		sshKeys: filterByCluster(cluster, docs.SSHCredentials),
	}

	for _, addon := range docs.Objects {
		if owner, ok := ownerOf(addon, docs.Clusters); ok && owner == cluster.Name() {
			m.addons = append(m.addons, addon)
		}
	}

	if i := slices.IndexFunc(cluster.Spec.Subnets, func(s kopsspec.Subnet) bool { return s.Zone != "" }); i >= 0 {
		m.region = regionOf(cluster.Spec.Subnets[i].Zone)
	}
	return m
}

// filterByCluster returns the documents whose cluster label names c.
func filterByCluster[T interface{ Cluster() string }](c kopsspec.Cluster, all []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(t T) bool { return t.Cluster() != c.Name() })
}

// regionOf returns the region of an availability zone, such as us-east-1 for us-east-1a.
func regionOf(zone string) string {
	return strings.TrimRight(zone, "abcdefghijklmnopqrstuvwxyz")
}
