package desired

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// Cluster is the desired state of one cluster, as its manifests describe it.
type Cluster struct {
	// Name is the DNS name of the cluster.
	Name string
	// File is the file that contains the Cluster document.
	File string
	// Region is the AWS region of the cluster's zones.
	Region string

	// Digest is a hash of the manifests' content. Changes of layout and comments do not affect it. It is for what must notice
	// every edit: the audit trail, the checks of new manifests, and the expiry of confirmation IDs.
	Digest string
	// SpecDigest identifies the change that the manifests ask for. It is Digest without quorate.dev/paused and quorate.dev/confirm,
	// because a pause, a resume or a confirmation is no new change.
	SpecDigest string
	// UnsizedDigest is SpecDigest without minSize and maxSize of the worker groups.
	UnsizedDigest string
	// UntaggedDigest is UnsizedDigest without the cloudLabels of the cluster and of its groups.
	UntaggedDigest string
	// SecretsDigest changes with the keysets and secrets in the state store. It is empty before the store was read.
	SecretsDigest string
	// ChangedSecrets are the keysets and secrets that the state store has in a version whose public part is not published yet, as
	// after a rotation. A plan creates them, which only publishes that part.
	ChangedSecrets []topology.Ref
	// Authorities has the expiry of each trusted CA certificate, by keyset. It is empty before the store was read.
	Authorities map[string][]time.Time
	// Keysets has the public state of the keysets that can be rotated, sorted by name. It is empty before the store was read.
	Keysets []kopskeyset.State

	// RenderedBy is the version of kops that has rendered Topology. DeprecatedBefore is set if that kops deprecates
	// KubernetesVersion, and is the oldest version that it does not.
	RenderedBy, DeprecatedBefore string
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
	// ReplacedAddons has the stored content of the bootstrap channel and of its addons by path, where kops would write another, or none.
	ReplacedAddons map[string]string
	// UnpublishedAddons has the copies of Cilium's stored addon that the role that plans still lacks, by the name of their document.
	UnpublishedAddons map[string]topology.AddonCopy
	// keptObjects are Kubernetes objects that kops gets beside those in the manifests; see [Cluster.WithKeptObjects].
	keptObjects []string
	// Warnings are messages about kops's rendering of the manifests. They do not keep Quorate from applying them.
	Warnings []string

	manifest manifest
	images   []ResolvedImage
}

// StateStore returns the URL of the state store that contains the cluster's folder, as for kops's --state.
func (c Cluster) StateStore() string {
	base := strings.TrimRight(c.ConfigBase, "/")
	if strings.HasSuffix(base, "://"+c.Name) { // a bucket named after the cluster; kops would read "s3:/" as a local path
		return base
	}
	return strings.TrimSuffix(base, "/"+c.Name)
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

// HasEtcd reports whether the cluster runs an etcd cluster of that name.
func (c Cluster) HasEtcd(name string) bool { return c.manifest.hasEtcd(name) }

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

// Documents returns the manifests as input for kops, one JSON text per document, with the values that kops would read from the
// files. These are all the edits to a valid document:
//
//   - spec.kubernetesVersion is c.KubernetesVersion, which may be an intermediate version of an upgrade.
//   - A missing spec.configBase is set, because kops runs without the real state store.
//   - quorate.dev/ annotations, creationTimestamp and generation are removed, so that they do not change kops's output.
//   - apiVersion: kops/v1alpha2 gets its full group, as in kops.
//   - Unknown top-level fields, and those in the spec of an SSHCredential, are removed. kops ignores them.
func (c Cluster) Documents() []string {
	spec := maps.Clone(c.manifest.Raw)
	if spec == nil {
		spec = map[string]any{}
	}
	spec["kubernetesVersion"] = c.KubernetesVersion

	texts := []string{marshalDocument("Cluster", c.manifest.Source, c.manifest.Metadata, spec)}
	for _, group := range c.manifest.groups {
		texts = append(texts, marshalDocument("InstanceGroup", group.Source, group.Metadata, group.Raw))
	}
	for _, key := range c.manifest.sshKeys {
		texts = append(texts, marshalDocument("SSHCredential", key.Source, key.Metadata, key.Spec))
	}
	for _, addon := range c.manifest.addons {
		texts = append(texts, mustMarshalJSON(addon.Raw))
	}
	return append(texts, c.keptObjects...)
}

// WithKeptObjects returns a copy of the cluster whose [Cluster.Documents] have more Kubernetes objects, each as JSON.
func (c Cluster) WithKeptObjects(objects []string) Cluster {
	c.keptObjects = slices.Clone(objects)
	return c
}

// Addons describes each Kubernetes object among the manifests, which kops installs in the cluster, as in "ServiceAccount
// kube-system/ca (addons.yaml:1)".
func (c Cluster) Addons() (names []string) {
	for _, addon := range c.manifest.addons {
		at := addon.Source.At("")
		name := strings.TrimPrefix(addon.Namespace+"/"+addon.Name, "/")
		names = append(names, fmt.Sprintf("%.60s %.320s (%s:%d)", addon.Kind, name, at.File, at.Line))
	}
	return names
}

// marshalDocument returns a kops document as JSON, which is also valid YAML. It omits Quorate's annotations, so that changing
// only those does not run kops again.
func marshalDocument(kind string, source kopsspec.Source, metadata kopsspec.Metadata, spec any) string {
	metadata.Annotations = maps.Clone(metadata.Annotations)
	maps.DeleteFunc(metadata.Annotations, func(name, _ string) bool { return strings.HasPrefix(name, annotationPrefix) })
	if len(metadata.Annotations) == 0 {
		metadata.Annotations = nil
	}

	fields := source.OtherMetadata()
	fields["name"] = metadata.Name
	fields["labels"] = metadata.Labels
	fields["annotations"] = metadata.Annotations
	return mustMarshalJSON(map[string]any{
		"apiVersion": "kops.k8s.io/v1alpha2",
		"kind":       kind,
		"metadata":   fields,
		"spec":       spec,
	})
}

func mustMarshalJSON(document any) string {
	text, err := json.Marshal(document)
	if err != nil {
		panic("a decoded document is plain data: " + err.Error())
	}
	return string(text)
}

// Annotations returns the quorate.dev annotations by instance group name. Those of the Cluster document have the key "".
func (c Cluster) Annotations() map[string]map[string]string {
	all := map[string]map[string]string{}
	add := func(group string, metadata kopsspec.Metadata) {
		own := maps.Clone(metadata.Annotations)
		maps.DeleteFunc(own, func(name, _ string) bool { return !strings.HasPrefix(name, annotationPrefix) })
		if len(own) > 0 {
			all[group] = own
		}
	}

	add("", c.manifest.Metadata)
	for _, g := range c.manifest.groups {
		add(g.Name(), g.Metadata)
	}
	return all
}

// digestLength is in bytes. It is long enough to tell the revisions of one cluster apart, and short enough for a tag.
const digestLength = 10

// Records and confirmation IDs contain the digest, so these texts never change, whatever becomes of the types that they resemble.
// If Metadata were printed with %#v, a release that adds a field to it would change every digest, and so void every confirmation.
const (
	metadataEncoding = `kopsspec.Metadata{Name:%q, Labels:%#v, Annotations:%#v}`
	sshKeyEncoding   = `struct { PublicKey string "json:\"publicKey\"" }{PublicKey:%q}`
)

// digest returns a hash, in hex, of the content of the documents. Layout and comments do not affect it.
func (m manifest) digest() string {
	sum := sha256.New()
	fmt.Fprintf(sum, "%s %#v\n", encodeMetadata(m.Metadata), m.Raw) // maps are written in the order of their keys
	for _, g := range m.groups {
		fmt.Fprintf(sum, "%s %#v\n", encodeMetadata(g.Metadata), g.Raw)
	}
	for _, k := range m.sshKeys {
		fmt.Fprintf(sum, "%s "+sshKeyEncoding+"\n", encodeMetadata(k.Metadata), k.Spec.PublicKey)
	}
	for _, o := range m.addons {
		fmt.Fprintf(sum, "%#v\n", o.Raw)
	}

	sources := []kopsspec.Source{m.Source}
	for _, g := range m.groups {
		sources = append(sources, g.Source)
	}
	for i, source := range sources {
		if other := source.OtherMetadata(); len(other) > 0 {
			fmt.Fprintf(sum, "%d %#v\n", i, other)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:digestLength])
}

// specDigest returns [Cluster.SpecDigest].
func (m manifest) specDigest() string {
	m.Metadata.Annotations = maps.Clone(m.Metadata.Annotations)
	delete(m.Metadata.Annotations, annotationPrefix+confirmAnnotation)
	delete(m.Metadata.Annotations, annotationPrefix+pausedAnnotation)
	if len(m.Metadata.Annotations) == 0 {
		m.Metadata.Annotations = nil // an empty map and a nil map hash differently
	}
	return m.digest()
}

// unsizedDigest returns [Cluster.UnsizedDigest].
func (m manifest) unsizedDigest() string {
	m.groups = slices.Clone(m.groups)
	for i, group := range m.groups {
		if group.Raw["role"] != "Node" {
			continue
		}

		spec := maps.Clone(group.Raw)
		delete(spec, "minSize")
		delete(spec, "maxSize")
		m.groups[i].Raw = spec
	}
	return m.specDigest()
}

// untaggedDigest returns [Cluster.UntaggedDigest].
func (m manifest) untaggedDigest() string {
	m.Raw = maps.Clone(m.Raw)
	delete(m.Raw, "cloudLabels")

	m.groups = slices.Clone(m.groups)
	for i, group := range m.groups {
		m.groups[i].Raw = maps.Clone(group.Raw)
		delete(m.groups[i].Raw, "cloudLabels")
	}
	return m.unsizedDigest()
}

func encodeMetadata(m kopsspec.Metadata) string {
	return fmt.Sprintf(metadataEncoding, m.Name, m.Labels, m.Annotations)
}
