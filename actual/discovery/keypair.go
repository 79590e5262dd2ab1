package discovery

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/topology"
)

func observeKeyPairs(ctx context.Context, o *discovery) error {
	describe := func(filters []ec2types.Filter) ([]ec2types.KeyPairInfo, error) {
		out, err := o.clients.EC2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{Filters: filters, IncludePublicKey: aws.Bool(true)})
		if err != nil {
			return nil, err
		}
		return out.KeyPairs, nil
	}
	nameOf := func(keyPair ec2types.KeyPairInfo) *string { return keyPair.KeyName }

	keyPairs, err := describeAll(o.filterSets(topology.KindKeyPair, "key-name"), describe, nameOf)
	if err != nil {
		return fmt.Errorf("list the cluster's key pairs: %w", err)
	}

	o.keyPairs = keyPairs
	return nil
}

// convertKeyPairs adds the key pairs that the cluster owns or the manifest names to the observed resources. It names each by its
// key name, because kops gives all key pairs of a cluster the same Name tag.
func convertKeyPairs(o *discovery) {
	for _, keyPair := range o.keyPairs {
		name := aws.ToString(keyPair.KeyName)
		tags := ec2Tags(keyPair.Tags)
		switch {
		case o.isShared(topology.KindKeyPair, name):
			o.addResource(name, topology.KeyPair{Name: name, Tags: tags, Ownership: topology.Shared})
		case o.hasOwnershipTags(tags):
			o.addResource(name, topology.KeyPair{
				Name:      name,
				PublicKey: trimKeyComment(keyPair.PublicKey),
				Tags:      tags,
				Ownership: topology.Owned,
			})
		}
	}
}

// trimKeyComment removes the comment from an OpenSSH public key, leaving "TYPE BASE64".
func trimKeyComment(key *string) string {
	fields := strings.Fields(aws.ToString(key))
	return strings.Join(fields[:min(len(fields), 2)], " ")
}
