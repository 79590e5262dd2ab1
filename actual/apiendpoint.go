package actual

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// APIEndpoint is where the load balancer in front of the API servers is reached; zero without one. Instances boot from
// files that name it.
type APIEndpoint struct {
	DNSName string
	// Addresses are the private ones, and those of IPv6, sorted; only observed if [Scope.APIAddresses]. There are
	// none until the load balancer is active and has all of them.
	Addresses []string
	// Classic tells a load balancer of the first generation.
	Classic bool
}

// observeAPIAddresses asks for the network interfaces of the load balancer: Elastic Load Balancing does not tell
// the addresses that EC2 chose for it.
func observeAPIAddresses(ctx context.Context, o *observation) error {
	own := o.apiBalancer()
	if !o.scope.APIAddresses || own == nil || own.State != nil && own.State.Code == elbtypes.LoadBalancerStateEnumProvisioning {
		return nil
	}
	pages := ec2.NewDescribeNetworkInterfacesPaginator(o.clients.EC2, &ec2.DescribeNetworkInterfacesInput{
		Filters: []ec2types.Filter{awsapi.Filter("vpc-id", aws.ToString(own.VpcId)), awsapi.Filter("interface-type", "network_load_balancer")},
	})
	cards, err := awsapi.All(ctx, pages, func(p *ec2.DescribeNetworkInterfacesOutput) []ec2types.NetworkInterface { return p.NetworkInterfaces })
	ready := map[string]bool{} // by subnet
	for _, card := range cards {
		if !strings.HasPrefix(aws.ToString(card.Description), "ELB net/"+aws.ToString(own.LoadBalancerName)+"/") {
			continue
		}
		if address := aws.ToString(card.PrivateIpAddress); address != "" {
			o.apiAddresses = append(o.apiAddresses, address)
		}
		ready[aws.ToString(card.SubnetId)] = card.PrivateIpAddress != nil && (own.IpAddressType != elbtypes.IpAddressTypeDualstack || len(card.Ipv6Addresses) > 0)
		for _, address := range card.Ipv6Addresses {
			o.apiAddresses = append(o.apiAddresses, aws.ToString(address.Ipv6Address))
		}
	}
	// The interfaces appear one after another. Instances that booted with some of the addresses would all be replaced.
	if slices.ContainsFunc(own.AvailabilityZones, func(z elbtypes.AvailabilityZone) bool { return !ready[aws.ToString(z.SubnetId)] }) {
		o.apiAddresses = nil
	}
	slices.Sort(o.apiAddresses)
	return err
}

// apiBalancer is the newest network load balancer in front of the API servers; nil if there is none.
func (o *observation) apiBalancer() *elbtypes.LoadBalancer {
	for _, l := range o.ownLoadBalancers() {
		if o.loadBalancers.tags[aws.ToString(l.LoadBalancerArn)][topology.TagName] == "api."+o.scope.Cluster {
			return &l
		}
	}
	return nil
}

func (o *observation) apiEndpoint() APIEndpoint {
	if own := o.apiBalancer(); own != nil {
		return APIEndpoint{DNSName: aws.ToString(own.DNSName), Addresses: o.apiAddresses}
	}
	for _, c := range o.classics {
		if c.tags[topology.TagName] == "api."+o.scope.Cluster {
			return APIEndpoint{DNSName: aws.ToString(c.DNSName), Classic: true}
		}
	}
	return APIEndpoint{}
}
