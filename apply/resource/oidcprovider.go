package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/topology"
)

// oidcProviders returns the handler for IAM OIDC providers. A provider's ID is its ARN. An account can have only one provider
// per issuer, so a retry cannot create a duplicate.
func (e env) oidcProviders() kindHandler {
	p := oidcProviders{e}
	return newKindHandler(handler[topology.OIDCProvider]{
		create:     p.create,
		adopt:      p.adopt,
		updateTags: p.updateTags,
		updaters: []fieldUpdater[topology.OIDCProvider]{
			{
				fields: []string{"thumbprints"},
				update: p.setThumbprints,
			},
			{
				fields: []string{"clientIDs"},
				update: p.setClientIDs,
			},
		},
		remove: p.remove,
		inUse:  BusyWith("the provider"),
	})
}

type oidcProviders struct{ env }

func (p oidcProviders) create(ctx context.Context, t task[topology.OIDCProvider]) (string, error) {
	out, err := p.clients.IAM.CreateOpenIDConnectProvider(ctx, &iam.CreateOpenIDConnectProviderInput{
		Url:            &t.want.Issuer,
		ClientIDList:   t.want.ClientIDs,
		ThumbprintList: t.want.Thumbprints,
		Tags:           iamTags(t.want.Tags),
	})
	if err != nil {
		return "", err
	}
	return aws.ToString(out.OpenIDConnectProviderArn), nil
}

// adopt is called when the issuer already has a provider. It returns that provider's ARN if the cluster owns it.
func (p oidcProviders) adopt(ctx context.Context, t task[topology.OIDCProvider], conflict error) (string, error) {
	notVisible := NotVisibleYet("the provider")
	list, err := p.clients.IAM.ListOpenIDConnectProviders(ctx, &iam.ListOpenIDConnectProvidersInput{})
	if err != nil {
		return "", fmt.Errorf("find the existing provider of %s: %w", t.want.Issuer, err)
	}

	for _, entry := range list.OpenIDConnectProviderList {
		if !strings.HasSuffix(aws.ToString(entry.Arn), ":oidc-provider/"+t.want.Ref().Name) {
			continue
		}

		found, err := p.clients.IAM.GetOpenIDConnectProvider(ctx, &iam.GetOpenIDConnectProviderInput{OpenIDConnectProviderArn: entry.Arn})
		if err != nil {
			return "", RequeueIfBusy(err, notVisible)
		}
		if !hasIAMOwnershipTag(p.cluster, found.Tags) {
			return "", foreignNameError(t.want.Ref(), conflict)
		}
		return aws.ToString(entry.Arn), nil
	}
	return "", condition.Wait(notVisible)
}

func (p oidcProviders) setThumbprints(ctx context.Context, t task[topology.OIDCProvider]) error {
	_, err := p.clients.IAM.UpdateOpenIDConnectProviderThumbprint(ctx, &iam.UpdateOpenIDConnectProviderThumbprintInput{
		OpenIDConnectProviderArn: &t.id,
		ThumbprintList:           t.want.Thumbprints,
	})
	return err
}

// setClientIDs adds the new audiences before it removes the old ones.
func (p oidcProviders) setClientIDs(ctx context.Context, t task[topology.OIDCProvider]) error {
	for _, id := range lists.Subtract(t.want.ClientIDs, t.have.ClientIDs) {
		_, err := p.clients.IAM.AddClientIDToOpenIDConnectProvider(ctx, &iam.AddClientIDToOpenIDConnectProviderInput{
			OpenIDConnectProviderArn: &t.id,
			ClientID:                 &id,
		})
		if err != nil {
			return fmt.Errorf("add the audience %s: %w", id, err)
		}
	}

	for _, id := range lists.Subtract(t.have.ClientIDs, t.want.ClientIDs) {
		_, err := p.clients.IAM.RemoveClientIDFromOpenIDConnectProvider(ctx, &iam.RemoveClientIDFromOpenIDConnectProviderInput{
			OpenIDConnectProviderArn: &t.id,
			ClientID:                 &id,
		})
		if err != nil {
			return fmt.Errorf("remove the audience %s: %w", id, err)
		}
	}
	return nil
}

func (p oidcProviders) updateTags(ctx context.Context, arn string, tags tagChange) error {
	if len(tags.set) > 0 {
		_, err := p.clients.IAM.TagOpenIDConnectProvider(ctx, &iam.TagOpenIDConnectProviderInput{
			OpenIDConnectProviderArn: &arn,
			Tags:                     iamTags(tags.set),
		})
		if err != nil {
			return err
		}
	}

	if len(tags.drop) == 0 {
		return nil
	}
	_, err := p.clients.IAM.UntagOpenIDConnectProvider(ctx, &iam.UntagOpenIDConnectProviderInput{
		OpenIDConnectProviderArn: &arn,
		TagKeys:                  tags.drop,
	})
	return err
}

func (p oidcProviders) remove(ctx context.Context, t task[topology.OIDCProvider]) error {
	_, err := p.clients.IAM.DeleteOpenIDConnectProvider(ctx, &iam.DeleteOpenIDConnectProviderInput{OpenIDConnectProviderArn: &t.id})
	return err
}
