package actual

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/topology"
)

func observeKeyPairs(ctx context.Context, o *observation) (err error) {
	o.keyPairs, err = union(o.lookups(topology.KindKeyPair, "key-name"), func(filters []ec2types.Filter) ([]ec2types.KeyPairInfo, error) {
		out, err := o.clients.EC2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{Filters: filters, IncludePublicKey: aws.Bool(true)})
		if err != nil {
			return nil, err
		}
		return out.KeyPairs, nil
	}, func(found ec2types.KeyPairInfo) *string { return found.KeyName })
	return err
}

// convertKeyPairs names a key pair by its own name: kops gives all of a cluster's one
// Name tag.
func convertKeyPairs(o *observation) {
	for _, k := range o.keyPairs {
		name := aws.ToString(k.KeyName)
		tags := ec2Tags(k.Tags)
		switch {
		case o.isShared(topology.KindKeyPair, name):
			o.add(name, topology.KeyPair{Name: name, Tags: tags, Ownership: topology.Shared})
		case o.owns(tags):
			o.add(name, topology.KeyPair{Name: name, PublicKey: withoutComment(k.PublicKey), Tags: tags, Ownership: topology.Owned})
		}
	}
}

// withoutComment cuts an OpenSSH public key down to its type and its base64 text.
func withoutComment(key *string) string {
	fields := strings.Fields(aws.ToString(key))
	return strings.Join(fields[:min(len(fields), 2)], " ")
}
