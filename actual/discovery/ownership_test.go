package discovery

import (
	"cmp"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

func TestIdentifyResourceGivenByID(t *testing.T) {
	o := &discovery{
		scope:  Scope{Cluster: "ha", Owned: []topology.Ref{{Kind: topology.KindSecurityGroup, Name: "nodes"}}},
		shared: map[topology.Kind][]string{topology.KindSecurityGroup: {"sg-1"}},
	}

	for name, c := range map[string]struct {
		tags topology.Tags
		want identity
	}{
		"it has only the name of a desired resource": {topology.Tags{topology.TagName: "nodes"}, identity{"sg-1", topology.Shared}},
		"it has only the cluster's tags":             {topology.BaseTags("ha", "ingress"), identity{"sg-1", topology.Shared}},
		"the cluster also creates it":                {topology.BaseTags("ha", "nodes"), identity{"nodes", topology.Owned}},
	} {
		got, _ := o.identifyResource(candidate{kind: topology.KindSecurityGroup, id: "sg-1", tags: c.tags})
		if got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestOnlyWhatTheClusterHasHandedOverIsTakenBack(t *testing.T) {
	ownership := topology.OwnershipTag(testCluster)
	foreign := topology.Tags{topology.TagName: "a", ownership: "shared"}
	handedOver := foreign.With(topology.Tags{topology.TagCluster: testCluster})
	successor := awsapi.TagSpecifications(ec2types.ResourceTypeSubnet, handedOver.With(topology.Tags{ownership: "owned"}))[0].Tags
	wanted := []topology.Ref{{Kind: topology.KindSubnet, Name: "a"}}

	for name, c := range map[string]struct {
		tags   topology.Tags
		scope  Scope
		others []ec2types.Subnet
		vpc    string
		want   bool
	}{
		"the handover is reverted": {
			tags:  handedOver,
			scope: Scope{Owned: wanted},
			want:  true,
		},
		"the manifests no longer have it": {
			tags: handedOver,
		},
		"another team has created it": {
			tags:  foreign,
			scope: Scope{Owned: wanted},
		},
		"an earlier cluster has left it in another VPC": {
			tags:  handedOver,
			scope: Scope{Owned: wanted},
			vpc:   "vpc-2",
		},
		"the cluster is being deleted": {
			tags:  handedOver,
			scope: Scope{Owned: wanted, DeletesCluster: true},
		},
		"the cluster has created another one since": {
			tags:   handedOver,
			scope:  Scope{Owned: wanted},
			others: []ec2types.Subnet{{Tags: successor}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var o discovery
			o.scope = c.scope
			o.scope.Cluster = testCluster
			o.vpcs.found = []ec2types.Vpc{{VpcId: aws.String("vpc-1")}}
			o.subnets = []ec2types.Subnet{{SubnetId: aws.String("subnet-1"), VpcId: aws.String(cmp.Or(c.vpc, "vpc-1"))}}
			o.subnets = append(o.subnets, c.others...)

			if _, got := o.identifyResource(candidate{kind: topology.KindSubnet, id: "subnet-1", tags: c.tags}); got != c.want {
				t.Errorf("taken back = %t, want %t", got, c.want)
			}
		})
	}
}
