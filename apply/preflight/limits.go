package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A limit bounds the size of one resource. The manifests' validation has those on tags and names, and the rendering that on user data.
type limit struct {
	what string
	// least is what every account may have.
	least int
	// read returns the account's value, and is nil if AWS never raises the limit.
	read   func(context.Context, awsapi.Clients) (int, error)
	remedy string
}

// The limits, from "IAM and AWS STS quotas", "Amazon VPC quotas" and "Quotas for Auto Scaling resources and groups".
var (
	inlinePolicyLimit = limit{
		what:   "characters of inline policies",
		least:  10240,
		remedy: "move statements to a managed policy in externalPolicies",
	}
	inlinePolicyPeakLimit = limit{
		what:   "characters of inline policies until the old ones are replaced",
		least:  inlinePolicyLimit.least,
		remedy: "shorten or remove policies in one commit, and add to them in the next",
	}
	trustPolicyLimit   = newIAMLimit("characters in its trust policy", 2048, iamtypes.SummaryKeyTypeAssumeRolePolicySizeQuota)
	managedPolicyLimit = newIAMLimit("managed policies", 10, iamtypes.SummaryKeyTypeAttachedPoliciesPerRoleQuota)
	audienceLimit      = limit{what: "audiences", least: 100, remedy: "remove some"}

	ruleLimit          = newVPCLimit("rules for one direction and IP version", 60, "L-0EA8095F")
	securityGroupLimit = newVPCLimit("security groups", 5, "L-2AFB9258")
	routeLimit         = newVPCLimit("routes for one IP version", 50, "L-93826ACB")
	rangeLimit         = newVPCLimit("IPv4 ranges", 5, "L-83CA0A9D")
	subnetLimit        = newVPCLimit("subnets", 200, "L-407747CB")

	instanceTypeLimit = limit{what: "instance types", least: 40, remedy: "remove some from mixedInstancesPolicy"}
	targetGroupLimit  = limit{what: "target groups", least: 50, remedy: "remove some from externalLoadBalancers"}
	classicELBLimit   = limit{what: "Classic load balancers", least: 50, remedy: "remove some from externalLoadBalancers"}
)

func newVPCLimit(what string, least int, code string) limit {
	read := func(ctx context.Context, clients awsapi.Clients) (int, error) {
		return getQuotaLimit(ctx, clients.Quotas, quota{service: "vpc", code: code, what: what})
	}
	return limit{what: what, least: least, read: read, remedy: "remove some, or ask AWS to raise the quota " + code + " of vpc"}
}

// newIAMLimit asks IAM itself, because Service Quotas has IAM's values in only one region.
func newIAMLimit(what string, least int, key iamtypes.SummaryKeyType) limit {
	read := func(ctx context.Context, clients awsapi.Clients) (int, error) {
		out, err := clients.IAM.GetAccountSummary(ctx, &iam.GetAccountSummaryInput{})
		if err != nil {
			return 0, fmt.Errorf("read the quota of %s: %w", what, err)
		}

		value, found := out.SummaryMap[string(key)]
		if !found {
			return 0, fmt.Errorf("AWS has no value for the quota of %s", what)
		}
		return int(value), nil
	}
	return limit{what: what, least: least, read: read, remedy: "remove some, or ask AWS to raise that quota of IAM"}
}

// A usage is how much of a limit a resource takes once the plan has changed it.
type usage struct {
	limit
	ref   topology.Ref
	count int
}

// checkLimits checks the size of each resource that the plan adds to. It asks AWS only about a limit whose default does not suffice.
func checkLimits(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	usages := slices.Concat(measureIAM(in), measureGroups(in), measureRules(in), measureRoutes(in), measureVPCs(in))
	usages = slices.DeleteFunc(usages, func(u usage) bool { return u.count <= u.least })

	return checkConcurrently(ctx, usages, findings, func(ctx context.Context, u usage, findings *Findings) (err error) {
		allowed := u.least
		if u.read != nil {
			if allowed, err = u.read(ctx, clients); err != nil {
				findings.addWarning("%s would have %d %s, and AWS allows %d unless that quota is raised", u.ref, u.count, u.what, u.least)
				return err
			}
		}

		if u.count > allowed {
			findings.addProblem(u.ref, condition.Of(condition.LimitExceeded, "count", u.count, "what", u.what, "limit", allowed, "how", u.remedy))
		}
		return nil
	})
}

func measureIAM(in Input) (usages []usage) {
	for _, role := range changesOf[topology.IAMRole](in) {
		if role.touches("inlinePolicies") {
			usages = append(usages, measureInlinePolicies(in, role.want, role.have))
		}
		if role.touches("trustPolicy") {
			document := role.want.TrustPolicy
			if arn, exists := in.Have.Bindings.ID(role.want.Provider); exists {
				document = strings.ReplaceAll(document, strconv.Quote(role.want.Provider.String()), strconv.Quote(arn))
			}
			usages = append(usages, usage{trustPolicyLimit, role.Ref, countPolicyCharacters(document)})
		}

		// New policies are attached before the old ones are detached.
		if attached := countUnion(role.want.ManagedPolicies, role.have.ManagedPolicies); attached > len(role.have.ManagedPolicies) {
			usages = append(usages, usage{managedPolicyLimit, role.Ref, attached})
		}
	}

	for _, provider := range changesOf[topology.OIDCProvider](in) {
		usages = append(usages, usage{audienceLimit, provider.Ref, len(provider.want.ClientIDs)})
	}
	return usages
}

// measureInlinePolicies follows the writes of a role's policies, which go by name and come before the deletions. IAM checks the sum
// at each one.
func measureInlinePolicies(in Input, want, have topology.IAMRole) usage {
	zone, hasZone := in.Have.Bindings.ID(topology.HostedZoneRef(in.Cluster))
	measure := func(role topology.IAMRole) map[string]int {
		sizes := map[string]int{}
		for _, policy := range role.InlinePolicies {
			if hasZone {
				policy.Document = topology.WithZone(policy.Document, zone)
			}
			sizes[policy.Name] = countPolicyCharacters(policy.Document)
		}
		return sizes
	}

	wanted := measure(want)
	if total := sum(wanted); total > inlinePolicyLimit.least {
		return usage{inlinePolicyLimit, want.Ref(), total}
	}

	present := measure(have)
	peak := 0
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		present[name] = wanted[name]
		peak = max(peak, sum(present))
	}
	return usage{inlinePolicyPeakLimit, want.Ref(), peak}
}

// countPolicyCharacters leaves out white space, as IAM does.
func countPolicyCharacters(document string) int {
	return utf8.RuneCountInString(strings.Join(strings.Fields(document), ""))
}

func sum(sizes map[string]int) (total int) {
	for _, size := range sizes {
		total += size
	}
	return total
}

func countUnion[T comparable](a, b []T) int {
	all := map[T]bool{}
	for _, item := range slices.Concat(a, b) {
		all[item] = true
	}
	return len(all)
}

func measureGroups(in Input) (usages []usage) {
	for _, group := range changesOf[topology.AutoScalingGroup](in) {
		if group.touches("mixed") {
			usages = append(usages, usage{instanceTypeLimit, group.Ref, len(group.want.Mixed.Overrides)})
		}

		// New load balancers are attached before the old ones are detached.
		if group.touches("targetGroups") {
			usages = append(usages, usage{targetGroupLimit, group.Ref, countUnion(group.want.TargetGroups, group.have.TargetGroups)})
		}
		if group.touches("classicLoadBalancers") {
			attached := countUnion(group.want.ClassicLoadBalancers, group.have.ClassicLoadBalancers)
			usages = append(usages, usage{classicELBLimit, group.Ref, attached})
		}
	}

	for _, template := range changesOf[topology.LaunchTemplate](in) {
		if template.touches("securityGroups") {
			usages = append(usages, usage{securityGroupLimit, template.Ref, len(template.want.SecurityGroups)})
		}
	}
	return usages
}

// A ruleSet is the rules that count against one limit together.
type ruleSet struct {
	group     topology.Ref
	direction topology.Direction
	isIPv6    bool
}

// listRuleSets returns both IP versions for a rule that names a security group. A prefix list counts as one IPv4 rule, which is the
// least that it can weigh.
func listRuleSets(rule topology.SecurityGroupRule) []ruleSet {
	if !rule.Peer.IsZero() {
		return []ruleSet{{rule.Group, rule.Direction, false}, {rule.Group, rule.Direction, true}}
	}
	return []ruleSet{{rule.Group, rule.Direction, rule.CIDR.Addr().Is6()}}
}

// measureRules counts the rules that stay or are new. The problem is that of a new rule, so that it is about a change of the plan.
func measureRules(in Input) (usages []usage) {
	counts := map[ruleSet]int{}
	for _, rule := range listAfter[topology.SecurityGroupRule](in) {
		for _, set := range listRuleSets(rule) {
			counts[set]++
		}
	}

	for _, rule := range changesOf[topology.SecurityGroupRule](in) {
		if !rule.isCreate() {
			continue
		}
		for _, set := range listRuleSets(rule.want) {
			ofGroup := ruleLimit
			ofGroup.what += " in its group"
			usages = append(usages, usage{ofGroup, rule.Ref, counts[set]})
			delete(counts, set) // one problem for each set is enough
		}
	}
	return usages
}

// measureRoutes also counts the routes that others have added, because no plan deletes one.
func measureRoutes(in Input) (usages []usage) {
	for _, table := range changesOf[topology.RouteTable](in) {
		if !table.touches("routes") {
			continue
		}

		for _, isIPv6 := range []bool{false, true} {
			destinations := map[string]bool{}
			for _, route := range slices.Concat(table.want.Routes, table.have.Routes) {
				if route.Destination.Addr().Is6() == isIPv6 {
					destinations[route.Destination.String()] = true
				}
			}
			usages = append(usages, usage{routeLimit, table.Ref, len(destinations)})
		}
	}
	return usages
}

// measureVPCs counts only the ranges and subnets that the cluster knows of.
func measureVPCs(in Input) (usages []usage) {
	isNew := func(kind topology.Kind) bool {
		return slices.ContainsFunc(in.Changes, func(c Change) bool { return c.isCreate() && c.Ref.Kind == kind })
	}

	for _, vpc := range topology.Of[topology.VPC](in.Want) {
		if isNew(topology.KindVPCCIDR) {
			usages = append(usages, usage{rangeLimit, vpc.Ref(), 1 + len(listAfter[topology.VPCCIDR](in))}) // with its primary range
		}
		if isNew(topology.KindSubnet) {
			usages = append(usages, usage{subnetLimit, vpc.Ref(), len(listAfter[topology.Subnet](in))})
		}
	}
	return usages
}

// listAfter returns the resources of a type that the plan creates, and the existing ones that it does not delete.
func listAfter[T topology.Resource](in Input) []T {
	all := slices.Clone(topology.Of[T](in.Have.Topology))
	for _, change := range changesOf[T](in) {
		switch {
		case change.isCreate():
			all = append(all, change.want)
		case change.isDelete():
			all = slices.DeleteFunc(all, func(r T) bool { return r.Ref() == change.Ref })
		}
	}
	return all
}
