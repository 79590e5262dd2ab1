package rendering

import "github.com/quorate/quorate/desired/instancetype"

// A Request is everything that the bytes depend on: two equal requests to one version of kops have the same
// [Result]. It holds no private key. kops sees placeholders for the credentials in Environment.
type Request struct {
	// Manifests are the YAML documents of one cluster, as they stand in Git.
	Manifests []string `json:"manifests"`
	// StateStore is the URL that the cluster's folder is in, as in kops's --state: s3://bucket/prefix. A
	// manifest with spec.configBase names its folder itself.
	StateStore string `json:"stateStore"`
	// Store has the files of the cluster's folder that say what kops cannot know otherwise, by their path
	// below it, as far as they exist: "config" and "instancegroup/…" (creation times), "clusteraddons/default",
	// "kops-version.txt", "pki/ssh/public/…", one control-plane group's nodeupconfig.yaml (public certificates),
	// and "pki/private/…" without the private keys, for keysets whose
	// certificates Quorate has published. These take precedence over the nodeup configuration. Of
	// "secrets/ciliumpassword" it has only the path. The paths are the usual ones also for a keyStore or secretStore elsewhere.
	Store map[string]string `json:"store,omitempty"`
	// Digests are what container images are pinned to, by [ImageName]. An image with an empty digest goes by its tag.
	Digests map[string]string `json:"digests,omitempty"`
	// Registries are asked for the digests of other images. Without them these go by their tags.
	Registries Registries `json:"-"`
	// DiscoveryRegion is that of the discoveryStore's bucket, which is part of the issuer's URL. Empty means the cluster's.
	DiscoveryRegion string `json:"discoveryRegion,omitempty"`

	Account      Account          `json:"account"`
	Network      Network          `json:"network"`
	LoadBalancer LoadBalancer     `json:"loadBalancer,omitzero"`
	HostedZone   HostedZone       `json:"hostedZone,omitzero"`
	Images       map[string]Image `json:"images,omitempty"` // by the names that the manifests use
	// InstanceTypes describe, by name, the types that the manifests use and package instancetype lacks.
	InstanceTypes map[string]instancetype.Type `json:"instanceTypes,omitempty"`
	// Profiles are the roles in the instance profiles that the manifests give, by the profile's name.
	Profiles    map[string]string `json:"profiles,omitempty"`
	Environment map[string]string `json:"environment,omitempty"`

	// Sketch asks only for what AWS gets. What kops lacks is made up then, and what depends on that, user data and
	// files, is left out of the answer.
	Sketch bool `json:"sketch,omitempty"`

	// Predict, if set, lets a sketch be rendered with the facts of the cluster's last full request, so that the next full
	// request is answered from the cache. It is called for those facts if the cache has none. The topology then has real
	// values in the place of made-up ones.
	Predict func() (Request, error) `json:"-"`

	// Make are the paths of the keysets and secrets to make; only for [Renderer.Keys].
	Make []string `json:"make,omitempty"`
}

// Account is where the cluster lives.
type Account struct {
	ID        string   `json:"id"`
	Partition string   `json:"partition"`
	Region    string   `json:"region"`
	Zones     []string `json:"zones"`
}

// Network is what AWS knows of a VPC that the manifest gives by id; zero for one that the cluster makes.
type Network struct {
	ID      string   `json:"id,omitempty"`
	CIDR    string   `json:"cidr,omitempty"`
	Subnets []Subnet `json:"subnets,omitempty"`
}

// Subnet is one of a given [Network].
type Subnet struct {
	ID   string `json:"id"`
	Zone string `json:"zone"`
	CIDR string `json:"cidr"`
}

// LoadBalancer is the one in front of the API servers; zero while there is none.
type LoadBalancer struct {
	DNSName string `json:"dnsName"`
	// Addresses are the private ones, and those of IPv6.
	Addresses []string `json:"addresses"`
	// Classic tells a load balancer of the first generation.
	Classic bool `json:"classic,omitempty"`
}

// HostedZone is the zone of Route 53 that has the cluster's names; zero while none is known.
type HostedZone struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Private bool   `json:"private"`
}

// Image is what an image name stands for.
type Image struct {
	ID           string `json:"id"`
	Architecture string `json:"architecture"`
	RootDevice   string `json:"rootDevice"`
}

// UsualDevice is the root device of most images.
const UsualDevice = "/dev/xvda"
