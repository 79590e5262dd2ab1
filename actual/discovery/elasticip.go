package discovery

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// observeElasticIPs reads the cluster's own Elastic IPs, and the existing ("shared") ones that the manifest specifies by public
// IP or allocation ID. A shared address is named the way the manifest specifies it.
func observeElasticIPs(ctx context.Context, o *discovery) error {
	lookups := [][]ec2types.Filter{o.creatorFilters(topology.KindElasticIP)}
	for _, given := range o.shared[topology.KindElasticIP] {
		filterName := "public-ip"
		if strings.HasPrefix(given, "eipalloc-") {
			filterName = "allocation-id"
		}
		lookups = append(lookups, []ec2types.Filter{awsapi.Filter(filterName, given)})
	}

	describe := func(filters []ec2types.Filter) ([]ec2types.Address, error) {
		out, err := o.clients.EC2.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: filters})
		if err != nil {
			return nil, err
		}
		return out.Addresses, nil
	}
	addresses, err := describeAll(lookups, describe, func(address ec2types.Address) *string { return address.AllocationId })
	if err != nil {
		return fmt.Errorf("list the cluster's elastic IPs: %w", err)
	}

	o.elasticIPs = addresses
	return nil
}

// convertElasticIPs adds the cluster's own and shared Elastic IPs to the observed resources.
func convertElasticIPs(o *discovery) {
	for _, address := range o.elasticIPs {
		id := aws.ToString(address.AllocationId)
		tags := ec2Tags(address.Tags)
		if ident, ok := o.identifyByKey(address.PublicIp, candidate{kind: topology.KindElasticIP, id: id, tags: tags}); ok {
			o.addResource(id, topology.ElasticIP{Name: ident.name, Tags: tags, Ownership: ident.owner})
		}
	}
}
