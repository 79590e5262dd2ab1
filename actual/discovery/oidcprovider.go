package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/quorate/quorate/internal/topology"
)

type oidcProviderResponses struct {
	candidates []string // ARNs of the providers that may belong to the cluster
	found      []oidcProviderResponse
}

type oidcProviderResponse struct {
	arn string
	*iam.GetOpenIDConnectProviderOutput
}

// observeOIDCProviders lists the account's providers, and keeps those whose issuer may be the cluster's. The list has issuers
// but no tags, and reading the tags of every provider would cost one call per cluster in the account. Matching by issuer also
// finds a provider that was removed from the manifest.
func observeOIDCProviders(ctx context.Context, o *discovery) error {
	out, err := o.clients.IAM.ListOpenIDConnectProviders(ctx, &iam.ListOpenIDConnectProvidersInput{})
	if err != nil {
		return fmt.Errorf("list the account's OIDC providers: %w", err)
	}

	for _, provider := range out.OpenIDConnectProviderList {
		arn := aws.ToString(provider.Arn)
		if _, issuer, ok := strings.Cut(arn, ":oidc-provider/"); ok && o.mayBeClusterIssuer(issuer) {
			o.oidcProviders.candidates = append(o.oidcProviders.candidates, arn)
		}
	}
	return nil
}

// mayBeClusterIssuer reports whether an issuer URL, without its scheme, is desired or contains the cluster name the way kops
// writes it: as a path segment, or at the end of the host.
func (o *discovery) mayBeClusterIssuer(issuer string) bool {
	for _, wanted := range o.wantedNames(topology.KindOIDCProvider) {
		if topology.WithWildcardRegion(wanted) == topology.WithWildcardRegion(issuer) {
			return true
		}
	}

	return slices.ContainsFunc(strings.Split(issuer, "/"), func(part string) bool {
		return part == o.scope.Cluster || strings.HasSuffix(part, "."+o.scope.Cluster)
	})
}

// mayHaveOIDCProvider reports whether the cluster may have an OIDC provider, or wants one. Without one, it has no service
// account roles.
func (o *discovery) mayHaveOIDCProvider() bool {
	return len(o.oidcProviders.candidates) > 0 || len(o.wantedNames(topology.KindOIDCProvider)) > 0
}

func observeOIDCProviderDetails(ctx context.Context, o *discovery) (err error) {
	o.oidcProviders.found, err = fetchExisting(ctx, o.oidcProviders.candidates, o.getOIDCProvider)
	return err
}

func (o *discovery) getOIDCProvider(ctx context.Context, arn string) (*oidcProviderResponse, error) {
	out, err := o.clients.IAM.GetOpenIDConnectProvider(ctx, &iam.GetOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn})
	if err != nil {
		return nil, fmt.Errorf("read OIDC provider %s: %w", arn, err)
	}
	return &oidcProviderResponse{arn: arn, GetOpenIDConnectProviderOutput: out}, nil
}

// convertOIDCProviders adds the providers with the cluster's tags to the observed resources. It reports a desired provider that
// lacks the tags as unmanaged.
func convertOIDCProviders(o *discovery) {
	for _, provider := range o.oidcProviders.found {
		issuer := "https://" + strings.TrimPrefix(aws.ToString(provider.Url), "https://")
		tags := iamTags(provider.Tags)
		ref := topology.OIDCProviderRef(issuer)

		switch {
		case o.hasOwnershipTags(tags):
			o.addResource(provider.arn, topology.OIDCProvider{
				Issuer:      issuer,
				ClientIDs:   slices.Sorted(slices.Values(provider.ClientIDList)),
				Thumbprints: slices.Sorted(slices.Values(provider.ThumbprintList)),
				Tags:        tags,
				Ownership:   topology.Owned,
			})
		case slices.Contains(o.wantedNames(topology.KindOIDCProvider), ref.Name):
			untagged := candidate{kind: topology.KindOIDCProvider, id: provider.arn, tags: tags, created: aws.ToTime(provider.CreateDate)}
			o.addLeftover(untagged, reasonUntagged)
		}
	}
}
