package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/sync/access/findings"
	"github.com/quorate/quorate/sync/reconcile/planning"
)

// checkPermissions makes the read calls that a plan needs, and has IAM simulate the write calls.
func (d *doctor) checkPermissions(ctx context.Context) []findings.Finding {
	cluster, sketchErr := d.sketchCluster(ctx)
	scope := planning.ScopeOf(cluster)
	scope.HealthOnly = sketchErr != nil

	// The writes are simulated even if some reads are denied, so that one run lists all missing permissions.
	found := okFinding("the cluster's resources can be read")
	state, err := discovery.Observe(ctx, d.aws.reader, scope)
	if err != nil {
		found = errorFinding(err, "")
	}

	if sketchErr != nil {
		why := "the other permissions depend on the manifests, which kops cannot process: " + sketchErr.Error()
		return append(found, skippedFinding(why)...)
	}
	if d.planOnly {
		return found
	}

	in := preflight.Input{
		Cluster: cluster.Name,
		Region:  cluster.Region,
		Want:    cluster.Topology,
		Have:    state,
	}
	found = append(found, d.checkVolumeKeys(ctx, in)...)

	writes, err := preflight.CheckRole(ctx, d.aws.reader, in, cluster.Policy.Lifecycles)
	if err != nil {
		if len(writes.Problems)+len(writes.Warnings) > 0 {
			found = append(found, reportWrites(writes)...)
		}
		return append(found, newFinding(findings.Warning,
			"IAM's policy simulator cannot tell what this role may change: "+awscall.Explain(err),
			adviseIfDenied(err, "allow iam:SimulatePrincipalPolicy, or a missing permission shows only when a change needs it"))...)
	}
	return append(found, reportWrites(writes)...)
}

// adviseIfDenied returns advice on permissions only if IAM has denied the call, and not after a timeout.
func adviseIfDenied(err error, advice string) string {
	if _, isDenied := awscall.DeniedAction(err); isDenied {
		return advice
	}
	return "run quorate doctor again"
}

// sketchCluster returns the cluster with the resources that kops would create for it. On error it returns the cluster unchanged.
func (d *doctor) sketchCluster(ctx context.Context) (desired.Cluster, error) {
	kops, err := d.newKops(ctx, d.cluster)
	if err != nil {
		return d.cluster, err
	}
	sketched, err := kops.Sketch(ctx, d.cluster)
	if err != nil {
		return d.cluster, err
	}
	return sketched, nil
}

// maxListedActions is how many denied actions a finding names.
const maxListedActions = 20

// reportWrites converts the result of an IAM policy simulation to findings: one failure for all denied actions, and a warning for
// each uncertain result.
func reportWrites(predicted preflight.Findings) []findings.Finding {
	denied := map[string]bool{}
	for _, problem := range predicted.Problems {
		args := problem.Reason.Args
		denied[fmt.Sprint(cmp.Or(args["action"], args["actions"]))] = true
	}

	var found []findings.Finding
	if len(denied) > 0 {
		actions := slices.Sorted(maps.Keys(denied))
		found = newFinding(findings.Failure, "IAM does not allow "+printable.JoinFirst(actions, maxListedActions, ", "),
			"grant what quorate iam-policy --apply prints; for a role that only plans, run quorate doctor --plan-only")
	}

	for _, warning := range predicted.Warnings {
		found = append(found, newFinding(findings.Warning, warning,
			"the real call may succeed; if AWS denies it, the cluster's status names the action")...)
	}

	if len(found) == 0 {
		return okFinding("IAM denies none of the calls that create, roll and delete the cluster")
	}
	return found
}
