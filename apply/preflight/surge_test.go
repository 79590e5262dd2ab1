package preflight

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/topology"
)

// fakeUsage is a region with these instances, and with one network interface.
type fakeUsage struct {
	instances []ec2types.Instance
	eni       ec2types.NetworkInterface
	err       error
}

func (f fakeUsage) DescribeInstances(context.Context, *ec2.DescribeInstancesInput, ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
	return &ec2.DescribeInstancesOutput{Reservations: []ec2types.Reservation{{Instances: f.instances}}}, nil
}

func (f fakeUsage) DescribeNetworkInterfaces(context.Context, *ec2.DescribeNetworkInterfacesInput, ...func(*ec2.Options)) (*ec2.DescribeNetworkInterfacesOutput, error) {
	return &ec2.DescribeNetworkInterfacesOutput{NetworkInterfaces: []ec2types.NetworkInterface{f.eni}}, f.err
}

func TestASurgeWithPrefixesNeedsWholeBlocks(t *testing.T) {
	// The subnet has 64 blocks, of which AWS uses the first and the last.
	subnet := topology.Subnet{Name: "a", CIDR: netip.MustParsePrefix("10.0.0.0/22"), Ownership: topology.Owned}
	const usable = 1024 - reservedAddresses

	var packed, scattered, delegated ec2types.NetworkInterface
	for i := range 62 {
		address := func(n int) ec2types.NetworkInterfacePrivateIpAddress {
			return ec2types.NetworkInterfacePrivateIpAddress{PrivateIpAddress: aws.String(fmt.Sprintf("10.0.%d.%d", n/256, n%256))}
		}
		packed.PrivateIpAddresses = append(packed.PrivateIpAddresses, address(16+i))
		scattered.PrivateIpAddresses = append(scattered.PrivateIpAddresses, address(16+16*i))
	}
	delegated.Ipv4Prefixes = []ec2types.Ipv4PrefixSpecification{{Ipv4Prefix: aws.String("10.0.1.0/28")}, {Ipv4Prefix: aws.String("10.0.2.0/28")}}

	withPrefix := []netip.Prefix{netip.MustParsePrefix("10.0.0.16/32"), netip.MustParsePrefix("10.0.1.0/28")}
	for name, c := range map[string]struct {
		addresses  []netip.Prefix
		usage      fakeUsage
		used, want int
	}{
		"four blocks are in use":            {addresses: withPrefix, usage: fakeUsage{eni: packed}, used: 62, want: 58 / 2 / surgeShare},
		"two blocks are delegated":          {addresses: withPrefix, usage: fakeUsage{eni: delegated}, used: 32, want: 60 / 2 / surgeShare},
		"each block has one address":        {addresses: withPrefix, usage: fakeUsage{eni: scattered}, used: 62},
		"another account has the addresses": {addresses: withPrefix, used: 62},
		"the interfaces cannot be read":     {addresses: withPrefix, usage: fakeUsage{err: errors.New("denied")}},
		"the nodes have no prefixes":        {addresses: withPrefix[:1], usage: fakeUsage{eni: scattered}, used: 62, want: 1152 / 2 / surgeShare},
	} {
		t.Run(name, func(t *testing.T) {
			group, template := newGroup("nodes", 1, subnet.Ref())
			in := inputCreating(t, actual.Facts{FreeAddresses: map[topology.Ref]int{subnet.Ref(): usable - c.used}}, subnet, group, template)
			in.Changes = nil
			in.SlowStarts = []topology.Ref{group.Ref()}
			in.Have.Topology = in.Want
			in.Have.Bindings = topology.Bindings{subnet.Ref(): "subnet-1"}
			in.Have.Instances = []topology.Instance{{Group: group.Ref(), State: "running", Lifecycle: "InService", Addresses: c.addresses}}

			_, clients := startRegion(t)
			clients.EC2 = fakeClients(c.usage).EC2
			var found Findings
			if got := measureSurgeRoom(t.Context(), clients, in, &found)[group.Ref()]; got != c.want {
				t.Errorf("there is room for %d instances, want %d", got, c.want)
			}
			if (len(found.Warnings) > 0) != (c.usage.err != nil) {
				t.Errorf("warnings = %q, want one only after an error", found.Warnings)
			}
		})
	}
}

func TestATypeWithoutAKnownQuotaDoesNotSurge(t *testing.T) {
	for _, name := range []string{"trn1.2xlarge", "m99.large"} {
		group, template := newGroup("nodes", 8)
		template.InstanceType = name
		in := inputCreating(t, actual.Facts{}, group, template)
		in.SlowStarts = []topology.Ref{group.Ref()}

		_, clients := startRegion(t)
		var found Findings
		if got := measureSurgeRoom(t.Context(), clients, in, &found)[group.Ref()]; got != 0 {
			t.Errorf("there is room for %d instances of %s, want none", got, name)
		}
		if !slices.EqualFunc(found.Warnings, []string{name}, strings.Contains) {
			t.Errorf("warnings = %q, want one that names %s", found.Warnings, name)
		}
	}
}

func TestEachInstanceCountsAgainstItsOwnQuota(t *testing.T) {
	const onDemand, olderSpot, p5Spot = "L-417A185B", "L-7212CCBC", "L-C4BD4855"
	inBlock := ec2types.Instance{InstanceType: "p5.48xlarge", InstanceLifecycle: ec2types.InstanceLifecycleTypeCapacityBlock}

	for name, c := range map[string]struct {
		instanceType string
		isSpot       bool
		quotas       map[string]float64
		running      []ec2types.Instance
		exceeded     string
	}{
		"P5 has its own on Spot":        {instanceType: "p5.48xlarge", isSpot: true, quotas: map[string]float64{p5Spot: 192}},
		"that one is too low":           {instanceType: "p5.48xlarge", isSpot: true, quotas: map[string]float64{p5Spot: 0, olderSpot: 192}, exceeded: p5Spot},
		"the account lacks that one":    {instanceType: "p5.48xlarge", isSpot: true, exceeded: olderSpot},
		"P4 does not use it":            {instanceType: "p4d.24xlarge", isSpot: true, quotas: map[string]float64{p5Spot: 192}, exceeded: olderSpot},
		"a Capacity Block uses nothing": {instanceType: "p5.48xlarge", quotas: map[string]float64{onDemand: 192}, running: []ec2types.Instance{inBlock}},
		"another instance does": {
			instanceType: "p5.48xlarge", quotas: map[string]float64{onDemand: 192},
			running: []ec2types.Instance{{InstanceType: "p4d.24xlarge"}}, exceeded: onDemand,
		},
	} {
		t.Run(name, func(t *testing.T) {
			group, template := newGroup("nodes", 1)
			template.InstanceType = c.instanceType
			if c.isSpot {
				template.Spot.MaxPrice = "100"
			}

			region, clients := startRegion(t)
			region.SetQuotas(c.quotas)
			clients.EC2 = fakeClients(fakeUsage{instances: c.running}).EC2
			var found Findings
			if err := checkQuotas(t.Context(), clients, inputCreating(t, actual.Facts{}, group, template), &found); err != nil {
				t.Fatal(err)
			}
			if got := reasons(found); !slices.EqualFunc(got, strings.Fields(c.exceeded), strings.Contains) {
				t.Errorf("problems = %q, want one only for the quota %q", got, c.exceeded)
			}
		})
	}
}
