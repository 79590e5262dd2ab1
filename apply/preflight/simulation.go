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
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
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

// simulations holds one simulation for each resource kind. Targets that are not among the resources of a plan have ad hoc keys,
// such as "instance". Instances are simulated with the tags of their group.
type simulations map[topology.Kind]*simulation

// addActions adds actions to the simulation for kind. If there is none yet, it creates one for the given resource.
func (s simulations) addActions(kind topology.Kind, change Change, resource topology.Resource, arnSuffix string, actions ...string) {
	for _, action := range actions {
		if s[kind] == nil {
			s[kind] = &simulation{ref: change.Ref, resource: resource, arnSuffix: arnSuffix, actions: map[string]int{}}
		}
		s[kind].actions[action]++
	}
}

// addForChange adds actions to the simulation for the change's kind, on the resource that the kind's permit names.
func (s simulations) addForChange(in Input, change Change, actions ...string) {
	if len(actions) == 0 {
		return
	}

	resource := change.wantOrHave()
	if rule, ok := resource.(topology.SecurityGroupRule); ok {
		// Drop the peer, which may be a security group that the cluster does not own.
		resource = topology.SecurityGroupRule{Group: rule.Group}
	}

	permit := permits[change.Ref.Kind]
	if target := in.findReferenced(resource, cmp.Or(permit.targetKind, change.Ref.Kind)); target != nil {
		s.addActions(change.Ref.Kind, change, target, permit.arnSuffix(target), actions...)
	}
}

// findReferenced returns the first resource of the given kind among start and the resources that it refers to, directly or
// indirectly. It returns nil if there is none.
func (in Input) findReferenced(start topology.Resource, kind topology.Kind) topology.Resource {
	if start == nil || start.Ref().Kind == kind {
		return start
	}

	for _, ref := range topology.Dependencies(start) {
		next, wanted := in.Want.Get(ref)
		if !wanted {
			next, _ = in.Have.Topology.Get(ref)
		}
		if found := in.findReferenced(next, kind); found != nil {
			return found
		}
	}
	return nil
}

// buildSimulations collects the actions that the plan needs.
func buildSimulations(in Input) simulations {
	byKind := simulations{}
	for _, change := range in.Changes {
		byKind.addForChange(in, change, permits[change.Ref.Kind].requiredActions(change)...)
		byKind.addIndirectActions(in, change)
		if group, ok := change.Want.(topology.AutoScalingGroup); ok && change.touches("instances") {
			byKind.addRolloutActions(in, change, group)
		}
	}
	return byKind
}

// addIndirectActions adds the actions that a change requires on other resources: iam:PassRole on the instance role,
// iam:CreateServiceLinkedRole, and CreateListener on the load balancer.
func (s simulations) addIndirectActions(in Input, change Change) {
	kind := change.Ref.Kind
	setsProfileRole := kind == topology.KindInstanceProfile && change.touches("role")
	setsGroupTemplate := kind == topology.KindAutoScalingGroup && change.touches("template")
	if setsProfileRole || setsGroupTemplate {
		// A role that the cluster does not own is skipped: its ARN may have a path, which is not known here.
		if role := in.findReferenced(change.Want, topology.KindIAMRole); isOwned(role) {
			s.addActions("passed role", change, role, permits[topology.KindIAMRole].arnSuffix(role), "iam:PassRole")
		}
	}

	if role := serviceRoles[kind]; role != "" && change.isCreate() {
		s.addActions(topology.Kind(role), change, change.Want, "iam:role/aws-service-role/"+role, "iam:CreateServiceLinkedRole")
	}

	balancer := in.findReferenced(change.Want, topology.KindLoadBalancer)
	if kind == topology.KindListener && change.isCreate() && balancer != nil {
		s.addActions("new listener", change, balancer, permits[topology.KindLoadBalancer].arnSuffix(balancer),
			"elasticloadbalancing:CreateListener")
	}
}

// addRolloutActions adds the actions that replacing the instances of a group requires.
func (s simulations) addRolloutActions(in Input, change Change, group topology.AutoScalingGroup) {
	if group.Role != topology.ControlPlane {
		s.addForChange(in, change, "autoscaling:DetachInstances", "autoscaling:AttachInstances") // a rollback attaches them again
		s.addActions("instance", change, group, "ec2:instance/i-"+placeholderID, "ec2:CreateTags", "ec2:TerminateInstances")
		return
	}

	s.addActions("instance", change, group, "ec2:instance/i-"+placeholderID, "ec2:CreateTags", "ec2:DeleteTags")
	if volumes := topology.EtcdVolumes(in.Want); len(volumes) > 0 {
		s.addForChange(in, Change{Ref: volumes[0].Ref(), Want: volumes[0]}, "ec2:CreateSnapshot")
	}

	if classic := in.findReferenced(group, topology.KindClassicELB); isOwned(classic) {
		s.addForChange(in, Change{Ref: classic.Ref(), Want: classic},
			"elasticloadbalancing:DeregisterInstancesFromLoadBalancer", "elasticloadbalancing:RegisterInstancesWithLoadBalancer")
	}
	for _, ref := range group.TargetGroups {
		if target, found := in.Want.Get(ref); found && isOwned(target) {
			s.addForChange(in, Change{Ref: ref, Want: target},
				"elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:RegisterTargets")
			return
		}
	}
}

// isOwned reports whether there is a resource, and the cluster owns it.
func isOwned(resource topology.Resource) bool {
	return resource != nil && topology.OwnershipOf(resource) == topology.Owned
}

// checkPermissions checks with IAM's policy simulator that the caller may make the plan's changes. It makes one request for
// each kind.
func checkPermissions(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	byKind := buildSimulations(in)
	if len(byKind) == 0 {
		return nil
	}

	callerARN, err := callerPrincipalARN(ctx, clients)
	if err != nil {
		return err
	}
	if callerARN == "" {
		return nil
	}

	byKind.dropExistingServiceRoles(ctx, clients.IAM)
	sorted := byKind.sorted()

	var calls []func() error
	for _, sim := range sorted {
		calls = append(calls, func() error { return sim.simulate(ctx, clients.IAM, in, callerARN) })
	}
	if err := awsapi.RunConcurrently(calls...); err != nil {
		return err
	}

	if in.ReadOnly && byKind.showReadOnlyRole() {
		findings.addWarning("this role may change nothing, and what the role that applies the plan may do was not checked; " +
			"quorate iam-policy --apply prints what it needs")
		return nil
	}

	byKind.warnOfUncertain(findings)
	for _, sim := range sorted {
		for _, action := range sim.denied {
			findings.addProblem(sim.ref, condition.Of(condition.PermissionMissing,
				"action", action,
				"changes", printable.Count(sim.actions[action], "change needs", "changes need"),
				"how", awsapi.AccessDeniedRemedy(action),
			))
		}
	}
	return nil
}

// dropExistingServiceRoles removes the simulations for creating a service-linked role, unless the role is known to be missing.
func (s simulations) dropExistingServiceRoles(ctx context.Context, api *iam.Client) {
	for kind, sim := range s {
		if sim.actions["iam:CreateServiceLinkedRole"] == 0 {
			continue
		}

		// Any other error, such as a denial of iam:GetRole, proves nothing. Most accounts have these roles, and a wrong problem would
		// block the plan.
		_, err := api.GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String(path.Base(sim.arnSuffix))})
		if !awsapi.IsNotFound(err) {
			delete(s, kind)
		}
	}
}

// sorted returns the simulations in the order of their kinds.
func (s simulations) sorted() (list []*simulation) {
	for _, kind := range slices.Sorted(maps.Keys(s)) {
		list = append(list, s[kind])
	}
	return list
}

// showReadOnlyRole reports whether the results are those of a role that only plans: it may change no kind of resource, and at
// least one denial is certain.
func (s simulations) showReadOnlyRole() bool {
	hasCertainDenial := false
	for _, sim := range s {
		if !sim.hasDenial {
			return false
		}
		hasCertainDenial = hasCertainDenial || len(sim.denied) > 0
	}
	return hasCertainDenial
}

// warnOfUncertain warns about the actions for which IAM's simulator has no reliable answer. The simulator denies everything
// that a conditional service control policy covers, and it does not know the context of a real request.
func (s simulations) warnOfUncertain(findings *Findings) {
	var deniedBySCP, missingContext []string
	for _, sim := range s {
		deniedBySCP = append(deniedBySCP, sim.deniedBySCP...)
		missingContext = append(missingContext, sim.missingContext...)
	}

	formatActions := func(actions []string) string {
		slices.Sort(actions)
		return printable.JoinFirst(slices.Compact(actions), 3, ", ")
	}
	if len(deniedBySCP) > 0 {
		findings.addWarning("IAM's simulator says that a service control policy denies %s; "+
			"it cannot evaluate the conditions of such policies, so the calls may succeed", formatActions(deniedBySCP))
	}
	if len(missingContext) > 0 {
		findings.addWarning("whether IAM allows %s depends on condition keys that are only known when the calls are made",
			formatActions(missingContext))
	}
}

// callerPrincipalARN returns the ARN of the IAM user or role whose policies apply to the caller. It returns "" for a caller
// without policies, such as the root user.
func callerPrincipalARN(ctx context.Context, clients awsapi.Clients) (string, error) {
	out, err := clients.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return "", fmt.Errorf("identify the caller: %w", err)
	}

	callerARN := aws.ToString(out.Arn)
	_, session, assumed := strings.Cut(callerARN, ":assumed-role/")
	if assumed {
		name, _, _ := strings.Cut(session, "/")
		role, err := clients.IAM.GetRole(ctx, &iam.GetRoleInput{RoleName: &name}) // the session ARN omits the role's path
		if err != nil {
			return "", fmt.Errorf("read the caller's role %s: %w", name, err)
		}
		return aws.ToString(role.Role.Arn), nil
	}

	if !strings.Contains(callerARN, ":user/") {
		return "", nil
	}
	return callerARN, nil
}

// simulate runs the simulation, and records its results in s.
func (s *simulation) simulate(ctx context.Context, api *iam.Client, in Input, callerARN string) error {
	out, err := api.SimulatePrincipalPolicy(ctx, &iam.SimulatePrincipalPolicyInput{
		PolicySourceArn: &callerARN,
		ActionNames:     slices.Sorted(maps.Keys(s.actions)),
		ResourceArns:    []string{s.resourceARN(in, callerARN)},
		ContextEntries:  s.contextEntries(callerARN, in.Region),
	})
	if err != nil {
		return fmt.Errorf("simulate the policies of %s: %w", callerARN, err)
	}

	for _, result := range out.EvaluationResults {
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
	case lacksContext(result):
		s.missingContext = append(s.missingContext, action)
	default:
		s.denied = append(s.denied, action)
	}
}

// lacksContext reports whether a result depends on an unknown condition key, such as the caller's address.
func lacksContext(result iamtypes.EvaluationResult) bool {
	if len(result.MissingContextValues) > 0 {
		return true
	}

	// For a request that names a resource, IAM reports the missing keys in the resource's own result.
	return slices.ContainsFunc(result.ResourceSpecificResults, func(specific iamtypes.ResourceSpecificResult) bool {
		return len(specific.MissingContextValues) > 0
	})
}

// contextEntries returns values for the condition keys that policies commonly use: the principal, the region, the resource's
// tags, the name of a DNS record, and the service that a role is for.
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
