package preflight

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/topology"
)

// A simulation is one request to IAM's policy simulator, with its results. It has the actions of all changes to one kind, and
// tests them on the ARN of the first such change.
type simulation struct {
	ref       topology.Ref      // the first change, on which problems are reported
	resource  topology.Resource // supplies the ID and tags for the request
	arnSuffix string            // the resource's ARN in the short form SERVICE:NAME
	actions   map[string]int    // how many changes need each action

	hasDenial bool     // IAM did not allow at least one action
	denied    []string // the actions that IAM is certain to deny
	// deniedBySCP and missingContext are actions that the simulator did not allow, but that may still succeed: it cannot
	// evaluate the conditions of a service control policy, or it lacked a condition key.
	deniedBySCP, missingContext []string
}

// simulate runs the simulation, and records its results in s.
func (s *simulation) simulate(ctx context.Context, api *iam.Client, in Input, callerARN string) error {
	pages := iam.NewSimulatePrincipalPolicyPaginator(api, &iam.SimulatePrincipalPolicyInput{
		PolicySourceArn: &callerARN,
		ActionNames:     slices.Sorted(maps.Keys(s.actions)),
		ResourceArns:    []string{s.resourceARN(in, callerARN)},
		ContextEntries:  s.contextEntries(callerARN, in.Region),
	})
	results, err := awsapi.CollectPages(ctx, pages, func(p *iam.SimulatePrincipalPolicyOutput) []iamtypes.EvaluationResult {
		return p.EvaluationResults
	})
	if err != nil {
		return fmt.Errorf("simulate the policies of %s: %w", callerARN, err)
	}

	for _, result := range results {
		if result.EvalDecision != iamtypes.PolicyEvaluationDecisionTypeAllowed {
			s.recordDenial(result)
		}
	}
	return nil
}

// resourceARN returns the full ARN on which the actions are simulated.
func (s *simulation) resourceARN(in Input, callerARN string) string {
	arnParts := strings.SplitN(callerARN, ":", 6) // arn:PARTITION:iam::ACCOUNT:NAME
	partition := arnParts[1]
	account := arnParts[4]
	region := in.Region
	id := in.Have.Bindings[s.resource.Ref()]

	service, name, _ := strings.Cut(s.arnSuffix, ":")
	switch service {
	case "iam":
		region = ""
	case "route53":
		id = in.Have.Bindings[topology.HostedZoneRef(in.Cluster)]
		region = ""
		account = ""
	}

	if strings.HasSuffix(name, "/") {
		name += cmp.Or(id, placeholderID)
	}
	return strings.Join([]string{"arn", partition, service, region, account, name}, ":")
}

// recordDenial files an action that the simulator did not allow by how certain that answer is.
func (s *simulation) recordDenial(result iamtypes.EvaluationResult) {
	s.hasDenial = true

	action := aws.ToString(result.EvalActionName)
	organizations := result.OrganizationsDecisionDetail
	switch {
	case organizations != nil && !organizations.AllowedByOrganizations:
		s.deniedBySCP = append(s.deniedBySCP, action)
	case s.lacksContext(result):
		s.missingContext = append(s.missingContext, action)
	default:
		s.denied = append(s.denied, action)
	}
}

// lacksContext reports whether a result may depend on a condition key that only the real call has, such as the caller's address.
//
// With a denial, IAM names the missing keys of all the caller's statements, also of those about other actions. A role that has the
// policy of quorate iam-policy without one action would therefore always get the benefit of the doubt.
func (s *simulation) lacksContext(result iamtypes.EvaluationResult) bool {
	// For a request that names a resource, IAM reports the missing keys in the resource's own result.
	missing := result.MissingContextValues
	for _, specific := range result.ResourceSpecificResults {
		missing = slices.Concat(missing, specific.MissingContextValues)
	}

	// The manifests do not have the tags of a resource that belongs to someone else.
	known := simulatedKeys
	if isOwned(s.resource) {
		known = slices.Concat(known, []string{"aws:ResourceTag/" + topology.TagCluster})
	}

	return slices.ContainsFunc(missing, func(key string) bool {
		isOfOtherService := strings.HasPrefix(key, "s3:") || strings.HasPrefix(key, "kms:")
		return !isOfOtherService && !slices.ContainsFunc(known, func(other string) bool { return strings.EqualFold(key, other) })
	})
}

// simulatedKeys are the condition keys that [simulation.contextEntries] has whenever the real call does.
var simulatedKeys = []string{
	"aws:RequestTag/" + topology.TagCluster,
	"aws:TagKeys",
	"ec2:CreateAction",
	"elasticloadbalancing:CreateAction",
	"iam:AWSServiceName",
	"iam:PassedToService",
	"iam:PermissionsBoundary",
	changeRecords + "NormalizedRecordNames",
}

// contextEntries returns values for the condition keys that policies commonly use: the principal, the region, the resource's
// tags, the action that creates it, the name of a DNS record, and the service that a role is for.
func (s *simulation) contextEntries(callerARN, region string) []iamtypes.ContextEntry {
	entries := []iamtypes.ContextEntry{
		stringEntry("aws:PrincipalArn", callerARN),
		stringEntry("aws:RequestedRegion", region),
	}
	if role, _ := s.resource.(topology.IAMRole); role.PermissionsBoundary != "" {
		entries = append(entries, stringEntry("iam:PermissionsBoundary", role.PermissionsBoundary))
	}

	record, isRecord := s.resource.(topology.DNSRecord)
	switch {
	case isRecord:
		entries = append(entries, stringListEntry(changeRecords+"NormalizedRecordNames", strings.ToLower(record.Name)))
	case s.actions["iam:PassRole"] > 0:
		entries = append(entries, stringEntry("iam:PassedToService", "ec2.amazonaws.com"))
	case s.actions["iam:CreateServiceLinkedRole"] > 0:
		// The role does not get the tags of the resource that needs it.
		return append(entries, stringEntry("iam:AWSServiceName", path.Base(path.Dir(s.arnSuffix))))
	}

	tags := topology.TagsOf(s.resource)
	keys := slices.Sorted(maps.Keys(tags))
	if len(keys) > 0 {
		entries = append(entries, stringListEntry("aws:TagKeys", keys...))
	}

	service, _, _ := strings.Cut(s.arnSuffix, ":")
	if create := permits[s.resource.Ref().Kind].create; len(create) > 0 && s.actions[create[0]] > 0 {
		entries = append(entries, stringEntry(service+":CreateAction", strings.TrimPrefix(create[0], service+":")))
	}
	for _, key := range keys {
		for _, prefix := range []string{"aws:RequestTag/", "aws:ResourceTag/", service + ":ResourceTag/"} {
			entries = append(entries, stringEntry(prefix+key, tags[key]))
		}
	}
	return entries
}

func stringEntry(key, value string) iamtypes.ContextEntry {
	return iamtypes.ContextEntry{ContextKeyName: &key, ContextKeyType: iamtypes.ContextKeyTypeEnumString, ContextKeyValues: []string{value}}
}

func stringListEntry(key string, values ...string) iamtypes.ContextEntry {
	return iamtypes.ContextEntry{ContextKeyName: &key, ContextKeyType: iamtypes.ContextKeyTypeEnumStringList, ContextKeyValues: values}
}
