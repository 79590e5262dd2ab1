package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbtypes "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeAPIAddresses reads the API load balancer's addresses from its network interfaces, because ELB does not report the
// addresses that EC2 assigned.
func observeAPIAddresses(ctx context.Context, o *discovery) error {
	balancer := o.apiBalancer()
	if !o.scope.APIAddresses || balancer == nil {
		return nil
	}
	if balancer.State != nil && balancer.State.Code == elbtypes.LoadBalancerStateEnumProvisioning {
		return nil
	}

	interfaces, err := o.describeInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{
		Filters: []ec2types.Filter{
			awsapi.Filter("vpc-id", aws.ToString(balancer.VpcId)),
			awsapi.Filter("interface-type", "network_load_balancer"),
		},
	})
	if err != nil {
		return fmt.Errorf("list the network interfaces of load balancer %s: %w", aws.ToString(balancer.LoadBalancerName), err)
	}

	o.apiAddresses = listBalancerAddresses(*balancer, interfaces)
	return nil
}

// listBalancerAddresses returns the sorted addresses of a load balancer, or nil until it has all of them. Its interfaces appear
// one at a time, and instances that booted with a partial list would all be replaced later.
func listBalancerAddresses(balancer elbtypes.LoadBalancer, interfaces []ec2types.NetworkInterface) []string {
	descriptionPrefix := "ELB net/" + aws.ToString(balancer.LoadBalancerName) + "/"
	needsIPv6 := balancer.IpAddressType == elbtypes.IpAddressTypeDualstack

	var addresses []string
	ready := map[string]bool{} // by subnet ID
	for _, eni := range interfaces {
		if !strings.HasPrefix(aws.ToString(eni.Description), descriptionPrefix) {
			continue
		}

		if address := aws.ToString(eni.PrivateIpAddress); address != "" {
			addresses = append(addresses, address)
		}
		for _, address := range eni.Ipv6Addresses {
			addresses = append(addresses, aws.ToString(address.Ipv6Address))
		}

		lacksIPv6 := needsIPv6 && len(eni.Ipv6Addresses) == 0
		ready[aws.ToString(eni.SubnetId)] = eni.PrivateIpAddress != nil && !lacksIPv6
	}

	for _, zone := range balancer.AvailabilityZones {
		if !ready[aws.ToString(zone.SubnetId)] {
			return nil
		}
	}

	slices.Sort(addresses)
	return addresses
}

// apiBalancer returns the newest network load balancer for the API servers, or nil if there is none.
func (o *discovery) apiBalancer() *elbtypes.LoadBalancer {
	for _, balancer := range o.ownedLoadBalancers() {
		if o.balancerTags(balancer)[topology.TagName] == "api."+o.scope.Cluster {
			return &balancer
		}
	}
	return nil
}

// apiEndpoint returns the endpoint of the API's network load balancer, or else that of its Classic load balancer.
func (o *discovery) apiEndpoint() actual.APIEndpoint {
	if balancer := o.apiBalancer(); balancer != nil {
		return actual.APIEndpoint{DNSName: aws.ToString(balancer.DNSName), Addresses: o.apiAddresses}
	}
	for _, classic := range o.classicELBs {
		if classic.tags[topology.TagName] == "api."+o.scope.Cluster {
			return actual.APIEndpoint{DNSName: aws.ToString(classic.DNSName), Classic: true}
		}
	}
	return actual.APIEndpoint{}
}

// FindAPIBalancer returns the newest revision of the network load balancer of a cluster's API servers. awsName is the name of its
// first revision. If there is none, the error is one for [awscall.IsNotFound].
func FindAPIBalancer(ctx context.Context, api *elb.Client, cluster, awsName string) (elbtypes.LoadBalancer, error) {
	all, err := listLoadBalancers(ctx, api)
	if err != nil {
		return elbtypes.LoadBalancer{}, err
	}

	// The names of the revisions differ only in the hash at their end.
	withoutHash := awsName[:strings.LastIndex(awsName, "-")+1]

	var newest elbtypes.LoadBalancer
	var newestRevision int64
	for _, balancer := range all {
		name := aws.ToString(balancer.LoadBalancerName)
		switch {
		case name == awsName && newestRevision == 0:
			newest = balancer
		case name != awsName && strings.HasPrefix(name, withoutHash):
			revision, err := readRevision(ctx, api, aws.ToString(balancer.LoadBalancerArn), "api."+cluster)
			if err != nil {
				return elbtypes.LoadBalancer{}, err
			}
			if revision > newestRevision {
				newest = balancer
				newestRevision = revision
			}
		}
	}

	if newest.LoadBalancerArn == nil {
		message := "the load balancer " + awsName + " does not exist"
		return elbtypes.LoadBalancer{}, &elbtypes.LoadBalancerNotFoundException{Message: &message}
	}
	return newest, nil
}

// readRevision returns the revision of a load balancer, or zero unless it has the given Name tag.
func readRevision(ctx context.Context, api *elb.Client, arn, name string) (int64, error) {
	descriptions, err := describeBalancerTags(ctx, api, arn)
	if err != nil {
		return 0, err
	}

	tags := elbTags(firstOrZero(descriptions).Tags)
	if tags[topology.TagName] != name {
		return 0, nil
	}
	return revisionOf(tags), nil
}
