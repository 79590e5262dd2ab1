package bootfiles

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/rendering"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// A request is the input of one run of kops, with related data from the state store.
type request struct {
	rendering.Request
	unpublished []string            // the keysets whose current certificates are not published
	imageFiles  []topology.BootFile // the stored files that name container images
	objects     []kopsstore.Object  // the objects in the cluster's folder that sort after backups/

	keysets map[string]kopskeyset.State // by name
}

// secretsDigest hashes the stored versions of the secrets that kops uses, and of those that an operator writes. It returns
// the first 8 bytes in hexadecimal.
func (r request) secretsDigest(used []string) string {
	sum := sha256.New()
	for _, o := range r.objects {
		if slices.Contains(used, o.Key) || o.Key == topology.EncryptionConfig || o.Key == topology.CiliumPassword {
			fmt.Fprintln(sum, o.Key, o.Digest)
		}
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

// buildRequest collects everything that kops needs from the manifests, the observed state and the state store.
func (f TopologyBuilder) buildRequest(ctx context.Context, c desired.Cluster, state actual.State) (request, error) {
	account, err := f.Account(ctx)
	if err != nil {
		return request{}, fmt.Errorf("look up the AWS account: %w", err)
	}

	req := request{Request: rendering.Request{
		Manifests:   c.Documents(),
		StateStore:  c.StateStore(),
		Environment: f.Environment,
		Account: rendering.Account{
			ID:        account.ID,
			Partition: account.Partition,
			Region:    c.Region,
			Zones:     zonesOf(c.Topology),
		},
		LoadBalancer:  rendering.LoadBalancer(state.Facts.API),
		Images:        imagesOf(c, state),
		InstanceTypes: state.Facts.InstanceTypes,
		Network:       networkOf(c.Topology, state),
		HostedZone:    hostedZoneOf(c, state),
		Profiles:      rolesOf(state.Topology),
		Store:         map[string]string{},
	}}

	if url := c.DiscoveryStore(); url != "" {
		store, err := f.Stores.Open(ctx, url)
		if err != nil {
			return request{}, fmt.Errorf("open the discovery store: %w", err)
		}
		req.DiscoveryRegion = store.Region()
	}

	if err := f.addStored(ctx, c, &req); err != nil {
		return request{}, fmt.Errorf("read the state store: %w", err)
	}
	if err := req.describeKeysets(); err != nil {
		return request{}, err
	}
	return req, nil
}

func zonesOf(t topology.Topology) []string {
	zones := map[string]bool{}
	for _, s := range topology.Of[topology.Subnet](t) {
		zones[s.Zone] = true
	}
	return slices.Sorted(maps.Keys(zones))
}

// imagesOf describes the AMIs, by the image names in the manifests. If Quorate has fixed the AMI for a name, the name maps to
// that AMI, whatever the name currently resolves to.
func imagesOf(c desired.Cluster, state actual.State) map[string]rendering.Image {
	images := map[string]rendering.Image{}
	for _, name := range c.Images() {
		if image, exists := findImage(state, name); exists {
			images[name] = image
		}
	}

	for _, pinned := range c.ResolvedImages() {
		if image, exists := findImage(state, pinned.Image); exists {
			images[pinned.Name] = image
		} else if pinned.AMI != "" && images[pinned.Name].ID == "" {
			// The AMI is deregistered. Use a placeholder, so that the other groups can still be rendered.
			images[pinned.Name] = rendering.Image{
				ID:           pinned.AMI,
				Architecture: c.Architecture(pinned.InstanceGroup),
				RootDevice:   rendering.DefaultRootDevice,
			}
		}
	}
	return images
}

// findImage returns the AMI that an image name resolves to, or false if there is none.
func findImage(state actual.State, name string) (rendering.Image, bool) {
	id, _ := state.Bindings.ID(topology.Ref{Kind: topology.KindImage, Name: name})
	if id == "" {
		return rendering.Image{}, false
	}

	root, _ := state.Bindings.ID(topology.Ref{Kind: topology.KindRootDevice, Name: name})
	return rendering.Image{ID: id, Architecture: state.Facts.Architectures[name], RootDevice: root}, true
}

// rolesOf returns the IAM role of each shared instance profile, by profile name.
func rolesOf(have topology.Topology) map[string]string {
	roles := map[string]string{}
	for _, profile := range topology.Of[topology.InstanceProfile](have) {
		if profile.Ownership == topology.Shared {
			roles[profile.Name] = profile.Role.Name
		}
	}
	return roles
}

// networkOf returns the shared VPC and its shared subnets. It returns the zero value if the cluster owns its VPC.
func networkOf(want topology.Topology, state actual.State) rendering.Network {
	var network rendering.Network
	for _, vpc := range topology.Of[topology.VPC](want) {
		if vpc.Ownership != topology.Shared {
			return network
		}
		have, _ := topology.Find[topology.VPC](state.Topology, vpc.Ref())
		network.ID = vpc.Name
		network.CIDR = have.CIDR.String()
	}

	for _, subnet := range topology.Of[topology.Subnet](state.Topology) {
		if subnet.Ownership == topology.Shared {
			network.Subnets = append(network.Subnets, rendering.Subnet{ID: subnet.Name, Zone: subnet.Zone, CIDR: subnet.CIDR.String()})
		}
	}
	return network
}

// hostedZoneOf returns the cluster's hosted zone, or the zero value if the cluster has no DNS records or the zone was not found.
func hostedZoneOf(c desired.Cluster, state actual.State) rendering.HostedZone {
	records := topology.Of[topology.DNSRecord](c.Topology)
	id, found := state.Bindings.ID(topology.HostedZoneRef(c.Name))
	if len(records) == 0 || !found {
		return rendering.HostedZone{}
	}
	return rendering.HostedZone{ID: id, Name: c.Name, Private: records[0].Zone.Private}
}
