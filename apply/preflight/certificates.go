package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/acm"
	acmtypes "github.com/aws/aws-sdk-go-v2/service/acm/types"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// checkCertificates checks the ACM certificates of load balancer listeners. AWS would only reject a certificate that was never
// issued after the load balancer has been created.
func checkCertificates(ctx context.Context, clients awsapi.Clients, in Input, findings *Findings) error {
	users := map[string]topology.Ref{}
	add := func(arn string, user topology.Ref) {
		if strings.Contains(arn, ":acm:") { // IAM server certificates are already issued when they are uploaded
			users[arn] = user
		}
	}
	for _, listener := range changesOf[topology.Listener](in) {
		if listener.touches("certificate") {
			add(listener.want.Certificate, listener.Ref)
		}
	}
	for _, balancer := range changesOf[topology.ClassicELB](in) {
		if !balancer.touches("listeners") {
			continue
		}
		for _, listener := range balancer.want.Listeners {
			add(listener.Certificate, balancer.Ref)
		}
	}

	arns := slices.Sorted(maps.Keys(users))
	return checkConcurrently(ctx, arns, findings, func(ctx context.Context, arn string, findings *Findings) error {
		out, err := clients.ACM.DescribeCertificate(ctx, &acm.DescribeCertificateInput{CertificateArn: &arn})
		if awscall.IsNotFound(err) {
			findings.addProblem(users[arn], condition.Of(condition.ReferenceNotFound,
				"kind", "certificate",
				"id", arn,
				"where", in.Region,
				"field", "spec.api.loadBalancer.sslCertificate",
			))
			return nil
		}
		if err != nil {
			return fmt.Errorf("describe certificate %s: %w", arn, err)
		}
		if out.Certificate == nil {
			return fmt.Errorf("describe certificate %s: the response has no certificate", arn)
		}

		checkCertificateStatus(users[arn], arn, out.Certificate.Status, findings)
		return nil
	})
}

// checkCertificateStatus reports a problem if the certificate was never issued, and a warning for any other status but ISSUED.
func checkCertificateStatus(user topology.Ref, arn string, status acmtypes.CertificateStatus, findings *Findings) {
	if status == acmtypes.CertificateStatusIssued {
		return
	}

	switch status {
	case acmtypes.CertificateStatusPendingValidation, acmtypes.CertificateStatusValidationTimedOut, acmtypes.CertificateStatusFailed:
		findings.addProblem(user, condition.Of(condition.CertificateNotIssued, "arn", arn, "status", status))
	default:
		findings.addWarning("certificate %s is %s, and clients may not trust the API's load balancer", arn, status)
	}
}
