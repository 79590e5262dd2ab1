package discovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
)

// IsResourceGone reports whether the EC2 resource with the given ID does not exist, has failed or is being deleted. It describes the
// resource by ID, because being absent from a list does not prove that a resource is gone. It supports volumes, and the network
// resources that AWS would create a second time if asked.
func IsResourceGone(ctx context.Context, clients awsapi.Clients, id string) (bool, error) {
	output, err := describeByID(ctx, clients.EC2, id)
	if awscall.IsNotFound(err) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("describe %s: %w", id, err)
	}
	if awsapi.CountEntries(output) == 0 {
		return false, fmt.Errorf("describe %s: AWS returned neither the resource nor an error", id)
	}

	var state string
	switch out := output.(type) {
	case *ec2.DescribeVolumesOutput:
		state = string(out.Volumes[0].State)
	case *ec2.DescribeNatGatewaysOutput:
		state = string(out.NatGateways[0].State)
	}
	return slices.Contains([]string{"error", "failed", "deleting", "deleted"}, state), nil
}

// describeByID makes the Describe call that matches the ID's prefix. Any other ID is treated as a volume ID.
func describeByID(ctx context.Context, api *ec2.Client, id string) (any, error) {
	ids := []string{id}
	prefix, _, _ := strings.Cut(id, "-")

	switch prefix {
	case "vpc":
		return api.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{VpcIds: ids})
	case "dopt":
		return api.DescribeDhcpOptions(ctx, &ec2.DescribeDhcpOptionsInput{DhcpOptionsIds: ids})
	case "igw":
		return api.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{InternetGatewayIds: ids})
	case "rtb":
		return api.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{RouteTableIds: ids})
	case "nat":
		return api.DescribeNatGateways(ctx, &ec2.DescribeNatGatewaysInput{NatGatewayIds: ids})
	case "eipalloc":
		return api.DescribeAddresses(ctx, &ec2.DescribeAddressesInput{AllocationIds: ids})
	}
	return api.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: ids})
}

// ResolveKeyAlias resolves a KMS key alias to the key's ARN. EC2 reports a volume's key only by ARN.
func ResolveKeyAlias(ctx context.Context, clients awsapi.Clients, alias string) (string, error) {
	out, err := clients.KMS.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: &alias})
	if err != nil {
		return "", fmt.Errorf("describe KMS key %s: %w", alias, err)
	}
	return aws.ToString(out.KeyMetadata.Arn), nil
}

// IsEtcdCreated reports whether etcd-manager has created the etcd cluster whose backup store is at the URL backups.
func IsEtcdCreated(ctx context.Context, stores kopsstore.Opener, backups string) (bool, error) {
	store, err := stores.Open(ctx, backups)
	if err != nil {
		return false, err
	}

	_, err = store.Stat(ctx, "control/etcd-cluster-created")
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check whether the etcd cluster was created: %w", err)
	}
	return true, nil
}

// ReadImageFiles returns the state store files in which kops refers to container images, oldest first. others are the already
// listed objects that sort after the addons folder. It makes one list call, and one read for each file that is not cached.
//
// The files have no secrets. base is the URL of the cluster's folder.
func ReadImageFiles(ctx context.Context, stores kopsstore.Opener, base string, others []kopsstore.Object) ([]topology.BootFile, error) {
	store, err := stores.Open(ctx, base)
	if err != nil {
		return nil, err
	}
	files, err := store.Objects(ctx, kopsstore.AddonsFolder, "")
	if err != nil {
		return nil, err
	}

	for _, object := range others {
		if strings.HasPrefix(object.Key, "igconfig/") || strings.HasPrefix(object.Key, "manifests/") || object.Key == completedSpec {
			files = append(files, object)
		}
	}
	slices.SortStableFunc(files, func(a, b kopsstore.Object) int { return a.LastModified.Compare(b.LastModified) })

	return awsapi.MapConcurrently(ctx, files, func(ctx context.Context, object kopsstore.Object) (topology.BootFile, error) {
		if topology.MayHoldSecret(object.Key) {
			addon, err := ReadSecretAddon(ctx, stores, base, object)
			return topology.BootFile{Path: object.Key, Content: addon.Manifest}, err
		}

		text, err := store.Read(ctx, object.Key)
		if err != nil {
			return topology.BootFile{}, err
		}
		return topology.BootFile{Path: object.Key, Content: string(text)}, nil
	})
}
