// Package disruption identifies the changes that can remove capacity, and issues the permits that they need.
//
// The AWS clients of internal/awsapi reject a disruptive call unless its context has a permit: a single-use authorization that
// expires within seconds. Code that has checked the cluster attaches a source of permits with [WithPermits]:
//
//	ctx = disruption.WithPermits(ctx, func(ctx context.Context) (*disruption.Permit, error) {
//		return pause.Issue(ctx, disruption.WorkerGate, disruption.Start, observedAt)
//	})
//
// permit.go has the permits and the pause check. changes.go lists the changes that are harmless; all others are disruptive.
// It also identifies those that cannot be undone.
//
// docs/development/design.md#permits gives the reasons.
package disruption
