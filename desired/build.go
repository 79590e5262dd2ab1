package desired

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/topology"
)

// Problem is an error or warning about a manifest, with its position in the file.
type Problem = kopsspec.Problem

// The severities of a [Problem].
const (
	Error   = kopsspec.Error
	Warning = kopsspec.Warning
)

// File is a manifest file. Its name appears in problems, and decides which cluster an addon belongs to.
type File struct {
	Name string
	Data []byte
}

// Cluster is the desired state of one cluster, as its manifests describe it.
type Cluster struct {
	// Name is the DNS name of the cluster.
	Name string
	// File is the file that contains the Cluster document.
	File string
	// Region is the AWS region of the cluster's zones.
	Region string

	// Digest is a hash of the manifests' content. Changes of layout and comments do not affect it.
	Digest string
	// SpecDigest is Digest without quorate.dev/confirm, so a commit that only confirms a pending action does not change it.
	SpecDigest string
	// SecretsDigest changes with the keysets and secrets in the state store. It is empty before the store was read.
	SecretsDigest string
	// FollowedImages lists, separated by spaces, the AMIs of the groups that get newer images without a commit
	// (quorate.dev/follow-image). [Cluster.WithImages] sets it.
	FollowedImages string

	// KubernetesVersion is spec.kubernetesVersion, unless [Cluster.WithKubernetesVersion] has overridden it.
	KubernetesVersion string
	// UpgradeSteps are the intermediate Kubernetes versions of an upgrade, by minor version. They start as those of
	// quorate.dev/upgrade-steps, and the missing ones are picked when the upgrade is planned.
	UpgradeSteps map[int]string
	// ReviewedSteps are the intermediate versions that reviewers were shown in a pull request with the same manifests.
	ReviewedSteps map[int]string

	// Policy has the settings from the annotations of the Cluster document.
	Policy Policy
	// Rolling has the rolling update settings of each Auto Scaling group and node pool.
	Rolling map[topology.Ref]topology.RollingUpdate

	// Topology has the desired AWS resources. It is empty until kops has generated (rendered) them from the manifests; see
	// [Cluster.WithTopology].
	Topology topology.Topology
	// ConfigBase is the URL of the cluster's folder in its state store.
	ConfigBase string
	// API is the public name of the API servers; empty for a cluster without DNS.
	API string

	// StoredManifests are the YAML documents that the state store has, and RenderedManifests those that kops would write there.
	// Both are empty before the store was read.
	StoredManifests, RenderedManifests []string
	// Warnings are messages about kops's rendering of the manifests. They do not keep Quorate from applying them.
	Warnings []string

	manifest manifest
}

// BackupStore returns the URL of the folder in which etcd-manager keeps the backups and control files of an etcd cluster.
func (c Cluster) BackupStore(etcd string) string {
	for _, e := range c.manifest.Spec.EtcdClusters {
		if e.Name == etcd && e.Backups.Store != "" {
			return e.Backups.Store
		}
	}
	return strings.TrimRight(c.ConfigBase, "/") + "/backups/etcd/" + etcd
}

// DiscoveryStore returns the URL of the folder with the service account issuer's discovery documents, or "" if there is none.
func (c Cluster) DiscoveryStore() string {
	return c.manifest.Spec.ServiceAccountIssuerDiscovery.DiscoveryStore
}

// CustomStores returns the URLs of spec.keyStore and spec.secretStore if they differ from their defaults below configBase. The
// keys are the default folder names: "pki" and "secrets".
func (c Cluster) CustomStores() map[string]string {
	configured := map[string]string{
		"pki":     c.manifest.Spec.KeyStore,
		"secrets": c.manifest.Spec.SecretStore,
	}

	stores := map[string]string{}
	for name, url := range configured {
		url = strings.TrimRight(url, "/")
		defaultURL := strings.TrimRight(c.ConfigBase, "/") + "/" + name
		if url != "" && url != defaultURL {
			stores[name] = url
		}
	}
	return stores
}

// Images returns the names of the images that instances boot from, sorted and without duplicates.
func (c Cluster) Images() (names []string) {
	for _, t := range topology.Of[topology.LaunchTemplate](c.Topology) {
		names = append(names, t.Image)
	}
	for _, g := range c.manifest.groups {
		if g.UsesKarpenter() {
			names = append(names, g.Spec.Image)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// A ValidateFunc validates a cluster by rules outside this package, usually by running kops. It returns the cluster, to which it
// may add, and any problems. hasErrors is true if the cluster has already failed validation.
type ValidateFunc func(c Cluster, hasErrors bool) (Cluster, []Problem)

// Build reads the manifests of any number of clusters. It returns the clusters that have no error, sorted by name, and the
// problems of all files, in the order of [kopsspec.SortProblems]. A warning does not exclude a cluster.
func Build(files []File) ([]Cluster, []Problem) { return BuildWithStore("", files, nil) }

// BuildWithStore is like [Build], with a default state store such as s3://BUCKET for clusters without configBase. If validate is not
// nil, it checks each cluster further, and its problems are returned too, except at positions that already have an error.
// validate is not called for a cluster that is unsafe for kops to read, such as one that names a local path.
func BuildWithStore(store string, files []File, validate ValidateFunc) ([]Cluster, []Problem) {
	return BuildChecked(store, files, nil, validate)
}

// BuildChecked is like [BuildWithStore], and also reports fields that kops does not know or that have the wrong type. If schemaOf
// is nil, it skips that check.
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

// A Balancer is the load balancer in front of the API servers.
type Balancer struct {
	// AWSName is the load balancer's name in AWS. It is empty if the cluster has no load balancer.
	AWSName string
	// Classic is true for a Classic Load Balancer.
	Classic bool
	// TerminatesTLS is true if the load balancer terminates TLS on port 443 with a certificate from AWS. Client certificates do
	// not work on that port.
	TerminatesTLS bool
}

// Balancer returns the API load balancer that the manifest configures, or the zero value if there is none.
func (c Cluster) Balancer() Balancer {
	lb := c.manifest.apiBalancer()
	if lb == nil {
		return Balancer{}
	}

	classic := lb.Class == classClassic
	return Balancer{
		AWSName:       topology.LoadBalancerName("api", c.Name),
		Classic:       classic,
		TerminatesTLS: lb.SSLCertificate != "" && !classic,
	}
}

// HasEtcd reports whether the cluster runs an etcd cluster of that name.
func (c Cluster) HasEtcd(name string) bool {
	return slices.ContainsFunc(c.manifest.Spec.EtcdClusters, func(e kopsspec.EtcdCluster) bool { return e.Name == name })
}
