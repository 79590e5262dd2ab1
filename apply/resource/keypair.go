package resource

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// Key pairs are bound to their names, which is what templates and calls take.
func (e env) keyPairs() row {
	k := keyPairs{e}
	return handled(handler[topology.KeyPair]{
		make: func(ctx context.Context, t task[topology.KeyPair]) (string, error) {
			if t.want.PublicKey == "" {
				return "", fmt.Errorf("there is no public key for %s", t.want.Ref())
			}
			_, err := e.clients.EC2.ImportKeyPair(ctx, &ec2.ImportKeyPairInput{
				KeyName: &t.want.Name, PublicKeyMaterial: []byte(t.want.PublicKey), TagSpecifications: awsapi.Tagged(ec2types.ResourceTypeKeyPair, t.want.Tags),
			})
			return t.want.Name, err
		},
		takeUp: func(ctx context.Context, t task[topology.KeyPair], conflict error) (string, error) {
			id, err := k.find(ctx, t.want.Name)
			if err == nil && id == "" {
				err = foreignNameError(t.want.Ref(), conflict)
			}
			return t.want.Name, err
		},
		tag:    k.tag,
		remove: calling(e.clients.EC2.DeleteKeyPair, func(t task[topology.KeyPair], in *ec2.DeleteKeyPairInput) { in.KeyName = &t.have.Name }),
		inUse:  usedBy("something"),
	})
}

type keyPairs struct{ env }

// find is the id of our pair of that name; empty if there is none.
func (k keyPairs) find(ctx context.Context, name string) (string, error) {
	out, err := k.clients.EC2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{Filters: append(carrying(k.cluster), awsapi.Filter("key-name", name))})
	if err != nil || len(out.KeyPairs) == 0 {
		return "", err
	}
	return aws.ToString(out.KeyPairs[0].KeyPairId), nil
}

// tag finds the pair's id first: tagging is the one call for which a key pair's
// name does not do.
func (k keyPairs) tag(ctx context.Context, name string, tags tagChange) error {
	id, err := k.find(ctx, name)
	if err == nil && id == "" {
		err = condition.Wait(NotShown("the key pair"))
	}
	if err != nil {
		return err
	}
	return k.env.tag(ctx, id, tags)
}
