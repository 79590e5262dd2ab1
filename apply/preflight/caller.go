package preflight

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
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

	var calls []func() error
	for _, sim := range sorted {
		calls = append(calls, func() error { return sim.simulate(ctx, clients.IAM, in, callerARN) })
	}
	if err := awsapi.RunConcurrently(calls...); err != nil {
		return err
	}

	if in.ReadOnly && byKind.indicateReadOnlyRole() {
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
				"how", awscall.AccessDeniedRemedy(action),
			))
		}
	}
	return nil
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
