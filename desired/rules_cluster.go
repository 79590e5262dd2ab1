package desired

import (
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/lists"
)

var (
	dnsLabel                = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	kubernetesVersionSyntax = regexp.MustCompile(`^v?1\.[0-9]+\.[0-9]+([-+][-+.0-9A-Za-z]+)?$`)
)

// maxClusterName is the longest name that fits in the tag key kubernetes.io/cluster/NAME.
const maxClusterName = maxTagKey - len("kubernetes.io/cluster/")

// clusterNameRule requires a DNS name. It is strict because the name also becomes part of file names.
func clusterNameRule(m manifest, r *report) {
	const path = "metadata.name"
	name := m.Name()
	if name == "" {
		return // checkOwners has reported it
	}

	switch {
	case !lists.Every(strings.Split(name, "."), dnsLabel.MatchString):
		r.errorf(m.Source, path, "%q is not a DNS name; use lower-case letters, digits, dashes and dots", name)
	case len(name) > maxClusterName:
		r.errorf(m.Source, path,
			"the name has %d characters, and the tag kubernetes.io/cluster/NAME, which identifies the cluster's resources, "+
				"has room for %d; shorten it",
			len(name), maxClusterName)
	case m.usesGossip():
		r.warnf(m.Source, path,
			"a name ending in .k8s.local means gossip DNS, which kops 1.37 refuses; "+
				"once the cluster runs kops 1.36 with a network load balancer, set topology.dns.type to None")
	}
}

const cloudProviderAWS = "aws"

func cloudRule(m manifest, r *report) {
	if c := m.Spec.CloudProvider; c != cloudProviderAWS {
		r.errorf(m.Source, "spec.cloudProvider", "the cloud is %q, and only aws is supported; write cloudProvider: aws", c)
	}
}

// versionRule checks only the syntax of spec.kubernetesVersion. kops decides which versions it supports.
func versionRule(m manifest, r *report) {
	if !kubernetesVersionSyntax.MatchString(m.Spec.KubernetesVersion) {
		r.errorf(m.Source, "spec.kubernetesVersion",
			"%q is not a Kubernetes version, so upgrades cannot be ordered; write one such as v1.34.2",
			m.Spec.KubernetesVersion)
	}
}

func kopsVersionRule(m manifest, r *report) {
	if version := m.annotationValue(kopsVersion); kopsbin.IsUntested(version) {
		r.warnf(m.Source, annotationPath(kopsVersion), "this Quorate is tested with kops up to %s, not with %s; "+
			"read the plan with care, and update Quorate when you can", kopsbin.NewestMinor, version)
	}
}

// stateStoreRule checks that spec.configBase is an S3 folder, and is not named after another cluster.
func stateStoreRule(m manifest, r *report) {
	base := strings.TrimSuffix(m.Spec.ConfigBase, "/")
	if base == "" {
		r.errorf(m.Source, "spec.configBase",
			"the cluster has no state store; write s3://BUCKET/%s here, or stateStore: s3://BUCKET in quorate.yaml, "+
				"or give --state-store as kops's --state",
			m.Name())
		return
	}
	if !isStoreURL(base) {
		r.errorf(m.Source, "spec.configBase", "%q is not a state store; write s3://BUCKET/%s", m.Spec.ConfigBase, m.Name())
		return
	}

	// A copied manifest that keeps the old configBase would use another cluster's keys and backups.
	store, folder := path.Split(base)
	isBucketRoot := strings.HasSuffix(store, "://")
	bothAreDNSNames := strings.Contains(folder, ".") && strings.Contains(m.Name(), ".")
	if bothAreDNSNames && !isBucketRoot && folder != m.Name() {
		r.errorf(m.Source, "spec.configBase",
			"this is the folder of a cluster named %s; write %s%s, or correct metadata.name",
			folder, store, m.Name())
	}
}

// assetRoleRule warns about a role of a file asset or a hook that kops does not know. kops then gives it to no node, and says nothing.
func assetRoleRule(m manifest, r *report) {
	// kops converts Master for hooks, and not for file assets.
	knownRoles := map[string][]string{
		"fileAssets": {"ControlPlane", "APIServer", "Node", "Bastion"},
		"hooks":      {"ControlPlane", "APIServer", "Node", "Bastion", "Master"},
	}

	check := func(source kopsspec.Source, spec map[string]any) {
		for field, known := range knownRoles {
			for path, role := range stringsAt(spec, "spec", field+"[].roles[]") {
				if !slices.Contains(known, role) {
					r.warnf(source, path, "kops ignores the role %q in %s, so no node gets this for it; write ControlPlane, APIServer or Node",
						role, field)
				}
			}
		}
	}

	check(m.Source, m.Raw)
	for _, group := range m.groups {
		check(group.Source, group.Raw)
	}
}

// pluginRule warns if no network plugin is set, and rejects kubenet in private subnets.
func pluginRule(m manifest, r *report) {
	if len(m.Plugins()) == 0 {
		r.warnf(m.Source, "spec.networking",
			"no network plugin is chosen, so no node becomes ready until you install one; write one, such as cilium: {}")
	}

	for i, s := range m.Spec.Subnets {
		if slices.Equal(m.Plugins(), []string{"kubenet"}) && s.Type == "Private" {
			r.errorf(m.Source, subnetPath(i, "type"),
				"kubenet does not work in private subnets, because it supports one route table and they need several; "+
					"choose another network plugin, such as cilium")
		}
	}
}

const classClassic = "Classic"

// loadBalancerRule warns if the API uses a Classic Load Balancer.
func loadBalancerRule(m manifest, r *report) {
	const path = "spec.api.loadBalancer.class"
	if lb := m.apiBalancer(); lb == nil || lb.Class != classClassic {
		return
	}

	if m.usesGossip() {
		r.warnf(m.Source, path,
			"kops has deprecated Classic load balancers, and Quorate cannot replace one in a gossip cluster, "+
				"because clients use its address; move to class: Network with kops, and import the cluster again")
	} else {
		r.warnf(m.Source, path,
			"kops has deprecated Classic load balancers, which are also its default if no class is set; "+
				"set class: Network to migrate without API downtime")
	}
}

// zoneID matches the ID of a Route 53 hosted zone, which has at most 32 characters.
var zoneID = regexp.MustCompile(`^Z[A-Z0-9]{1,31}$`)

// recordRule checks spec.dnsZone, and that the cluster's DNS records have distinct names.
func recordRule(m manifest, r *report) {
	if !m.publishesDNS() {
		return
	}

	zone := m.hostedZone()
	isGivenByID := m.Spec.DNSZone != "" && zone.IsID()
	if isGivenByID && !zoneID.MatchString(zone.Name) {
		r.errorf(m.Source, "spec.dnsZone",
			"%q is neither the name of a hosted zone, such as example.com, nor its id, such as Z0123456789ABCDEFGHIJ",
			zone.Name)
	}

	names := []string{m.qualifiedName("api.internal"), m.qualifiedName("kops-controller.internal")}
	addName := func(path, name string) {
		name = normalizeDNSName(name)
		if slices.Contains(names, name) {
			r.errorf(m.Source, path, "the cluster has another record %s; choose another name", name)
		}
		names = append(names, name)
	}
	addName("spec.masterPublicName", m.publicName())
	addName("spec.topology.bastion.bastionPublicName", m.Spec.Topology.Bastion.PublicName)
}

// ec2KeyTypes are the SSH key types that EC2 can import (Amazon EC2 User Guide, "Create a key pair for your Amazon EC2
// instance"). sshd accepts other types, but ImportKeyPair rejects them.
var ec2KeyTypes = []string{ssh.KeyAlgoRSA, ssh.KeyAlgoED25519}

// sshKeyRule allows at most one SSH key, of a type that EC2 can import.
func sshKeyRule(m manifest, r *report) {
	for i, credential := range m.sshKeys {
		if key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(credential.Spec.PublicKey)); err != nil {
			r.errorf(credential.Source, "spec.publicKey", "this is not a public key; copy the whole line of the .pub file")
		} else if !slices.Contains(ec2KeyTypes, key.Type()) {
			r.errorf(credential.Source, "spec.publicKey",
				"EC2 imports RSA and ED25519 keys, not %s; create one with ssh-keygen -t ed25519",
				key.Type())
		}
		if i > 0 {
			r.errorf(credential.Source, "metadata.name", "AWS instances take one SSH key, and the cluster has %d; keep one", len(m.sshKeys))
		}
	}
}

// A location is a manifest field whose value kops, or one of its programs on an instance, opens as a URL or path. Such fields
// must be restricted: kops treats a value without a scheme as a local path, and also supports file://, metadata:// and the
// stores of other clouds.
type location struct {
	path  string // below spec; [] stands for every item of a list
	valid func(string) bool
	want  string // the end of the error message, after "VALUE is not "
}

const (
	wantBucket = "a bucket; write s3://BUCKET/PATH"
	wantURL    = "a URL that Quorate accepts; write https://HOST/PATH or s3://BUCKET/PATH"
)

// packageLocations are the locations that both a Cluster and an InstanceGroup have.
var packageLocations = []location{
	{path: "containerd.packages.urlAmd64", valid: isRemoteURL, want: wantURL},
	{path: "containerd.packages.urlArm64", valid: isRemoteURL, want: wantURL},
	{path: "containerd.runc.packages.urlAmd64", valid: isRemoteURL, want: wantURL},
	{path: "containerd.runc.packages.urlArm64", valid: isRemoteURL, want: wantURL},
}

// clusterLocations were taken from the callers of BuildVfsPath, VFSContext.ReadFile and AssetBuilder.RemapFile in kops
// 1.36.2. spec.configBase and spec.kubernetesVersion have rules of their own. The paths of fileAssets and hooks are
// those of an instance, and kops does not open them.
var clusterLocations = slices.Concat(packageLocations, []location{
	{path: "configStore", valid: isStoreURL, want: wantBucket},
	{path: "keyStore", valid: isStoreURL, want: wantBucket},
	{path: "secretStore", valid: isStoreURL, want: wantBucket},
	{path: "serviceAccountIssuerDiscovery.discoveryStore", valid: isStoreURL, want: wantBucket},
	{path: "serviceAccountIssuerDiscovery.discoveryService.url", valid: isRemoteURL, want: wantURL},
	{path: "etcdClusters[].backups.backupStore", valid: isStoreURL, want: wantBucket},
	{path: "etcdClusters[].name", valid: isPathSegment, want: "a name that can be part of a path; use letters, digits and dashes"},
	{path: "channel", valid: isChannel, want: "a channel; write a name such as stable, or https://HOST/PATH"},
	{path: "addons[].manifest", valid: isChannel, want: wantURL},
	{path: "assets.fileRepository", valid: isRemoteURL, want: wantURL},
	{path: "docker.packages.urlAmd64", valid: isRemoteURL, want: wantURL},
	{path: "docker.packages.urlArm64", valid: isRemoteURL, want: wantURL},
})

// locationRule rejects locations that are not remote, so that a manifest cannot make kops read local files.
func locationRule(m manifest, r *report) {
	checkLocations(m.Source, m.Raw, clusterLocations, r)
	for _, g := range m.groups {
		checkLocations(g.Source, g.Raw, packageLocations, r)
	}
}

func checkLocations(source kopsspec.Source, spec map[string]any, locations []location, r *report) {
	for _, l := range locations {
		for path, text := range stringsAt(spec, "spec", l.path) {
			if text != "" && !l.valid(text) {
				r.errorf(source, path, "%q is not %s", text, l.want)
			}
		}
	}
}

// isSafeForKops reports whether kops may be run on the manifest, even if it has other errors. Every location must be remote, and
// no name that becomes part of a path may escape its folder. It reports no problems itself: the manifest's validation rules cover
// the same cases.
func (m manifest) isSafeForKops() bool {
	var r report
	stateStoreRule(m, &r)
	locationRule(m, &r)

	names := []string{m.Name()}
	for _, g := range m.groups {
		names = append(names, g.Name())
	}
	for _, e := range m.Spec.EtcdClusters {
		for _, member := range e.Members {
			names = append(names, member.Name, member.InstanceGroup)
		}
	}
	// kops downloads from a kubernetesVersion that is a URL.
	names = append(names, m.Spec.KubernetesVersion)

	return len(r.problems) == 0 && lists.Every(names, isPathSegment)
}

func isPathSegment(name string) bool {
	return name != "." && name != ".." && !strings.ContainsAny(name, `/\:`)
}

// isStoreURL reports whether text is an allowed store: s3://BUCKET/PATH, or memfs:// as in kops's own examples. It rejects
// wildcards and variables, because kops copies the path into IAM policies, where * and ${…} would match other clusters'
// folders. It also rejects the folder .quorate, which holds Quorate's state for all clusters.
func isStoreURL(text string) bool {
	normalized := NormalizeStore(text)
	hasSpecialCharacter := strings.ContainsAny(text+normalized, "?#*$")
	isQuorateFolder := strings.Contains(normalized+"/", "/.quorate/")
	return isSafeURL(text, "s3", "memfs") && !hasSpecialCharacter && !isQuorateFolder
}

func isRemoteURL(text string) bool { return isSafeURL(text, "https", "http", "s3") }

var channelName = regexp.MustCompile(`^[A-Za-z0-9][-A-Za-z0-9_.]*$`)

// isChannel reports whether text is a remote URL or a plain name, which kops resolves against its own repository.
func isChannel(text string) bool { return channelName.MatchString(text) || isRemoteURL(text) }

// isSafeURL reports whether text is a URL with one of the schemes, a host, and no ".." in its path.
func isSafeURL(text string, schemes ...string) bool {
	u, err := url.Parse(text)
	if err != nil {
		return false
	}
	if u.Host == "" || !slices.Contains(schemes, u.Scheme) {
		return false
	}

	// kops compares the literal prefix, whereas url.Parse also accepts other spellings, such as S3://.
	hasLiteralPrefix := strings.HasPrefix(text, u.Scheme+"://")
	return hasLiteralPrefix && !slices.Contains(strings.Split(u.Path, "/"), "..")
}
