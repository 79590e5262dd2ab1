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
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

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

	// A request that IAM refuses hides no verdict of another.
	failure := runForEach(sorted, func(sim *simulation) error { return sim.simulate(ctx, clients.IAM, in, callerARN) })

	if in.ReadOnly && byKind.indicateReadOnlyRole() {
		findings.addWarning("this role may change nothing, and what the role that applies the plan may do was not checked; " +
			"quorate iam-policy --apply prints what it needs")
		return failure
	}

	unconfirmed := runForEach(sorted, func(sim *simulation) error { return sim.confirmDenials(ctx, clients.IAM, in, callerARN) })
	byKind.warnOfUncertain(findings)
	for _, sim := range sorted {
		for _, action := range sim.denied {
			findings.addProblem(sim.ref, condition.Of(condition.PermissionMissing,
				"action", action,
				"changes", printable.Count(sim.actions[action], "change needs", "changes need"),
				"how", awscall.AccessDeniedRemedy(action),
			))
		}
	}
	return cmp.Or(failure, unconfirmed)
}

// runForEach calls run for all simulations concurrently.
func runForEach(all []*simulation, run func(*simulation) error) error {
	var calls []func() error
	for _, sim := range all {
		calls = append(calls, func() error { return run(sim) })
	}
	return awsapi.RunConcurrently(calls...)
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

// CheckRole asks IAM whether the caller may create and delete every resource that the cluster owns, and replace the instances of
// its groups, regardless of the current plan. It ignores in.Changes, and resources with a lifecycle override. It returns an error
// if IAM could not be queried, together with what it has found all the same.
func CheckRole(ctx context.Context, clients awsapi.Clients, in Input, overrides topology.LifecycleOverrides) (Findings, error) {
	in.Changes = nil
	for ref, want := range in.Want.All() {
		overridden := slices.ContainsFunc(topology.TasksOf(ref.Kind), func(task topology.Task) bool {
			return overrides.Find(task.Name, ref.Name).Lifecycle != topology.Sync
		})
		if overridden || topology.OwnershipOf(want) != topology.Owned {
			continue
		}

		creation := Change{Ref: ref, Want: want}
		deletion := Change{Ref: ref, Have: want}
		in.Changes = append(in.Changes, creation, deletion)

		if ref.Kind == topology.KindAutoScalingGroup || ref.Kind == topology.KindLaunchTemplate {
			rollout := Change{Ref: ref, Want: want, Have: want, Fields: []string{"template", "instances"}}
			in.Changes = append(in.Changes, rollout)
		}
	}

	var findings Findings
	err := checkPermissions(ctx, clients, in, &findings)
	return findings, err
}

// simulations holds one simulation for each resource kind, and for each of the pseudo-kinds below. A service-linked role has its
// path in [serviceRoles] as its key.
type simulations map[topology.Kind]*simulation

// The pseudo-kinds, for actions that are authorized on something other than the changed resource.
const (
	kindInstance    topology.Kind = "instance"     // simulated with the tags of its group
	kindPassedRole  topology.Kind = "passed role"  // the role that instances get
	kindNewListener topology.Kind = "new listener" // simulated on its load balancer
)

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

// buildSimulations collects the actions that the plan needs.
func buildSimulations(in Input) simulations {
	byKind := simulations{}
	for _, change := range in.Changes {
		byKind.addForChange(in, change, permits[change.Ref.Kind].requiredActions(change)...)
		byKind.addIndirectActions(in, change)
		if group, ok := change.Want.(topology.AutoScalingGroup); ok && change.touches("instances") {
			byKind.addRolloutActions(in, change, group)
		}
		if change.touches("relabel") && !change.isCreate() {
			byKind.addActions(kindInstance, change, change.Want, "ec2:instance/i-"+placeholderID, "ec2:CreateTags", "ec2:DeleteTags")
		}
	}

	if in.Restarted.Name != "" {
		byKind.addRestoreActions(in)
	}
	return byKind
}

// addRestoreActions adds the actions with which a restore stops and starts a group, and retires its volumes.
func (s simulations) addRestoreActions(in Input) {
	group := Change{Ref: in.Restarted.Ref(), Want: in.Restarted}
	s.addForChange(in, group, "autoscaling:UpdateAutoScalingGroup")
	s.addActions(kindInstance, group, in.Restarted, "ec2:instance/i-"+placeholderID, "ec2:TerminateInstances")

	for _, volume := range changesOf[topology.Volume](in) {
		s.addForChange(in, volume.Change, "ec2:CreateSnapshot", "ec2:DeleteTags")
	}
}

// addIndirectActions adds the actions that a change requires on other resources: iam:PassRole on the instance role, the launches of a
// new group, iam:CreateServiceLinkedRole, and CreateListener on the load balancer.
func (s simulations) addIndirectActions(in Input, change Change) {
	kind := change.Ref.Kind
	setsProfileRole := kind == topology.KindInstanceProfile && change.touches("role")
	setsGroupTemplate := kind == topology.KindAutoScalingGroup && change.touches("template")
	if setsProfileRole || setsGroupTemplate {
		// A role that the cluster does not own is skipped: its ARN may have a path, which is not known here.
		if role := in.findReferenced(change.Want, topology.KindIAMRole); isOwned(role) {
			s.addActions(kindPassedRole, change, role, permits[topology.KindIAMRole].arnSuffix(role), "iam:PassRole")
		}
	}

	if kind == topology.KindAutoScalingGroup && change.isCreate() {
		s.addActions(kindInstance, change, change.Want, "ec2:instance/i-"+placeholderID, "ec2:RunInstances")
	}

	if role := serviceRoles[kind]; role != "" && change.isCreate() {
		s.addActions(topology.Kind(role), change, change.Want, "iam:role/aws-service-role/"+role, "iam:CreateServiceLinkedRole")
	}

	balancer := in.findReferenced(change.Want, topology.KindLoadBalancer)
	if kind == topology.KindListener && change.isCreate() && balancer != nil {
		s.addActions(kindNewListener, change, balancer, permits[topology.KindLoadBalancer].arnSuffix(balancer),
			"elasticloadbalancing:CreateListener")
	}
}

// addRolloutActions adds the actions that replacing the instances of a group requires.
func (s simulations) addRolloutActions(in Input, change Change, group topology.AutoScalingGroup) {
	if group.Role != topology.ControlPlane {
		s.addForChange(in, change, "autoscaling:DetachInstances", "autoscaling:SetInstanceProtection")
		s.addActions(kindInstance, change, group, "ec2:instance/i-"+placeholderID, "ec2:CreateTags", "ec2:DeleteTags", "ec2:TerminateInstances")
		return
	}

	s.addActions(kindInstance, change, group, "ec2:instance/i-"+placeholderID, "ec2:CreateTags", "ec2:DeleteTags")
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

// dropExistingServiceRoles removes the simulations for creating a service-linked role, unless the role is known to be missing.
func (s simulations) dropExistingServiceRoles(ctx context.Context, api *iam.Client) {
	for kind, sim := range s {
		if sim.actions["iam:CreateServiceLinkedRole"] == 0 {
			continue
		}

		// Any other error, such as a denial of iam:GetRole, proves nothing. Most accounts have these roles, and a wrong problem would
		// block the plan.
		_, err := api.GetRole(ctx, &iam.GetRoleInput{RoleName: aws.String(path.Base(sim.arnSuffix))})
		if !awscall.IsNotFound(err) {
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

// indicateReadOnlyRole reports whether the results are those of a role that only plans: it may change no kind of resource, and at
// least one denial is certain.
func (s simulations) indicateReadOnlyRole() bool {
	hasCertainDenial := false
	for _, sim := range s {
		if sim.hasVerdict && !sim.hasDenial {
			return false
		}
		hasCertainDenial = hasCertainDenial || len(sim.denied) > 0
	}
	return hasCertainDenial
}

// warnOfUncertain warns about the actions for which IAM's simulator has no reliable answer. The simulator denies everything
// that a conditional service control policy covers, and it does not know the context of a real request.
func (s simulations) warnOfUncertain(findings *Findings) {
	var deniedBySCP, missingContext, unexplained []string
	for _, sim := range s {
		deniedBySCP = append(deniedBySCP, sim.deniedBySCP...)
		missingContext = append(missingContext, sim.missingContext...)
		unexplained = append(unexplained, sim.unexplained...)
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
	if len(unexplained) > 0 {
		findings.addWarning("IAM's simulator does not allow %s, but the role's policies may not be the cause, so the calls may succeed",
			formatActions(unexplained))
	}
}
