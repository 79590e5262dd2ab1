package scenario

import (
	"maps"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/rig"
)

// An operator is a user who changes the AWS account directly, alongside the service.
type operator struct {
	awsapi.Clients
	testing.TB
}

func newOperator(t testing.TB, sim *sim) operator {
	t.Helper()
	return operatorIn(t, sim, "us-east-1")
}

func operatorIn(t testing.TB, sim *sim, region string) operator {
	t.Helper()
	return operator{rig.NewOperator(t, region, rig.Direct(sim.region)), t}
}

func (o operator) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

func (o operator) tag(id string, tags topology.Tags) {
	o.Helper()
	_, err := o.EC2.CreateTags(o.Context(), &ec2.CreateTagsInput{Resources: []string{id}, Tags: ec2Tags(tags)})
	o.must(err)
}

func ec2Tags(tags topology.Tags) []ec2types.Tag {
	var list []ec2types.Tag
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		list = append(list, ec2types.Tag{Key: &k, Value: aws.String(tags[k])})
	}
	return list
}
