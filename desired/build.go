package desired

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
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
	// quorate.dev/upgrade-steps, and package reconcile picks the missing ones when it plans the upgrade. ReviewedSteps are the
	// intermediate versions that reviewers were shown in a pull request with the same manifests.
	UpgradeSteps, ReviewedSteps map[int]string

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
	stores := map[string]string{}
	for name, url := range map[string]string{"pki": c.manifest.Spec.KeyStore, "secrets": c.manifest.Spec.SecretStore} {
		if url = strings.TrimRight(url, "/"); url != "" && url != strings.TrimRight(c.ConfigBase, "/")+"/"+name {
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

// BuildWithStore is like [Build], with a default state store such as s3://BUCKET for clusters without configBase. If judge is not
// nil, it validates each cluster further, and its problems are returned too, except at positions that already have an error.
// judge is not called for a cluster that is unsafe for kops to read, such as one that names a local path.
func BuildWithStore(store string, files []File, judge ValidateFunc) ([]Cluster, []Problem) {
	return BuildChecked(store, files, nil, judge)
}

// BuildChecked is like [BuildWithStore], and also reports fields that kops does not know or that have the wrong type. If schemaOf
// is nil, it skips that check.
func BuildChecked(store string, files []File, schemaOf SchemaFunc, judge ValidateFunc) ([]Cluster, []Problem) {
	var r report
	var clusters []Cluster
	for _, m := range assembleManifests(store, files, schemaOf, &r) {
		before := len(r.problems)
		for _, rule := range rules {
			rule.check(m, &r)
		}

		cluster := m.toCluster()
		hasErrors := slices.ContainsFunc(r.problems[before:], isError) || m.hasDecodeErrors
		if judge != nil && m.Spec.CloudProvider == cloudProviderAWS && m.isSafeForKops() {
			var externalProblems []Problem
			cluster, externalProblems = judge(cluster, hasErrors)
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
	return Balancer{topology.LoadBalancerName("api", c.Name), classic, lb.SSLCertificate != "" && !classic}
}

// HasEtcd reports whether the cluster runs an etcd cluster of that name.
func (c Cluster) HasEtcd(name string) bool {
	return slices.ContainsFunc(c.manifest.Spec.EtcdClusters, func(e kopsspec.EtcdCluster) bool { return e.Name == name })
}

// report collects problems.
type report struct{ problems []Problem }

// hasUnreadableDocument reports whether a file in the folder has an error that concerns a whole document. The content of such a
// document is unknown.
func (r *report) hasUnreadableDocument(folder string) bool {
	return slices.ContainsFunc(r.problems, func(p Problem) bool {
		return isError(p) && p.Path == "" && path.Dir(p.File) == folder
	})
}

func (r *report) errorf(s kopsspec.Source, path, format string, args ...any) {
	r.add(s.Problem(Error, path, fmt.Sprintf(format, args...)))
}

func (r *report) warnf(s kopsspec.Source, path, format string, args ...any) {
	r.add(s.Problem(Warning, path, fmt.Sprintf(format, args...)))
}

// addUnlessDuplicate adds the problems, but skips those at a position that already has a problem of the same kind. This keeps
// one mistake from being reported twice.
func (r *report) addUnlessDuplicate(problems []Problem) {
	withoutMessage := func(p Problem) Problem { p.Message = ""; return p }
	seen := map[Problem]bool{}
	for _, p := range r.problems {
		seen[withoutMessage(p)] = true
	}

	for _, p := range problems {
		if !seen[withoutMessage(p)] {
			seen[withoutMessage(p)] = true
			r.add(p)
		}
	}
}

func (r *report) add(ps ...Problem) { r.problems = append(r.problems, ps...) }

func isError(p Problem) bool { return p.Severity == Error }

// SummarizeProblems summarizes problems in one sentence: their number and the first one, preferring a syntax error. It returns
// the zero value if there are none. The short form omits the YAML path if there is a line number.
func SummarizeProblems(problems []Problem) condition.Long {
	if len(problems) == 0 {
		return condition.Long{}
	}

	first := problems[max(0, slices.IndexFunc(problems, func(p Problem) bool { return p.Syntax }))]
	count := ""
	if len(problems) > 1 {
		count = fmt.Sprintf("%d problems, the first: ", len(problems))
	}

	short := first
	if first.Line > 0 {
		short.Path = ""
	}
	return condition.Long{Whole: count + first.String(), Short: count + short.String()}
}
