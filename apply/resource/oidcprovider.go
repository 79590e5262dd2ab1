package resource

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// oidcProviders returns the handler for IAM OIDC providers. A provider's ID is its ARN. An account can have only one provider
// per issuer, so a retry cannot create a duplicate.
func (e env) oidcProviders() kindHandler {
	p := oidcProviders{e}
	return newKindHandler(handler[topology.OIDCProvider]{
		create: func(ctx context.Context, t task[topology.OIDCProvider]) (string, error) {
			return callForID(ctx, p.clients.IAM.CreateOpenIDConnectProvider, &iam.CreateOpenIDConnectProviderInput{
				Url:            &t.want.Issuer,
				ClientIDList:   t.want.ClientIDs,
				ThumbprintList: t.want.Thumbprints,
				Tags:           iamTags(t.want.Tags),
			}, func(out *iam.CreateOpenIDConnectProviderOutput) *string { return out.OpenIDConnectProviderArn })
		},
		adopt:      p.adopt,
		updateTags: p.updateTags,
		fields: []fieldUpdater[topology.OIDCProvider]{
			{"thumbprints", sdkCall(p.clients.IAM.UpdateOpenIDConnectProviderThumbprint,
				func(t task[topology.OIDCProvider], in *iam.UpdateOpenIDConnectProviderThumbprintInput) {
					in.OpenIDConnectProviderArn = &t.id
					in.ThumbprintList = t.want.Thumbprints
				}), onChange},
			{"clientIDs", p.setClientIDs, onChange},
		},
		remove: sdkCall(p.clients.IAM.DeleteOpenIDConnectProvider,
			func(t task[topology.OIDCProvider], in *iam.DeleteOpenIDConnectProviderInput) {
				in.OpenIDConnectProviderArn = &t.id
			}),
		inUse: BusyWith("the provider"),
	})
}

type oidcProviders struct{ env }

// adopt is called when the issuer already has a provider. It returns that provider's ARN if the cluster owns it.
func (p oidcProviders) adopt(ctx context.Context, t task[topology.OIDCProvider], conflict error) (string, error) {
	notVisible := NotVisibleYet("the provider")
	list, err := p.clients.IAM.ListOpenIDConnectProviders(ctx, &iam.ListOpenIDConnectProvidersInput{})
	if err != nil {
		return "", err
	}

	for _, entry := range list.OpenIDConnectProviderList {
		if !strings.HasSuffix(aws.ToString(entry.Arn), ":oidc-provider/"+t.want.Ref().Name) {
			continue
		}

		found, err := p.clients.IAM.GetOpenIDConnectProvider(ctx, &iam.GetOpenIDConnectProviderInput{OpenIDConnectProviderArn: entry.Arn})
		if err != nil {
			return "", WaitIfBusy(err, notVisible)
		}
		if !hasIAMOwnershipTag(p.cluster, found.Tags) {
			return "", foreignNameError(t.want.Ref(), conflict)
		}
		return aws.ToString(entry.Arn), nil
	}
	return "", condition.Wait(notVisible)
}

// setClientIDs adds the new audiences before it removes the old ones.
func (p oidcProviders) setClientIDs(ctx context.Context, t task[topology.OIDCProvider]) error {
	for _, id := range difference(t.want.ClientIDs, t.have.ClientIDs) {
		_, err := p.clients.IAM.AddClientIDToOpenIDConnectProvider(ctx, &iam.AddClientIDToOpenIDConnectProviderInput{
			OpenIDConnectProviderArn: &t.id,
			ClientID:                 &id,
		})
		if err != nil {
			return err
		}
	}

	for _, id := range difference(t.have.ClientIDs, t.want.ClientIDs) {
		_, err := p.clients.IAM.RemoveClientIDFromOpenIDConnectProvider(ctx, &iam.RemoveClientIDFromOpenIDConnectProviderInput{
			OpenIDConnectProviderArn: &t.id,
			ClientID:                 &id,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (p oidcProviders) updateTags(ctx context.Context, arn string, tags tagChange) error {
	return applyTagChange(ctx, tags,
		p.clients.IAM.TagOpenIDConnectProvider, &iam.TagOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn, Tags: iamTags(tags.set)},
		p.clients.IAM.UntagOpenIDConnectProvider, &iam.UntagOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn, TagKeys: tags.drop})
}
