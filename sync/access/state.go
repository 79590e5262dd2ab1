package access

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/format"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/sync/state"
)

// ClusterStore opens the documents that Quorate stores for a cluster. It needs only the cluster's Name, Region and ConfigBase.
func (a *Accounts) ClusterStore(ctx context.Context, cluster desired.Cluster) (*state.Store, error) {
	notes, err := a.Notes(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return state.New(notes, cluster.Name+"/"), nil
}

// ClusterExists reports whether the state store has any object of the cluster, from Quorate or from kops. It lists objects and
// reads none.
func (a *Accounts) ClusterExists(ctx context.Context, cluster desired.Cluster) (bool, error) {
	notes, err := a.Notes(ctx, cluster)
	if err != nil {
		return false, err
	}

	objects, err := notes.List(ctx, cluster.Name+"/")
	if err != nil {
		return false, fmt.Errorf("search for Quorate's state of %s: %w", cluster.Name, err)
	}
	if len(objects) > 0 {
		return true, nil
	}

	store, err := a.Buckets(cluster).Open(ctx, cluster.ConfigBase)
	if err != nil {
		return false, err
	}

	objects, err = store.Objects(ctx, "config", "")
	if err != nil {
		return false, fmt.Errorf("search for kops's state of %s: %w", cluster.Name, err)
	}
	return len(objects) > 0, nil
}

// CallerARN returns the ARN of the user's own credentials, before any role is assumed. The assumed role would not identify the
// user, because all of its sessions have the same name.
func (a *Accounts) CallerARN(ctx context.Context, region string) (string, error) {
	options := a.awsOptions("", region)
	options.RoleARN = ""
	options.MaxAttempts = 2
	clients, err := awsapi.Load(ctx, options)
	if err != nil {
		return "", err
	}

	out, err := clients.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return "", fmt.Errorf("identify the caller: %w", err)
	}
	return aws.ToString(out.Arn), nil
}

// probeTimeout bounds the two requests of one probe, with their retries.
const probeTimeout = 15 * time.Second

// Probe checks that EC2 and the state store can be read. It makes two requests for each group of clusters that share a role, a
// region and a state store. It returns an error, or nil on success, for each cluster name.
func (a *Accounts) Probe(ctx context.Context, clusters []desired.Cluster) map[string]error {
	type probeKey struct{ role, externalID, region, stateStore string }

	results := map[string]error{}
	probed := map[probeKey]error{}
	for _, cluster := range clusters {
		options := a.awsOptions(cluster.Name, cluster.Region)
		key := probeKey{
			role:       options.RoleARN,
			externalID: options.ExternalID,
			region:     cluster.Region,
			stateStore: topology.ParentFolder(cluster.ConfigBase),
		}

		if _, done := probed[key]; !done {
			probed[key] = a.probeCluster(ctx, cluster)
		}
		results[cluster.Name] = probed[key]
	}
	return results
}

func (a *Accounts) probeCluster(ctx context.Context, cluster desired.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	opened, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return err
	}

	if _, err := opened.reader.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{MaxResults: aws.Int32(5)}); err != nil {
		return fmt.Errorf("list the VPCs in %s: %w", cluster.Region, err)
	}
	// A damaged lease says nothing of this replica, and only a leader replaces it.
	if _, err := a.leaseHolder(ctx, cluster); err != nil && !format.IsDamaged(err) {
		return fmt.Errorf("check the lease of %s: %w", cluster.Name, err)
	}
	return nil
}
