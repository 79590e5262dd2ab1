package access

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/sync/state"
	"github.com/quorate/quorate/topology"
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
	if err != nil || len(objects) > 0 {
		return err == nil, err
	}

	store, err := a.Buckets(cluster).Open(ctx, cluster.ConfigBase)
	if err != nil {
		return false, err
	}
	objects, err = store.Objects(ctx, "config", "")
	return len(objects) > 0, err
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
		return "", err
	}
	return aws.ToString(out.Arn), nil
}

// probeTimeout bounds the two requests of one probe, with their retries.
const probeTimeout = 15 * time.Second

// Probe checks that EC2 and the state store can be read. It makes two requests for each group of clusters that share a role, a
// region and a state store. It returns an error, or nil on success, for each cluster name.
func (a *Accounts) Probe(ctx context.Context, clusters []desired.Cluster) map[string]error {
	results := map[string]error{}
	probed := map[[4]string]error{}
	for _, cluster := range clusters {
		options := a.awsOptions(cluster.Name, cluster.Region)
		key := [4]string{options.RoleARN, options.ExternalID, cluster.Region, topology.ParentFolder(cluster.ConfigBase)}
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

	c, err := a.clusterClients(ctx, cluster)
	if err != nil {
		return err
	}
	if _, err := c.reader.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{MaxResults: aws.Int32(5)}); err != nil {
		return err
	}
	_, err = a.leaseHolder(ctx, cluster)
	return err
}
