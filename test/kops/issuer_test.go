//go:build integration

package kops

import (
	"context"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/kopsstore"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/testsize"
)

func TestIssuerIsPublicInBucketRegionUnlessOverridden(t *testing.T) {
	testsize.Extended(t)
	w := startWorld(t)
	must(w.Clients.S3.CreateBucket(t.Context(), &s3.CreateBucketInput{
		Bucket: aws.String("irish"), CreateBucketConfiguration: &types.CreateBucketConfiguration{LocationConstraint: "eu-west-1"},
	})).of(t)
	kops := newTopologyBuilder(t, w)
	delete(kops.Environment, "S3_ENDPOINT") // with this variable, kops does not look up a bucket's region
	kops.Stores = kopsstore.NewBuckets("us-east-1", func(ctx context.Context, region string) (awsapi.Clients, error) {
		return awsapi.Load(ctx, awsapi.Options{Region: region})
	})
	manifest := generateManifest(t, w, oneZone+" "+noDNS+" --discovery-store=s3://irish")
	for issuer, tc := range map[string]struct {
		edit   string
		public []string
	}{
		"https://irish.s3.eu-west-1.amazonaws.com/a": {"", []string{"s3://irish/a/.well-known/openid-configuration", "s3://irish/a/openid/v1/jwks"}},
		"https://cdn.example.com":                    {"kubeAPIServer: {serviceAccountIssuer: 'https://cdn.example.com'}", nil},
	} {
		must(w.Clients.IAM.CreateOpenIDConnectProvider(t.Context(), &iam.CreateOpenIDConnectProviderInput{
			Url: &issuer, Tags: []iamtypes.Tag{
				{Key: aws.String(topology.TagCluster), Value: aws.String(name)},
				{Key: aws.String("kubernetes.io/cluster/" + name), Value: aws.String("owned")},
			},
		})).of(t)
		text := applyEdits(t, manifest, []edit{{"Cluster", "serviceAccountIssuerDiscovery: {discoveryStore: 's3://irish/a'}\n" + tc.edit}})
		built, problems := desired.Build([]desired.File{{Name: "cluster.yaml", Data: []byte(text)}})
		if len(built) != 1 {
			t.Fatal(problems)
		}
		p := must(planCluster(t.Context(), kops, built[0])).of(t)
		_, inDesired := topology.Find[topology.OIDCProvider](p.Cluster.Topology, topology.OIDCProviderRef(issuer))
		_, inActual := topology.Find[topology.OIDCProvider](p.State.Topology, topology.OIDCProviderRef(issuer))
		if !inDesired || !inActual {
			t.Errorf("%s: OIDC provider is desired = %t, observed = %t; want both", issuer, inDesired, inActual)
		}
		var readable []string
		for _, f := range topology.Of[topology.StoreFile](p.Cluster.Topology) {
			if f.Public {
				readable = append(readable, f.Path)
			}
		}
		if diff := cmp.Diff(tc.public, readable); diff != "" {
			t.Errorf("%s: public files (-want +got):\n%s", issuer, diff)
		}
	}
}
