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

// Problem is something that a manifest's author can fix, with its place in the file.
type Problem = kopsspec.Problem

// The severities of a [Problem].
const (
	Error   = kopsspec.Error
	Warning = kopsspec.Warning
)

// File is a manifest file. Its name is only used to say where a problem is.
type File struct {
	Name string
	Data []byte
}

// Cluster is what the manifests of one cluster want.
type Cluster struct {
	// Name is the DNS name of the cluster.
	Name string
	// File is where the Cluster document stands.
	File string
	// Region is the AWS region that all its zones are in.
	Region string
	// Digest stands for what the manifests say: any change of theirs but layout and comments changes it.
	Digest string
	// SpecDigest is Digest without quorate.dev/confirm: a commit that only confirms something asks for no other cluster.
	SpecDigest string
	// SecretsDigest changes with the keysets and secrets in the state store. It is empty before the store was read.
	SecretsDigest string
	// FollowedImages lists the AMIs of the groups with quorate.dev/follow-image; see [Cluster.WithImages].
	FollowedImages string
	// KubernetesVersion is as the manifest writes it, or as [Cluster.At] was told.
	KubernetesVersion string
	// UpgradeSteps are the versions to go through on the way there, by minor version: those of quorate.dev/upgrade-steps, to which a
	// plan adds the others. ReviewedSteps are those that the plan of a pull request showed for the same manifests.
	UpgradeSteps, ReviewedSteps map[int]string
	// Policy is what the annotations of the Cluster document say.
	Policy Policy
	// Rolling is how the instances of each group are replaced.
	Rolling map[topology.Ref]topology.RollingUpdate
	// Topology is what is wanted on AWS. It is empty before kops was asked; see [Cluster.Want].
	Topology topology.Topology
	// ConfigBase is the folder of the cluster in its state store, a URL.
	ConfigBase string
	// API is the public name of the API servers; empty for a cluster without DNS.
	API string
	// StoredManifests are the YAML documents that the state store has, and RenderedManifests those that kops would write there.
	// Both are empty before the store was read.
	StoredManifests, RenderedManifests []string
	// Warnings are sentences about what kops made of the manifests that stop nothing.
	Warnings []string

	manifest manifest
}

// BackupStore is the URL of the folder in which etcd-manager keeps the backups and control files of an etcd cluster.
func (c Cluster) BackupStore(etcd string) string {
	for _, e := range c.manifest.Spec.EtcdClusters {
		if e.Name == etcd && e.Backups.Store != "" {
			return e.Backups.Store
		}
	}
	return strings.TrimRight(c.ConfigBase, "/") + "/backups/etcd/" + etcd
}

// DiscoveryStore is the URL of the folder with the documents of the service account issuer; it may be empty.
func (c Cluster) DiscoveryStore() string {
	return c.manifest.Spec.ServiceAccountIssuerDiscovery.DiscoveryStore
}

// Elsewhere are the URLs of the keyStore and the secretStore where they are not at their usual places, by the names of
// these: pki and secrets.
func (c Cluster) Elsewhere() map[string]string {
	elsewhere := map[string]string{}
	for name, url := range map[string]string{"pki": c.manifest.Spec.KeyStore, "secrets": c.manifest.Spec.SecretStore} {
		if url = strings.TrimRight(url, "/"); url != "" && url != strings.TrimRight(c.ConfigBase, "/")+"/"+name {
			elsewhere[name] = url
		}
	}
	return elsewhere
}

// Images are the names of the images that instances boot from, sorted.
func (c Cluster) Images() (names []string) {
	for _, t := range topology.Of[topology.LaunchTemplate](c.Topology) {
		names = append(names, t.Image)
	}
	for _, g := range c.manifest.groups {
		if g.Karpenter() {
			names = append(names, g.Spec.Image)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// A Judge checks clusters by rules that are not in this package, as kops does. It returns the cluster with what it
// adds, or problems. refused says that the cluster has an error already.
type Judge func(c Cluster, refused bool) (Cluster, []Problem)

// Build reads the manifests of any number of clusters. It returns the clusters that have no error,
// sorted by name, and every problem of all files, as [kopsspec.SortProblems] orders them; a warning does not hold a
// cluster back.
func Build(files []File) ([]Cluster, []Problem) { return BuildIn("", files, nil) }

// BuildIn is [Build] for manifests that are kept in a kops state store, such as s3://BUCKET: a cluster without
// configBase has its folder there. The problems are also those of the judge, if there is one, but for places that have
// an error already. The judge never sees a cluster with a location that is not allowed.
func BuildIn(store string, files []File, judge Judge) ([]Cluster, []Problem) {
	return BuildChecked(store, files, nil, judge)
}

// BuildChecked is [BuildIn], and also finds the fields that kops does not know or that have the wrong type for it. schemaOf may
// be nil.
func BuildChecked(store string, files []File, schemaOf SchemaFunc, judge Judge) ([]Cluster, []Problem) {
	var r report
	var clusters []Cluster
	for _, m := range assemble(store, files, schemaOf, &r) {
		before := len(r.problems)
		for _, rule := range rules {
			rule.check(m, &r)
		}
		c := m.cluster()
		refused := slices.ContainsFunc(r.problems[before:], isError) || m.broken
		if judge != nil && m.Spec.CloudProvider == aws && m.safeForKops() {
			var more []Problem
			c, more = judge(c, refused)
			r.addElsewhere(more)
			refused = refused || len(more) > 0
		}
		if !refused {
			clusters = append(clusters, c)
		}
	}
	kopsspec.SortProblems(r.problems)
	slices.SortFunc(clusters, func(a, b Cluster) int { return cmp.Compare(a.Name, b.Name) })
	return clusters, slices.Compact(r.problems)
}

func (m manifest) cluster() Cluster {
	return Cluster{
		Name: m.Name(), File: m.Source.At("").File, Region: m.region, Digest: m.digest(), SpecDigest: m.specDigest(),
		Policy: m.policy(), Rolling: m.rollingUpdates(), KubernetesVersion: m.Spec.KubernetesVersion, UpgradeSteps: m.upgradeSteps(),
		ConfigBase: m.Spec.ConfigBase, API: m.apiName(), manifest: m,
	}
}

// apiName is what kops puts into a kubeconfig.
func (m manifest) apiName() string {
	if !m.publishesDNS() {
		return ""
	}
	return recordName(m.publicName())
}

// A Balancer is the load balancer in front of the API servers.
type Balancer struct {
	// AWSName is what AWS calls it; empty for none.
	AWSName string
	// Classic tells one of the first generation.
	Classic bool
	// EndsTLS is set if the load balancer has a certificate of AWS's at port 443. Client certificates do not get
	// through it there.
	EndsTLS bool
}

// Balancer is the one that the manifest asks for.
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

// unread reports that a document of the folder could not be read, so that the rest of it is unknown.
func (r *report) unread(folder string) bool {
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

// addElsewhere leaves out what is at a place that has an error already: one mistake is one problem.
func (r *report) addElsewhere(ps []Problem) {
	place := func(p Problem) Problem { p.Message = ""; return p }
	taken := map[Problem]bool{}
	for _, p := range r.problems {
		taken[place(p)] = true
	}
	for _, p := range ps {
		if !taken[place(p)] {
			taken[place(p)] = true
			r.add(p)
		}
	}
}

func (r *report) add(ps ...Problem) { r.problems = append(r.problems, ps...) }

func isError(p Problem) bool { return p.Severity == Error }

// Brief says in one sentence why files cannot be used; empty without a problem. The short form gives up the YAML path,
// because the line says where it is.
func Brief(problems []Problem) condition.Long {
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
