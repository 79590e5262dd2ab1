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
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

// A simulation is one request to IAM's policy simulator, with its results. It has the actions of all changes to one kind, and
// tests them on the ARN of the first such change.
type simulation struct {
	ref       topology.Ref      // the first change, on which problems are reported
	resource  topology.Resource // supplies the ID and tags for the request
	arnSuffix string            // the resource's ARN, in full or in the short form SERVICE:NAME
	actions   map[string]int    // how many changes need each action

	hasVerdict bool     // IAM has judged at least one action
	hasDenial  bool     // IAM did not allow at least one action
	denied     []string // the actions that IAM is certain to deny
	implicit   []string // those of denied that no statement matches; see [simulation.confirmDenials]
	// unexplained are the actions that the simulator did not allow, with an answer whose meaning is unknown.
	unexplained []string
	// deniedBySCP and missingContext are actions that the simulator did not allow, but that may still succeed: it cannot
	// evaluate the conditions of a service control policy, or it lacked a condition key.
	deniedBySCP, missingContext []string
}

// simulate runs the simulation, and records its results in s.
func (s *simulation) simulate(ctx context.Context, api *iam.Client, in Input, callerARN string) error {
	results, err := evaluateActions(ctx, api, s.newRequest(in, callerARN, slices.Sorted(maps.Keys(s.actions))))
	for _, result := range results {
		s.hasVerdict = true
		if result.EvalDecision != iamtypes.PolicyEvaluationDecisionTypeAllowed {
			s.recordDenial(result)
		}
	}
	return err
}

// confirmDenials checks that the caller's policies are the cause of each implicit denial. The simulator gives the same answer for an ARN
// that it does not take for an action, whatever the policies say. So it is asked again, with a policy that allows the action.
func (s *simulation) confirmDenials(ctx context.Context, api *iam.Client, in Input, callerARN string) error {
	if len(s.implicit) == 0 {
		return nil
	}

	request := s.newRequest(in, callerARN, s.implicit)
	allowAll := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":%q}]}`, request.ResourceArns[0])
	request.PolicyInputList = []string{allowAll}
	request.PermissionsBoundaryPolicyInputList = []string{allowAll}
	results, err := evaluateActions(ctx, api, request)

	for _, action := range s.implicit {
		isCaused := slices.ContainsFunc(results, func(result iamtypes.EvaluationResult) bool {
			return aws.ToString(result.EvalActionName) == action && result.EvalDecision == iamtypes.PolicyEvaluationDecisionTypeAllowed
		})
		if !isCaused {
			s.denied = slices.DeleteFunc(s.denied, func(other string) bool { return other == action })
			s.unexplained = append(s.unexplained, action)
		}
	}
	return err
}

func (s *simulation) newRequest(in Input, callerARN string, actions []string) iam.SimulatePrincipalPolicyInput {
	return iam.SimulatePrincipalPolicyInput{
		PolicySourceArn: &callerARN,
		ActionNames:     actions,
		ResourceArns:    []string{s.resourceARN(in, callerARN)},
		ContextEntries:  s.contextEntries(callerARN, in.Region),
	}
}

// evaluateActions sends a request to the simulator. IAM refuses one that mixes actions which its simulator knows with others, so each
// is then asked for alone. The results are valid even if there is an error.
func evaluateActions(ctx context.Context, api *iam.Client, request iam.SimulatePrincipalPolicyInput) ([]iamtypes.EvaluationResult, error) {
	pages := iam.NewSimulatePrincipalPolicyPaginator(api, &request)
	results, err := awsapi.CollectPages(ctx, pages, func(p *iam.SimulatePrincipalPolicyOutput) []iamtypes.EvaluationResult {
		return p.EvaluationResults
	})
	if err == nil {
		return results, nil
	}
	if awscall.Code(err) != "InvalidInput" || len(request.ActionNames) == 1 {
		return nil, fmt.Errorf("simulate the policies of %s: %w", aws.ToString(request.PolicySourceArn), err)
	}

	var all []iamtypes.EvaluationResult
	var failure error
	for _, action := range request.ActionNames {
		single := request
		single.ActionNames = []string{action}
		results, err := evaluateActions(ctx, api, single)
		all = append(all, results...)
		failure = cmp.Or(failure, err)
	}
	return all, failure
}

// resourceARN returns the full ARN on which the actions are simulated.
func (s *simulation) resourceARN(in Input, callerARN string) string {
	if strings.HasPrefix(s.arnSuffix, "arn:") {
		return s.arnSuffix
	}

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
	case result.EvalDecision == iamtypes.PolicyEvaluationDecisionTypeExplicitDeny:
		s.denied = append(s.denied, action)
	case result.EvalDecision == iamtypes.PolicyEvaluationDecisionTypeImplicitDeny:
		s.denied = append(s.denied, action)
		s.implicit = append(s.implicit, action)
	default:
		s.unexplained = append(s.unexplained, action)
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

	// The manifests do not have the tags of a resource that belongs to someone else. No policy selects a key by the cluster's tag.
	known := simulatedKeys
	if isOwned(s.resource) || s.actions[generateDataKey] > 0 {
		known = slices.Concat(known, []string{"aws:ResourceTag/" + topology.TagCluster})
	}

	return slices.ContainsFunc(missing, func(key string) bool {
		isOfOtherService := strings.HasPrefix(key, "s3:") || strings.HasPrefix(key, "kms:") && s.actions[generateDataKey] == 0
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
	case s.actions[generateDataKey] > 0:
		return append(entries, stringEntry("kms:ViaService", "ec2."+region+".amazonaws.com"))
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
