package inventory

import (
	"context"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	ebtypes "github.com/aws/aws-sdk-go-v2/service/eventbridge/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/quorate/quorate/internal/awsapi"
)

// roles lists an item for each part of a role that IAM has a separate call for. The name of the item's attribute identifies the
// part: role, name, inline, document or attached.
var roles = &resourceList{name: "IAM roles", read: func(ctx context.Context, s listRequest, found func(item)) error {
	in := &iam.GetAccountAuthorizationDetailsInput{Filter: []iamtypes.EntityType{iamtypes.EntityTypeRole}, MaxItems: page1000}
	return readPages(ctx, iam.NewGetAccountAuthorizationDetailsPaginator(s.clients.IAM, in), roleDetailItems, found)
}}

func roleDetailItems(out *iam.GetAccountAuthorizationDetailsOutput) (all []item) {
	for _, r := range out.RoleDetailList {
		role := iamtypes.Role{RoleName: r.RoleName, Arn: r.Arn, AssumeRolePolicyDocument: r.AssumeRolePolicyDocument, PermissionsBoundary: r.PermissionsBoundary, Tags: r.Tags}
		all = append(all, roleItem(role), roleNameItem(r.RoleName))
		for _, p := range r.RolePolicyList {
			all = append(all, roleEntry("inline", r.RoleName, aws.ToString(p.PolicyName)), policyItem(r.RoleName, p.PolicyName, p.PolicyDocument))
		}
		for _, p := range r.AttachedManagedPolicies {
			all = append(all, roleEntry("attached", r.RoleName, aws.ToString(p.PolicyArn)))
		}
	}
	return all
}

func roleItem(r iamtypes.Role) item {
	var boundary *string
	if r.PermissionsBoundary != nil {
		boundary = r.PermissionsBoundary.PermissionsBoundaryArn
	}
	return item{struct {
		ARN, Boundary *string
		Trust         string
		Tags          []iamtypes.Tag
	}{r.Arn, boundary, unescapePolicy(r.AssumeRolePolicyDocument), r.Tags}, []attribute{newAttribute("role", r.RoleName)}}
}

func roleNameItem(name *string) item { return item{name, []attribute{newAttribute("name", name)}} }

func roleEntry(part string, role *string, value string) item {
	return item{value, []attribute{newAttribute(part, role)}}
}

func policyItem(role, name, document *string) item {
	return item{unescapePolicy(document), []attribute{{"document", aws.ToString(role) + "/" + aws.ToString(name)}}}
}

// unescapePolicy URL-decodes a policy document, because two IAM calls may encode it differently.
func unescapePolicy(document *string) string {
	if text, err := url.PathUnescape(aws.ToString(document)); err == nil {
		return text
	}
	return aws.ToString(document)
}

var oidcProviders = &resourceList{name: "OIDC providers", read: func(ctx context.Context, s listRequest, found func(item)) error {
	out, err := s.clients.IAM.ListOpenIDConnectProviders(ctx, &iam.ListOpenIDConnectProvidersInput{})
	return readUnpaged(out, err, providerItems, found)
}}

func providerItems(out *iam.ListOpenIDConnectProvidersOutput) []item {
	return itemsOf(out.OpenIDConnectProviderList, func(p *iamtypes.OpenIDConnectProviderListEntry) []attribute {
		return []attribute{newAttribute("arn", p.Arn)}
	})
}

var eventRules = &resourceList{name: "event rules", read: func(ctx context.Context, s listRequest, found func(item)) error {
	for in := (&eventbridge.ListRulesInput{Limit: page100}); ; {
		out, err := s.clients.EventBridge.ListRules(ctx, in)
		if err := readUnpaged(out, err, eventRuleItems, found); err != nil || out.NextToken == nil {
			return err
		}
		in.NextToken = out.NextToken
	}
}}

func eventRuleItems(out *eventbridge.ListRulesOutput) []item {
	return itemsOf(out.Rules, func(r *ebtypes.Rule) []attribute { return []attribute{newAttribute("name", r.Name)} })
}

// hostedZones and records are not read in every check for changes, because Route 53 allows only five requests per second for an
// account and each cluster may have its own zone.
var hostedZones = &resourceList{name: "hosted zones", rotates: true, read: func(ctx context.Context, s listRequest, found func(item)) error {
	for in := (&route53.ListHostedZonesByNameInput{MaxItems: page100}); ; {
		out, err := s.clients.Route53.ListHostedZonesByName(ctx, in)
		if err := readUnpaged(out, err, zoneItems, found); err != nil || !out.IsTruncated {
			return err
		}
		in.DNSName = out.NextDNSName
		in.HostedZoneId = out.NextHostedZoneId
	}
}}

func zoneItems(out *route53.ListHostedZonesByNameOutput) []item {
	return itemsOf(out.HostedZones, func(z *dnstypes.HostedZone) []attribute { return []attribute{{"name", dnsName(z.Name)}} })
}

// listZoneNames returns the zone names on one page that matter to a cluster: the name at which the page starts, and the
// cluster's domain and parent domains within the page's range. Names that have no zone are included, because a new zone with a
// longer name would take over the cluster's records.
func listZoneNames(cluster string, in *route53.ListHostedZonesByNameInput, out *route53.ListHostedZonesByNameOutput) []string {
	names := []string{dnsName(in.DNSName)}
	isLastPage := out == nil || !out.IsTruncated
	for name := cluster; name != ""; _, name, _ = strings.Cut(name, ".") {
		order := awsapi.DNSSortKey(name)
		isAfterStart := order > awsapi.DNSSortKey(names[0])
		if isAfterStart && (isLastPage || order < awsapi.DNSSortKey(dnsName(out.NextDNSName))) {
			names = append(names, name)
		}
	}
	return names
}

var records = &resourceList{name: "DNS records", rotates: true, read: func(ctx context.Context, s listRequest, found func(item)) error {
	in := &route53.ListResourceRecordSetsInput{HostedZoneId: &s.scope.id, MaxItems: page300}
	return readPages(ctx, route53.NewListResourceRecordSetsPaginator(s.clients.Route53, in), recordItems, found)
}}

func recordItems(out *route53.ListResourceRecordSetsOutput) []item {
	return itemsOf(out.ResourceRecordSets, func(r *dnstypes.ResourceRecordSet) []attribute {
		return []attribute{{"name", dnsName(r.Name)}, {"type", string(r.Type)}}
	})
}

func dnsName(name *string) string { return strings.TrimSuffix(aws.ToString(name), ".") }
