package actual

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// observeElasticIPs asks for those that the manifest gives by their public address or their allocation, which is then
// their name.
func observeElasticIPs(ctx context.Context, o *observation) (err error) {
	lookups := [][]ec2types.Filter{o.ours()}
	for _, given := range o.shared[topology.KindElasticIP] {
		by := "public-ip"
		if strings.HasPrefix(given, "eipalloc-") {
			by = "allocation-id"
		}
		lookups = append(lookups, []ec2types.Filter{awsapi.Filter(by, given)})
	}
	o.elasticIPs, err = union(lookups, func(filters []ec2types.Filter) ([]ec2types.Address, error) {
		out, err := o.clients.EC2.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{Filters: filters})
		if err != nil {
			return nil, err
		}
		return out.Addresses, nil
	}, func(found ec2types.Address) *string { return found.AllocationId })
	return err
}

func convertElasticIPs(o *observation) {
	for _, a := range o.elasticIPs {
		id := aws.ToString(a.AllocationId)
		tags := ec2Tags(a.Tags)
		if who, ok := o.identifyBy(a.PublicIp, candidate{kind: topology.KindElasticIP, id: id, tags: tags}); ok {
			o.add(id, topology.ElasticIP{Name: who.name, Tags: tags, Ownership: who.owner})
		}
	}
}
