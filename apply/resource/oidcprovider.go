package resource

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/topology"
)

// OIDC providers are bound to their ARNs. An account has one provider of an issuer, so
// that a lost answer cannot make a second.
func (e env) oidcProviders() row {
	p := oidcProviders{e}
	return handled(handler[topology.OIDCProvider]{
		make: func(ctx context.Context, t task[topology.OIDCProvider]) (string, error) {
			return idFrom(ctx, p.clients.IAM.CreateOpenIDConnectProvider, &iam.CreateOpenIDConnectProviderInput{
				Url: &t.want.Issuer, ClientIDList: t.want.ClientIDs, ThumbprintList: t.want.Thumbprints, Tags: iamTags(t.want.Tags),
			}, func(out *iam.CreateOpenIDConnectProviderOutput) *string { return out.OpenIDConnectProviderArn })
		},
		takeUp: p.takeUp, tag: p.tag,
		fields: []field[topology.OIDCProvider]{
			{"thumbprints", calling(p.clients.IAM.UpdateOpenIDConnectProviderThumbprint, func(t task[topology.OIDCProvider], in *iam.UpdateOpenIDConnectProviderThumbprintInput) {
				in.OpenIDConnectProviderArn = &t.id
				in.ThumbprintList = t.want.Thumbprints
			}), later},
			{"clientIDs", p.setClients, later},
		},
		remove: calling(p.clients.IAM.DeleteOpenIDConnectProvider, func(t task[topology.OIDCProvider], in *iam.DeleteOpenIDConnectProviderInput) {
			in.OpenIDConnectProviderArn = &t.id
		}),
		inUse: BusyWith("the provider"),
	})
}

type oidcProviders struct{ env }

// takeUp finds the ARN of the issuer's provider, if it is ours.
func (p oidcProviders) takeUp(ctx context.Context, t task[topology.OIDCProvider], conflict error) (string, error) {
	unseen := NotShown("the provider")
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
			return "", WaitIfBusy(err, unseen)
		}
		if !ownsIAM(p.cluster, found.Tags) {
			return "", foreignNameError(t.want.Ref(), conflict)
		}
		return aws.ToString(entry.Arn), nil
	}
	return "", condition.Wait(unseen)
}

// setClients accepts new audiences before it refuses old ones.
func (p oidcProviders) setClients(ctx context.Context, t task[topology.OIDCProvider]) error {
	for _, id := range missing(t.want.ClientIDs, t.have.ClientIDs) {
		_, err := p.clients.IAM.AddClientIDToOpenIDConnectProvider(ctx, &iam.AddClientIDToOpenIDConnectProviderInput{OpenIDConnectProviderArn: &t.id, ClientID: &id})
		if err != nil {
			return err
		}
	}
	for _, id := range missing(t.have.ClientIDs, t.want.ClientIDs) {
		_, err := p.clients.IAM.RemoveClientIDFromOpenIDConnectProvider(ctx, &iam.RemoveClientIDFromOpenIDConnectProviderInput{OpenIDConnectProviderArn: &t.id, ClientID: &id})
		if err != nil {
			return err
		}
	}
	return nil
}

func (p oidcProviders) tag(ctx context.Context, arn string, tags tagChange) error {
	return retag(ctx, tags, p.clients.IAM.TagOpenIDConnectProvider, &iam.TagOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn, Tags: iamTags(tags.set)},
		p.clients.IAM.UntagOpenIDConnectProvider, &iam.UntagOpenIDConnectProviderInput{OpenIDConnectProviderArn: &arn, TagKeys: tags.drop})
}
