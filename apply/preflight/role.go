package preflight

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// CheckRole asks IAM whether the caller may create and delete every resource that the cluster owns, and replace the instances of
// its groups, regardless of the current plan. It ignores in.Changes, and resources with a lifecycle override. It returns an error
// if IAM could not be queried.
func CheckRole(ctx context.Context, c awsapi.Clients, in Input, overrides topology.LifecycleOverrides) (Findings, error) {
	in.Changes = nil
	for ref, want := range in.Want.All() {
		overridden := slices.ContainsFunc(topology.TasksOf(ref.Kind), func(t topology.Task) bool { return overrides.Find(t.Name, ref.Name).Lifecycle != topology.Sync })
		if overridden || topology.OwnershipOf(want) != topology.Owned {
			continue
		}
		in.Changes = append(in.Changes, Change{Ref: ref, Want: want}, Change{Ref: ref, Have: want})
		if ref.Kind == topology.KindAutoScalingGroup || ref.Kind == topology.KindLaunchTemplate {
			in.Changes = append(in.Changes, Change{Ref: ref, Want: want, Have: want, Fields: []string{"template", "instances"}})
		}
	}
	var found Findings
	err := checkPermissions(ctx, c, in, &found)
	return found, err
}

// CheckObjectWrite asks IAM whether the caller may write the object at an s3:// URL. Only an explicit denial by the caller's own
// policies is a problem, because IAM does not see what the bucket's policy allows.
func CheckObjectWrite(ctx context.Context, c awsapi.Clients, url string) (found Findings, err error) {
	callerARN, err := callerPrincipalARN(ctx, c)
	if err != nil || callerARN == "" {
		return found, err
	}
	const action = "s3:PutObject"
	partition := strings.Split(callerARN, ":")[1]
	out, err := c.IAM.SimulatePrincipalPolicy(ctx, &iam.SimulatePrincipalPolicyInput{
		PolicySourceArn: aws.String(callerARN), ActionNames: []string{action}, ResourceArns: []string{"arn:" + partition + ":s3:::" + strings.TrimPrefix(url, "s3://")},
	})
	if err != nil {
		return found, err
	}
	for _, r := range out.EvaluationResults {
		uncertain := len(r.MissingContextValues) > 0 || r.OrganizationsDecisionDetail != nil && !r.OrganizationsDecisionDetail.AllowedByOrganizations
		switch {
		case r.EvalDecision == iamtypes.PolicyEvaluationDecisionTypeAllowed:
		case r.EvalDecision == iamtypes.PolicyEvaluationDecisionTypeExplicitDeny && !uncertain:
			found.addProblem(topology.Ref{Kind: topology.KindStateStore}, condition.Of(condition.AccessDenied, "actions", action, "how", awsapi.AccessDeniedRemedy(action)))
		default:
			found.addWarning("IAM's simulator does not allow %s on %s; it cannot see the bucket's policy, or the conditions of a real request", action, url)
		}
	}
	return found, nil
}
