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

// ClusterStore opens the documents of a cluster. It needs only the cluster's Name, Region and ConfigBase.
func (p *Provider) ClusterStore(ctx context.Context, cluster desired.Cluster) (*state.Store, error) {
	notes, err := p.Notes(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return state.New(notes, cluster.Name+"/"), nil
}

// ClusterExists reports whether the state store has any object of the cluster, from Quorate or from kops. It only lists.
func (p *Provider) ClusterExists(ctx context.Context, cluster desired.Cluster) (bool, error) {
	notes, err := p.Notes(ctx, cluster)
	if err != nil {
		return false, err
	}
	objects, err := notes.List(ctx, cluster.Name+"/")
	if err != nil || len(objects) > 0 {
		return err == nil, err
	}
	store, err := p.Buckets(cluster).Open(ctx, cluster.ConfigBase)
	if err != nil {
		return false, err
	}
	objects, err = store.Objects(ctx, "config", "")
	return len(objects) > 0, err
}

// CallerARN identifies the user's own credentials, before any role is assumed: all sessions of that role have one name.
func (p *Provider) CallerARN(ctx context.Context, region string) (string, error) {
	o := p.options("", region)
	o.RoleARN = ""
	o.MaxAttempts = 2
	clients, err := awsapi.Load(ctx, o)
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

// Probe tests that EC2 and the state store can be read, with two requests for all clusters that share a role, a region
// and a state store. The result is by cluster name; nil means that both can.
func (p *Provider) Probe(ctx context.Context, clusters []desired.Cluster) map[string]error {
	results := map[string]error{}
	probed := map[[4]string]error{}
	for _, c := range clusters {
		o := p.options(c.Name, c.Region)
		key := [4]string{o.RoleARN, o.ExternalID, c.Region, topology.Beside(c.ConfigBase)}
		if _, done := probed[key]; !done {
			probed[key] = p.probe(ctx, c)
		}
		results[c.Name] = probed[key]
	}
	return results
}

func (p *Provider) probe(ctx context.Context, cluster desired.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	c, err := p.clients(ctx, cluster)
	if err != nil {
		return err
	}
	if _, err := c.reader.EC2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{MaxResults: aws.Int32(5)}); err != nil {
		return err
	}
	_, err = p.leaseHolder(ctx, cluster)
	return err
}
