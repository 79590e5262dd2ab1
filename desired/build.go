package desired

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// File is a manifest file. Its name appears in problems, and decides which cluster an addon belongs to.
type File struct {
	Name string
	Data []byte
}

// A ValidateFunc validates a cluster by rules outside this package, usually by running kops. It returns the cluster, to which it
// may add, and any problems. hasErrors is true if the cluster has already failed validation.
type ValidateFunc func(c Cluster, hasErrors bool) (Cluster, []Problem)

// Build reads the manifests of any number of clusters. It returns the clusters that have no error, sorted by name, and the
// problems of all files, in the order of [kopsspec.SortProblems]. A warning does not exclude a cluster.
func Build(files []File) ([]Cluster, []Problem) { return BuildChecked("", files, nil, nil) }

// BuildChecked is like [Build], with further inputs, each of which may be zero:
//
//   - store is the state store, such as s3://BUCKET, of clusters without configBase.
//   - schemaOf makes it report the fields that kops does not know, or that have the wrong type.
//   - validate checks each cluster further. Its problems are returned too, except at positions that already have an error. It
//     is not called for a cluster that is unsafe for kops to read, such as one that names a local path.
func BuildChecked(store string, files []File, schemaOf SchemaFunc, validate ValidateFunc) ([]Cluster, []Problem) {
	var r report
	var clusters []Cluster
	for _, m := range assembleManifests(store, files, schemaOf, &r) {
		before := len(r.problems)
		for _, rule := range rules {
			rule.check(m, &r)
		}

		cluster := m.toCluster()
		hasErrors := slices.ContainsFunc(r.problems[before:], isError) || m.hasDecodeErrors

		// kops runs in spite of errors, so that the author learns of all problems at once.
		if validate != nil && m.Spec.CloudProvider == cloudProviderAWS && m.isSafeForKops() {
			var externalProblems []Problem
			cluster, externalProblems = validate(cluster, hasErrors)
			r.addUnlessDuplicate(externalProblems)
			hasErrors = hasErrors || len(externalProblems) > 0
		}
		if isRendered := cluster.Topology.Len() > 0; isRendered {
			cluster.warnOfRefusedTags(&r)
			cluster.warnOfUnsupportedKubernetes(&r)
		}

		if !hasErrors {
			clusters = append(clusters, cluster)
		}
	}

	kopsspec.SortProblems(r.problems)
	slices.SortFunc(clusters, func(a, b Cluster) int { return cmp.Compare(a.Name, b.Name) })
	return clusters, slices.Compact(r.problems)
}

// toCluster converts a manifest to a [Cluster] that has no topology yet.
func (m manifest) toCluster() Cluster {
	return Cluster{
		Name:              m.Name(),
		File:              m.Source.At("").File,
		Region:            m.region,
		Digest:            m.digest(),
		SpecDigest:        m.specDigest(),
		UnsizedDigest:     m.unsizedDigest(),
		UntaggedDigest:    m.untaggedDigest(),
		Policy:            m.readPolicy(),
		Rolling:           m.rollingUpdates(),
		KubernetesVersion: m.Spec.KubernetesVersion,
		UpgradeSteps:      m.upgradeSteps(),
		ConfigBase:        m.Spec.ConfigBase,
		API:               m.apiName(),
		manifest:          m,
	}
}

// apiName returns the DNS name of the API that kops writes into a kubeconfig, or "" for a cluster without DNS records.
func (m manifest) apiName() string {
	if !m.publishesDNS() {
		return ""
	}
	return normalizeDNSName(m.publicName())
}

// assembleManifests decodes the files and groups their documents by cluster. It adds to r the decoding problems, and an error for
// each document that belongs to no cluster. store is the default state store for clusters without configBase.
func assembleManifests(store string, files []File, schemaOf SchemaFunc, r *report) []manifest {
	docs, problems := decodeFiles(files, schemaOf)
	r.add(problems...)
	if slices.ContainsFunc(problems, isPastLimit) {
		return nil // kops would take minutes for the part that was read, and report the rest as missing
	}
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
