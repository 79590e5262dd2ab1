package discovery_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sim/awssim"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func TestHighlyAvailableClusterMatchesGoldenFile(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		w.createHACluster()
		w.settle()
		state := w.observe()
		compareGolden(t, "testdata/ha.golden", formatState(t, state))
		if len(state.Leftovers) > 0 {
			t.Errorf("leftovers = %v, want none", state.Leftovers)
		}
		for ref := range state.Topology.All() {
			if id, ok := state.Bindings.ID(ref); !ok || id == "" {
				t.Errorf("%s is not bound to an ID", ref)
			}
		}
	})
}

// formatState returns one line for each resource and instance. It omits values that differ between runs.
func formatState(t *testing.T, s actual.State) []byte {
	t.Helper()
	var text bytes.Buffer
	for ref, r := range s.Topology.All() {
		line, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&text, "%s %s\n", ref, line)
	}
	var instances []string
	for _, m := range s.Instances {
		hasVPCAddress := m.PrivateIP.IsValid() && m.PrivateIP.Is4() && strings.HasPrefix(m.PrivateIP.String(), "172.20.")
		instances = append(instances, fmt.Sprintf("instance of %s: %s in %s from %s, in service %v, addressed %v",
			m.Group, m.Role, m.Zone, m.Template, m.InService(), hasVPCAddress && !m.Launched.IsZero()))
	}
	slices.Sort(instances)
	fmt.Fprintln(&text, strings.Join(instances, "\n"))
	return text.Bytes()
}

func compareGolden(t *testing.T, path string, got []byte) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, got, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(string(got), "\n")); diff != "" {
		t.Error(diff)
	}
}

// maxCalls is the call budget for observing three control-plane nodes and three worker groups. With this budget, fifty clusters
// that are observed every minute stay far below AWS's request limits.
const maxCalls = 60

func TestObservationStaysWithinCallBudget(t *testing.T) {
	w := newSimulatorWorld(t)
	w.createHACluster()
	w.settle()
	w.createHostedZone("example.com", "")
	before := w.calls.ByOperation()
	w.observe(withZone(enclosingZone, "api."+cluster, "api.internal."+cluster, "kops-controller.internal."+cluster))
	calls, total := map[string]int{}, 0
	for operation, n := range w.calls.ByOperation() {
		if n -= before[operation]; n > 0 {
			calls[operation], total = n, total+n
		}
	}
	for _, operation := range slices.Sorted(maps.Keys(calls)) {
		t.Logf("%3d %s", calls[operation], operation)
	}
	t.Logf("%3d in all", total)
	if total > maxCalls {
		t.Errorf("the observation made %d calls, want at most %d", total, maxCalls)
	}
}

func TestAnEmptyAccountIsAnEmptyState(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		state := w.observe()
		if state.Topology.Len() > 0 || len(state.Instances) > 0 || len(state.Leftovers) > 0 {
			t.Errorf("state = %v, want it empty", state)
		}
		want := topology.Bindings{
			{Kind: topology.KindImage, Name: image}:      w.ami,
			{Kind: topology.KindRootDevice, Name: image}: "/dev/sda1",
		}
		if diff := cmp.Diff(want, state.Bindings); diff != "" {
			t.Error(diff)
		}
	})
}

func TestAnUnknownImageIsLeftUnbound(t *testing.T) {
	w := newSimulatorWorld(t)
	state := w.observe(func(s *discovery.Scope) {
		s.Images = []string{"no-such-image", "ami-00000000000000000", "099720109477/no-such-image"}
	})
	if len(state.Bindings) > 0 {
		t.Errorf("bindings = %v, want none", state.Bindings)
	}
}

// Each template must be reported with the image name that its own manifest uses. With another name, its instances would be
// replaced endlessly.
func TestGroupsMayNameOneImageDifferently(t *testing.T) {
	w := newSimulatorWorld(t)
	g := newWorkers(w, "1")
	w.createLaunchTemplate("others."+cluster, g.data, baseTags("others."+cluster))
	imageByTemplate := map[topology.Ref]string{
		{Kind: topology.KindLaunchTemplate, Name: workersName}:         image,
		{Kind: topology.KindLaunchTemplate, Name: "others." + cluster}: w.ami,
	}
	state := w.observe(func(s *discovery.Scope) { s.Images, s.ImageByTemplate = []string{w.ami, image}, imageByTemplate })
	for ref, want := range imageByTemplate {
		if template, _ := topology.Find[topology.LaunchTemplate](state.Topology, ref); template.Image != want {
			t.Errorf("the image of %s is %q, want %q", ref, template.Image, want)
		}
	}
}

func TestDuplicateNameErrorListsBothIDs(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
		a, b := w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("a."+cluster)), w.createSubnet(vpc, zones[0], "172.20.1.0/24", baseTags("a."+cluster))
		c, d := w.createInternetGateway(vpc, baseTags(cluster)), w.createInternetGateway("", baseTags(cluster))
		_, err := w.tryObserve()
		for _, part := range []string{"subnet/a." + cluster, a, b, "internet-gateway/" + cluster, c, d, topology.TagCluster} {
			if err == nil || !strings.Contains(err.Error(), part) {
				t.Errorf("want an error that contains %q, got %v", part, err)
			}
		}
	})
}

func TestResourcesWithoutOwnershipTagsAreIgnored(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		w.createVPC("172.20.0.0/16", topology.BaseTags("other.example.com", cluster))
		partialTags := baseTags(cluster)
		delete(partialTags, topology.TagCluster)
		w.createVPC("172.21.0.0/16", partialTags)
		shared := baseTags(cluster)
		shared[topology.OwnershipTag(cluster)] = "shared"
		w.createVPC("172.22.0.0/16", shared)
		if state := w.observe(); state.Topology.Len() > 0 || len(state.Leftovers) > 0 {
			t.Errorf("state = %v, want no resources and no leftovers", state)
		}
	})
}

func TestUnrecognizedOwnedResourcesAreLeftovers(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
		nameless := baseTags("")
		delete(nameless, topology.TagName)
		subnet := w.createSubnet(vpc, zones[0], "172.20.0.0/24", nameless)
		controllerGroup := w.createSecurityGroup(vpc, "k8s-elb-a1b2c3", baseTags("something-else"))
		w.authorizeIngress(controllerGroup, fromCIDR(permission("tcp", 80, 80), "0.0.0.0/0"))
		state := w.observe()
		var got []string
		for _, l := range state.Leftovers {
			got = append(got, fmt.Sprintf("%s %s: %s", l.Kind, l.ID, l.Reason))
		}
		want := []string{
			"subnet " + subnet + ": it has no Name tag",
			"security-group " + controllerGroup + `: the group is named "k8s-elb-a1b2c3", unlike its Name tag`,
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
		if state.Topology.Len() != 1 {
			t.Errorf("the topology has %d resources, want only the VPC", state.Topology.Len())
		}
	})
}

func TestSharedResourcesAreFoundByID(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		vpc := w.createVPC("10.0.0.0/16", nil)
		subnet := w.createSubnet(vpc, zones[0], "10.0.0.0/24", topology.Tags{topology.OwnershipTag(cluster): "shared"})
		gateway := w.createInternetGateway(vpc, nil)
		address := w.allocateElasticIP(nil)
		nat := w.createNATGateway(subnet, address, nil)
		group := w.createSecurityGroup(vpc, "theirs", nil)
		w.importKeyPair("theirs", nil)
		w.createRole("theirs", nil, nil)
		w.createInstanceProfile("theirs", "theirs", nil)
		w.settle()
		shared := []topology.Ref{
			{Kind: topology.KindVPC, Name: vpc}, {Kind: topology.KindInternetGateway, Name: vpc}, {Kind: topology.KindSubnet, Name: subnet},
			{Kind: topology.KindElasticIP, Name: w.publicIP(address)}, {Kind: topology.KindNATGateway, Name: nat}, {Kind: topology.KindSecurityGroup, Name: group},
			{Kind: topology.KindInstanceProfile, Name: "theirs"}, {Kind: topology.KindKeyPair, Name: "theirs"},
		}
		state := w.observe(func(s *discovery.Scope) {
			s.Shared = append(shared, topology.Ref{Kind: topology.KindSubnet, Name: "subnet-0123456789abcdef0"})
		})
		var got []topology.Ref
		for ref, r := range state.Topology.All() {
			if topology.OwnershipOf(r) != topology.Shared {
				t.Errorf("the ownership of %s is %s, want shared", ref, topology.OwnershipOf(r))
			}
			if ref.Kind != topology.KindSecurityGroupRule {
				got = append(got, ref)
			}
		}
		if diff := cmp.Diff(shared, got); diff != "" {
			t.Error(diff)
		}
		if id, _ := state.Bindings.ID(shared[3]); id != address {
			t.Errorf("the address is bound to %q, want %s", id, address)
		}
		if id, _ := state.Bindings.ID(topology.Ref{Kind: topology.KindInternetGateway, Name: vpc}); id != gateway {
			t.Errorf("the gateway of the VPC is bound to %q, want %s", id, gateway)
		}
		seen, _ := topology.Find[topology.Subnet](state.Topology, shared[2])
		if seen.VPC != shared[0] || seen.Zone != zones[0] {
			t.Errorf("subnet = %+v, want it in the shared VPC and the first zone", seen)
		}
	})
}

// publicIP returns the public address of an allocation. Manifests refer to an Elastic IP by this address.
func (w *world) publicIP(allocation string) string {
	w.t.Helper()
	out := must[*ec2.DescribeAddressesOutput](w)(w.EC2.DescribeAddresses(w.t.Context(), &ec2.DescribeAddressesInput{AllocationIds: []string{allocation}}))
	return *out.Addresses[0].PublicIp
}

func TestRouteToDeletedGatewayTargetsItsID(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	w.createInternetGateway(vpc, baseTags(cluster))
	subnet := w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("utility-a."+cluster))
	nat := w.createNATGateway(subnet, w.allocateElasticIP(baseTags("a."+cluster)), baseTags("a."+cluster))
	table := w.createRouteTable(vpc, nil, baseTags("private-a."+cluster))
	w.settle()
	w.createRoute(ec2.CreateRouteInput{RouteTableId: &table, DestinationCidrBlock: aws.String("0.0.0.0/0"), NatGatewayId: &nat})

	target := func(state actual.State) topology.Ref {
		t.Helper()
		found, _ := topology.Find[topology.RouteTable](state.Topology, topology.Ref{Kind: topology.KindRouteTable, Name: "private-a." + cluster})
		if len(found.Routes) != 1 {
			t.Fatalf("routes = %v, want exactly one", found.Routes)
		}
		return found.Routes[0].Target
	}
	if got, want := target(w.observe()), (topology.Ref{Kind: topology.KindNATGateway, Name: "a." + cluster}); got != want {
		t.Errorf("route target = %s, want %s", got, want)
	}
	must[*ec2.DeleteNatGatewayOutput](w)(w.EC2.DeleteNatGateway(t.Context(), &ec2.DeleteNatGatewayInput{NatGatewayId: &nat}))
	state := w.observe() // the gateway is still being deleted
	if got, want := target(state), topology.Given(nat); got != want {
		t.Errorf("route target = %s, want %s", got, want)
	}
	if gateways := topology.Of[topology.NATGateway](state.Topology); len(gateways) > 0 {
		t.Errorf("NAT gateways = %v, want none while the only one is being deleted", gateways)
	}
}

func TestPendingNATGatewayIsObserved(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	subnet := w.createSubnet(vpc, zones[0], "172.20.0.0/24", baseTags("utility-a."+cluster))
	w.createNATGateway(subnet, w.allocateElasticIP(baseTags("a."+cluster)), baseTags("a."+cluster))
	if gateways := topology.Of[topology.NATGateway](w.observe().Topology); len(gateways) != 1 {
		t.Errorf("NAT gateways = %v, want the pending one", gateways)
	}
}

// AWS returns at most 100 route tables per page.
func TestMoreThanOnePageIsRead(t *testing.T) {
	w := newSimulatorWorld(t)
	vpc := w.createVPC("172.20.0.0/16", baseTags(cluster))
	for n := range 101 {
		w.createRouteTable(vpc, nil, baseTags(fmt.Sprintf("private-%d.%s", n, cluster)))
	}
	if tables := topology.Of[topology.RouteTable](w.observe().Topology); len(tables) != 101 {
		t.Errorf("got %d route tables, want 101", len(tables))
	}
}

func TestNonEtcdAndDeletedVolumesAreIgnored(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		w.createVolume(zones[0], etcdVolumeTags("a", "main"))
		w.createVolume(zones[0], baseTags(cluster+"-dynamic-pvc-1").With(topology.Tags{"kubernetes.io/created-for/pvc/name": "data"}))
		w.createVolume(zones[0], baseTags("nodes."+cluster)) // tagged like the root volume of an instance
		deleted := w.createVolume(zones[1], etcdVolumeTags("b", "main"))
		w.settle()
		must[*ec2.DeleteVolumeOutput](w)(w.EC2.DeleteVolume(t.Context(), &ec2.DeleteVolumeInput{VolumeId: &deleted}))
		volumes := topology.Of[topology.Volume](w.observe().Topology)
		if len(volumes) != 1 || volumes[0].Name != "a.etcd-main."+cluster {
			t.Errorf("volumes = %v, want only a.etcd-main", volumes)
		}
	})
}

func TestSubnetIPv6CIDRIsRelativeToVPCBlock(t *testing.T) {
	w := newSimulatorWorld(t)
	id := w.createVPC("172.20.0.0/16", baseTags(cluster))
	vpcs := must[*ec2.DescribeVpcsOutput](w)(w.EC2.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{VpcIds: []string{id}}))
	block := *vpcs.Vpcs[0].Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock
	third := strings.Replace(block, "00::/56", "03::/64", 1)
	w.settle()
	must[*ec2.CreateSubnetOutput](w)(w.EC2.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{
		VpcId: &id, AvailabilityZone: &zones[0], CidrBlock: aws.String("172.20.0.0/24"), Ipv6CidrBlock: &third,
		TagSpecifications: tagSpecs(ec2types.ResourceTypeSubnet, baseTags("a."+cluster)),
	}))
	got, _ := topology.Find[topology.Subnet](w.observe().Topology, topology.Ref{Kind: topology.KindSubnet, Name: "a." + cluster})
	if got.IPv6CIDR != "/64#3" {
		t.Errorf("subnet %s in block %s is observed as %s, want /64#3", third, block, got.IPv6CIDR)
	}
}

func TestErrorListsEveryDeniedCall(t *testing.T) {
	w := newSimulatorWorld(t)
	w.region.SetIntercept(awssim.FirstOf(
		awssim.OnOperation("ec2", "DescribeSubnets", awssim.Deny), awssim.OnOperation("iam", "GetRole", awssim.Deny),
	))
	_, err := w.tryObserve()
	for _, part := range []string{"list the cluster's subnets", "ec2:DescribeSubnets", "read IAM role nodes." + cluster, "iam:GetRole"} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("want an error that contains %q, got %v", part, err)
		}
	}
	if action, denied := awscall.DeniedAction(err); !denied || action == "" {
		t.Errorf("DeniedAction does not recognize the error: %v", err)
	}
}

func TestEveryFailedReadSaysWhatWasBeingRead(t *testing.T) {
	w := newSimulatorWorld(t)
	w.createHACluster()
	w.settle()
	w.createHostedZone("example.com", "")
	scope := func(s *discovery.Scope) {
		withZone(enclosingZone, "api."+cluster)(s)
		s.InstanceTypes = []string{"t3.medium"}
		s.APIAddresses = true
		s.DeletesCluster = true
	}

	before := w.calls.ByOperation()
	w.observe(scope)

	saysWhat := regexp.MustCompile(`^(list|read|describe|find) .+: `)
	for operation, count := range w.calls.ByOperation() {
		if count == before[operation] {
			continue
		}

		w.region.SetIntercept(func(call awssim.Call) awssim.Outcome {
			if call.Operation == operation {
				return awssim.Deny
			}
			return awssim.Proceed
		})
		if _, err := w.tryObserve(scope); err == nil || !saysWhat.MatchString(err.Error()) {
			t.Errorf("%s is denied: error = %v, want one that begins with what was being read", operation, err)
		}
	}
}

func TestCanceledObservationReturnsOneError(t *testing.T) {
	w := newSimulatorWorld(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := discovery.Observe(ctx, w.Clients, discovery.Scope{Cluster: cluster, Region: "us-east-1"})
	if !errors.Is(err, context.Canceled) || strings.Count(err.Error(), "observe") != 1 {
		t.Errorf("error = %v, want context.Canceled, reported once", err)
	}
}
