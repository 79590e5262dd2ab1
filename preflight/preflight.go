package preflight

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// A Change is one thing that the plan would do.
type Change struct {
	Ref topology.Ref
	// Want is nil for a removal, and Have for a creation.
	Want, Have topology.Resource
	// Fields are the paths of the fields that would change; empty for creations and removals.
	Fields []string
}

func (c Change) creates() bool { return c.Have == nil && c.Want != nil }
func (c Change) removes() bool { return c.Want == nil }

// either is the wanted side, or the other one where nothing is wanted any more.
func (c Change) either() topology.Resource { return cmp.Or(c.Want, c.Have) }

// has reports whether the change creates the resource, or touches a field whose path begins so.
func (c Change) has(path string) bool {
	return c.creates() || slices.ContainsFunc(c.Fields, func(f string) bool { return strings.HasPrefix(f, path) })
}

// Input is a plan, with what it was made from.
type Input struct {
	Cluster, Region string
	// ReadOnly says that another role may carry the plan out, so that it is no problem if this one may do nothing.
	ReadOnly bool
	Changes  []Change
	Want     topology.Topology
	Have     actual.State
}

// A Finding is something that an author or operator must repair before the plan can happen.
type Finding = actual.Lack

// Findings are all that a preflight found out.
type Findings struct {
	// Problems are sorted by reference; a reference can have several.
	Problems []Finding
	// Warnings are sentences about what could not be asked, and what may become a problem.
	Warnings []string
}

func (f *Findings) problem(ref topology.Ref, reason condition.Condition) {
	f.Problems = append(f.Problems, Finding{Ref: ref, Reason: reason})
}

func (f *Findings) warn(format string, args ...any) {
	f.Warnings = append(f.Warnings, fmt.Sprintf(format, args...))
}

// A check asks AWS about one thing. Its error says that AWS could not be asked.
type check struct {
	what string
	run  func(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error
}

var checks = []check{
	{"zones and instance types", checkPlaces},
	{"images", checkImages},
	{"security groups", checkSecurityGroups},
	{"free addresses", checkAddresses},
	{"ranges of subnets", checkRanges},
	{"elastic IPs", checkElasticIPs},
	{"quotas", checkQuotas},
	{"keys", checkKeys},
	{"access logs", checkAccessLogs},
	{"the bucket of the issuer", checkIssuer},
	{"certificates", checkCertificates},
	{"new instances", checkLaunches},
	{"permissions", checkPermissions},
}

// Check asks everything side by side. It makes no call for a plan without changes. What cannot be asked
// becomes a warning, never a problem; the error is that of ctx alone. The clients need no guard.
func Check(ctx context.Context, c awsapi.Clients, in Input) (Findings, error) {
	if len(in.Changes) == 0 {
		return Findings{}, nil
	}
	var sum Findings
	err := ask(ctx, checks, &sum, func(ctx context.Context, check check, f *Findings) error {
		if err := check.run(ctx, c, in, f); err != nil {
			f.warn("%s could not be checked beforehand: %s", check.what, awsapi.Explain(err))
		}
		return ctx.Err()
	})
	if err != nil {
		return Findings{}, fmt.Errorf("preflight: %w", ctx.Err())
	}
	slices.SortStableFunc(sum.Problems, func(a, b Finding) int {
		return cmp.Or(topology.CompareRefs(a.Ref, b.Ref), cmp.Compare(a.Reason.String(), b.Reason.String()))
	})
	return sum, nil
}

// ask asks about several things side by side, and puts down what is found out in their order.
func ask[T any](ctx context.Context, about []T, f *Findings, question func(context.Context, T, *Findings) error) error {
	found, err := awsapi.Each(ctx, about, func(ctx context.Context, item T) (*Findings, error) {
		var own Findings
		return &own, question(ctx, item, &own)
	})
	for _, own := range found {
		f.Problems = append(f.Problems, own.Problems...)
		f.Warnings = append(f.Warnings, own.Warnings...)
	}
	return err
}

// changesOf lists what the plan does with resources of one kind.
func changesOf[T topology.Resource](in Input) []typed[T] {
	var list []typed[T]
	for _, c := range in.Changes {
		want, wanted := c.Want.(T)
		have, found := c.Have.(T)
		if wanted || found {
			list = append(list, typed[T]{c, want, have})
		}
	}
	return list
}

// typed is a change of a resource of one kind; the side that is not there is zero.
type typed[T topology.Resource] struct {
	Change
	want, have T
}
