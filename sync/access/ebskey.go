package access

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/quorate/quorate/apply/preflight"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/sync/access/findings"
)

// ReadDefaultEBSKey returns the ARN of the account's own default KMS key for EBS in a cluster's region, or "" if it has none. If
// account is set, the credentials must be for that one: they would show another account's key.
func (p *Provider) ReadDefaultEBSKey(ctx context.Context, cluster desired.Cluster, account string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestCheckTimeout)
	defer cancel()

	opened, err := p.clusterClients(ctx, cluster)
	if err != nil {
		return "", fmt.Errorf("connect to AWS: %w", err)
	}

	if account != "" {
		caller, err := opened.reader.STS.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
		if err != nil {
			return "", fmt.Errorf("identify the account: %w", err)
		}
		if actual := aws.ToString(caller.Account); actual != account {
			return "", fmt.Errorf("these credentials are for account %s, not %s", actual, account)
		}
	}

	defaults, err := awsapi.ReadEBSDefaults(ctx, opened.reader.EC2)
	if defaults.Key != "" {
		return defaults.Key, nil
	}
	return "", err
}

// checkVolumeKeys checks the KMS keys that new volumes would get. A running cluster first needs them for a restore or a new member.
func (d *doctor) checkVolumeKeys(ctx context.Context, in preflight.Input) (found []findings.Finding) {
	keys, err := preflight.CheckKeys(ctx, d.aws.reader, in)
	for _, problem := range keys.Problems {
		why := problem.Reason
		found = append(found, findings.Finding{Severity: findings.Failure, Message: why.Cause(), Code: why.Code, Action: why.Remedy()})
	}

	const grant = "grant what quorate iam-policy --apply prints, with credentials for the account"
	for _, warning := range keys.Warnings {
		found = append(found, newFinding(findings.Warning, warning, "run quorate doctor again afterwards")...)
	}
	if err != nil {
		message := "cannot tell whether new volumes can be encrypted: " + awscall.Explain(err)
		found = append(found, newFinding(findings.Warning, message, adviseIfDenied(err, grant))...)
	}
	return found
}
