package rendering

import "github.com/quorate/quorate/internal/instancetype"

// A Request holds every input of a rendering, in which kops computes a cluster's resources and files from its manifests: equal
// requests to the same version of kops have the same [Result]. It contains no private key. kops sees placeholders for the
// credentials in Environment.
type Request struct {
	// Manifests are the YAML documents of one cluster, as they are in Git.
	Manifests []string `json:"manifests"`
	// StateStore is the URL that contains the cluster's folder, as in kops's --state: s3://bucket/prefix. spec.configBase in the
	// manifest takes precedence.
	StateStore string `json:"stateStore"`
	// Store has the existing state store files that kops needs, by their path below the cluster's folder:
	//
	//   - "config" and "instancegroup/…", for their creation times
	//   - "clusteraddons/default", "kops-version.txt" and "pki/ssh/public/…"
	//   - the nodeupconfig.yaml of one control-plane group, for its public certificates
	//   - "pki/private/…" without the private keys, for keysets whose certificates Quorate has published;
	//     these take precedence over the nodeup configuration
	//   - "secrets/ciliumpassword", without its content
	//
	// The paths are the same if the cluster has a separate keyStore or secretStore.
	Store map[string]string `json:"store,omitempty"`
	// Digests pin container images, by fully qualified name ([ImageName]). An image with an empty digest is referenced by its
	// tag.
	Digests map[string]string `json:"digests,omitempty"`
	// Registries resolves the images that are not in Digests. If it is nil, they are referenced by their tags.
	Registries Registries `json:"-"`
	// DiscoveryRegion is the region of the discoveryStore's bucket, which is part of the issuer's URL. The default is the
	// cluster's region.
	DiscoveryRegion string `json:"discoveryRegion,omitempty"`

	Account      Account          `json:"account"`
	Network      Network          `json:"network"`
	LoadBalancer LoadBalancer     `json:"loadBalancer,omitzero"`
	HostedZone   HostedZone       `json:"hostedZone,omitzero"`
	Images       map[string]Image `json:"images,omitempty"` // by the names that the manifests use
	// InstanceTypes describe, by name, the types that the manifests use and package instancetype lacks.
	InstanceTypes map[string]instancetype.Type `json:"instanceTypes,omitempty"`
	// Profiles maps the name of each existing instance profile in the manifests to the name of its role.
	Profiles    map[string]string `json:"profiles,omitempty"`
	Environment map[string]string `json:"environment,omitempty"`

	// Sketch requests only the AWS resources. Missing inputs are replaced by placeholders. The result leaves out user data and
	// files, which depend on those inputs.
	Sketch bool `json:"sketch,omitempty"`
	// WithFiles makes a sketch keep its user data and files. They have placeholders, and can only be compared with each other.
	WithFiles bool `json:"withFiles,omitempty"`

	// Predict, if set, lets a request with Sketch reuse the inputs (other than the manifests) of the cluster's last request
	// without Sketch, so that the next such request hits the cache. It is called for those inputs if the cache has none. The
	// topology then has real values instead of placeholders.
	Predict func() (Request, error) `json:"-"`

	// Generate lists the paths of the keysets and secrets to generate. Only [Renderer.Keys] uses it.
	Generate []string `json:"make,omitempty"`
}

// Account is the AWS account and region of the cluster.
type Account struct {
	ID        string   `json:"id"`
	Partition string   `json:"partition"`
	Region    string   `json:"region"`
	Zones     []string `json:"zones"`
}

// Network describes an existing VPC that the manifest names by ID. It is zero if the cluster creates its own VPC.
type Network struct {
	ID      string   `json:"id,omitempty"`
	CIDR    string   `json:"cidr,omitempty"`
	Subnets []Subnet `json:"subnets,omitempty"`
}

// Subnet is an existing subnet of a [Network].
type Subnet struct {
	ID   string `json:"id"`
	Zone string `json:"zone"`
	CIDR string `json:"cidr"`
}

// LoadBalancer describes the API load balancer. It is zero until the load balancer exists.
type LoadBalancer struct {
	DNSName string `json:"dnsName"`
	// Addresses are the load balancer's private IPv4 addresses and its IPv6 addresses.
	Addresses []string `json:"addresses"`
	// Classic is set for a Classic Load Balancer.
	Classic bool `json:"classic,omitempty"`
}

// HostedZone is the Route 53 zone with the cluster's DNS names. It is zero if no zone is known.
type HostedZone struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Private bool   `json:"private"`
}

// Image is the AMI that an image name resolves to.
type Image struct {
	ID           string `json:"id"`
	Architecture string `json:"architecture"`
	RootDevice   string `json:"rootDevice"`
}

// DefaultRootDevice is the root device of most images.
const DefaultRootDevice = "/dev/xvda"
