package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// keyPairs returns the handler for EC2 key pairs. A key pair is identified by its name, which is what launch templates and most
// API calls accept.
func (e env) keyPairs() kindHandler {
	k := keyPairs{e}
	return newKindHandler(handler[topology.KeyPair]{
		create:     k.importKey,
		adopt:      k.adopt,
		updateTags: k.updateTags,
		remove: sdkCall(e.clients.EC2.DeleteKeyPair, func(t task[topology.KeyPair], in *ec2.DeleteKeyPairInput) {
			in.KeyName = &t.have.Name
		}),
		inUse: usedBy("another resource"),
	})
}

type keyPairs struct{ env }

func (k keyPairs) importKey(ctx context.Context, t task[topology.KeyPair]) (string, error) {
	if t.want.PublicKey == "" {
		return "", fmt.Errorf("there is no public key for %s", t.want.Ref())
	}

	_, err := k.clients.EC2.ImportKeyPair(ctx, &ec2.ImportKeyPairInput{
		KeyName:           &t.want.Name,
		PublicKeyMaterial: []byte(t.want.PublicKey),
		TagSpecifications: awsapi.TagSpecifications(ec2types.ResourceTypeKeyPair, t.want.Tags),
	})
	if err != nil {
		return "", err
	}
	return t.want.Name, nil
}

// adopt is called when the desired name is taken. It returns the name if the cluster owns the existing key pair.
func (k keyPairs) adopt(ctx context.Context, t task[topology.KeyPair], conflict error) (string, error) {
	id, err := k.findID(ctx, t.want.Name)
	if err != nil {
		return "", err
	}
	if id == "" {
		return "", foreignNameError(t.want.Ref(), conflict)
	}
	return t.want.Name, nil
}

// findID returns the EC2 ID of the named key pair, or "" if the cluster owns no such key pair.
func (k keyPairs) findID(ctx context.Context, name string) (string, error) {
	out, err := k.clients.EC2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{
		Filters: append(ownedFilters(k.cluster), awsapi.Filter("key-name", name)),
	})
	if err != nil {
		return "", fmt.Errorf("find the key pair %s: %w", name, err)
	}
	if len(out.KeyPairs) == 0 {
		return "", nil
	}
	return aws.ToString(out.KeyPairs[0].KeyPairId), nil
}

// updateTags resolves the name to an EC2 ID first, because the tagging API does not accept a key pair's name.
func (k keyPairs) updateTags(ctx context.Context, name string, tags tagChange) error {
	id, err := k.findID(ctx, name)
	if err != nil {
		return err
	}
	if id == "" {
		return condition.Wait(NotVisibleYet("the key pair"))
	}
	return k.tagEC2(ctx, id, tags)
}
