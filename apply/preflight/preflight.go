package preflight

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// A Change is one change of the plan to check.
type Change struct {
	Ref topology.Ref
	// Want is nil for a deletion, and Have is nil for a creation.
	Want, Have topology.Resource
	// Fields lists the paths of the fields that would change. It is empty for creations and deletions.
	Fields []string
}

func (c Change) isCreate() bool { return c.Have == nil && c.Want != nil }
func (c Change) isDelete() bool { return c.Want == nil }

// wantOrHave returns the desired resource, or the actual one for a deletion.
func (c Change) wantOrHave() topology.Resource { return cmp.Or(c.Want, c.Have) }

// touches reports whether the change creates the resource, or changes a field whose path starts with prefix.
func (c Change) touches(prefix string) bool {
	return c.isCreate() || slices.ContainsFunc(c.Fields, func(f string) bool { return strings.HasPrefix(f, prefix) })
}

// Input is the plan to check, with the desired and actual state that it was computed from.
type Input struct {
	Cluster, Region string
	// ReadOnly is set if another role may apply the plan. It is then not a problem if the caller has no write permissions.
	ReadOnly bool
	Changes  []Change
	Want     topology.Topology
	Have     actual.State
	// SlowStarts are the groups for which [Findings.SurgeRoom] is wanted.
	SlowStarts []topology.Ref
	// Restarted is a control-plane group that a restore stops and starts. The volumes in Changes then replace its present ones.
	Restarted topology.AutoScalingGroup
}

// notFound returns the problem that the region lacks a resource which the manifests name. field is what the author must correct.
func (in Input) notFound(kind, id, field string) condition.Condition {
	return condition.Of(condition.ReferenceNotFound, "kind", kind, "id", id, "where", in.Region, "field", field)
}

// A Finding is a problem that an author or operator must fix before the plan can be applied.
type Finding = actual.UnmetPrerequisite

// Findings are the results of checking a plan before it is applied.
type Findings struct {
	// Problems are sorted by resource. A resource can have several.
	Problems []Finding
	// Warnings describe checks that could not be run, and things that may become a problem.
	Warnings []string
	// SurgeRoom has, for each of [Input.SlowStarts], how many instances fit into half of the free vCPUs and addresses.
	// The groups share that room.
	SurgeRoom map[topology.Ref]int
}

func (f *Findings) addProblem(ref topology.Ref, reason condition.Condition) {
	f.Problems = append(f.Problems, Finding{Ref: ref, Reason: reason})
}

func (f *Findings) addWarning(format string, args ...any) {
	f.Warnings = append(f.Warnings, fmt.Sprintf(format, args...))
}

// A check is one preflight check. run adds its results to findings, and returns an error only if it could not query AWS. what names
// the check in the resulting warning.
type check struct {
	what string
	run  func(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error
}

var checks = []check{
	{what: "zones and instance types", run: checkZonesAndOfferings},
	{what: "images", run: checkImages},
	{what: "security groups", run: checkSecurityGroups},
	{what: "target groups", run: checkTargetGroups},
	{what: "free addresses", run: checkAddresses},
	{what: "ranges of subnets", run: checkRanges},
	{what: "elastic IPs", run: checkElasticIPs},
	{what: "quotas", run: checkQuotas},
	{what: "limits", run: checkLimits},
	{what: "keys", run: checkKeys},
	{what: "access logs", run: checkAccessLogs},
	{what: "the bucket of the issuer", run: checkIssuer},
	{what: "certificates", run: checkCertificates},
	{what: "new instances", run: checkLaunches},
	{what: "permissions", run: checkPermissions},
}

// Check runs all checks concurrently. It makes no API call for a plan without changes. A check that cannot query AWS yields a
// warning, never a problem. Check returns an error only if ctx is done. It changes nothing in AWS.
func Check(ctx context.Context, clients awsapi.Clients, in Input) (Findings, error) {
	if len(in.Changes) == 0 {
		return Findings{}, nil
	}

	var findings Findings
	err := checkConcurrently(ctx, checks, &findings, func(ctx context.Context, check check, findings *Findings) error {
		if err := check.run(ctx, clients, in, findings); err != nil {
			findings.addWarning("%s could not be checked beforehand: %s", check.what, awscall.Explain(err))
		}
		return ctx.Err()
	})
	if err != nil {
		// Each check returns the context's error, which is reported only once.
		return Findings{}, fmt.Errorf("preflight: %w", cmp.Or(ctx.Err(), err))
	}

	findings.SurgeRoom = measureSurgeRoom(ctx, clients, in, &findings)
	slices.SortStableFunc(findings.Problems, func(a, b Finding) int {
		return cmp.Or(topology.CompareRefs(a.Ref, b.Ref), cmp.Compare(a.Reason.String(), b.Reason.String()))
	})
	return findings, nil
}

// checkConcurrently calls run for all items concurrently, and appends what they find to findings, in the order of the items. It
// does so even if it returns an error: one item that cannot be checked hides no problem of another.
func checkConcurrently[T any](ctx context.Context, items []T, findings *Findings, run func(context.Context, T, *Findings) error) error {
	results, err := awsapi.MapConcurrently(ctx, items, func(ctx context.Context, item T) (Findings, error) {
		var itemFindings Findings
		err := run(ctx, item, &itemFindings)
		return itemFindings, err
	})

	for _, itemFindings := range results {
		findings.Problems = append(findings.Problems, itemFindings.Problems...)
		findings.Warnings = append(findings.Warnings, itemFindings.Warnings...)
	}
	return err
}

// changesOf returns the changes to resources of type T.
func changesOf[T topology.Resource](in Input) []typedChange[T] {
	var list []typedChange[T]
	for _, change := range in.Changes {
		want, wanted := change.Want.(T)
		have, found := change.Have.(T)
		if wanted || found {
			list = append(list, typedChange[T]{Change: change, want: want, have: have})
		}
	}
	return list
}

// A typedChange is a Change with both sides converted to the resource's type. An absent side is the zero value.
type typedChange[T topology.Resource] struct {
	Change
	want, have T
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

// A scaleUp is a number of instances that the plan adds to a group.
type scaleUp struct {
	group    topology.AutoScalingGroup
	template topology.LaunchTemplate
	count    int
}

// findScaleUps returns the instances that the plan adds, as opposed to replaces: those of new groups, and those required by a
// higher minimum size.
func findScaleUps(in Input) []scaleUp {
	var list []scaleUp
	for _, change := range changesOf[topology.AutoScalingGroup](in) {
		// An autoscaler may have launched the instances already.
		present := max(change.have.Min, len(topology.ActiveInstances(change.want.Ref(), in.Have.Instances)))
		if change.isDelete() || change.want.Min <= present {
			continue
		}

		template, _ := topology.Find[topology.LaunchTemplate](in.Want, change.want.LaunchTemplate)
		list = append(list, scaleUp{group: change.want, template: template, count: change.want.Min - present})
	}
	return list
}

// instanceTypesOf returns the instance types that AWS may launch for a group. The result is empty if the group selects types by
// instance requirements.
func instanceTypesOf(group topology.AutoScalingGroup, template topology.LaunchTemplate) []string {
	if len(group.Mixed.Overrides) == 0 {
		return []string{template.InstanceType}
	}

	var names []string
	for _, override := range group.Mixed.Overrides {
		if override.InstanceType != "" {
			names = append(names, override.InstanceType)
		}
	}
	return names
}
