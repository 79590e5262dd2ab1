package preflight

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/acm"
	acmtypes "github.com/aws/aws-sdk-go-v2/service/acm/types"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/topology"
)

// checkCertificates checks the ACM certificates of load balancer listeners. AWS would only reject a certificate that was never
// issued after the load balancer has been created.
func checkCertificates(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	users := map[string]topology.Ref{}
	add := func(arn string, user topology.Ref) {
		if strings.Contains(arn, ":acm:") { // IAM server certificates are already issued when they are uploaded
			users[arn] = user
		}
	}
	for _, l := range changesOf[topology.Listener](in) {
		if l.touches("certificate") {
			add(l.want.Certificate, l.Ref)
		}
	}
	for _, b := range changesOf[topology.ClassicELB](in) {
		for _, l := range b.want.Listeners {
			if b.touches("listeners") {
				add(l.Certificate, b.Ref)
			}
		}
	}
	return checkConcurrently(ctx, slices.Sorted(maps.Keys(users)), f, func(ctx context.Context, arn string, f *Findings) error {
		out, err := c.ACM.DescribeCertificate(ctx, &acm.DescribeCertificateInput{CertificateArn: &arn})
		switch {
		case awsapi.IsNotFound(err):
			f.addProblem(users[arn], condition.Of(condition.ReferenceNotFound,
				"kind", "certificate", "id", arn, "where", in.Region, "field", "spec.api.loadBalancer.sslCertificate"))
		case err != nil:
			return err
		case out.Certificate == nil:
			return errors.New("the answer has no certificate")
		default:
			checkCertificateStatus(users[arn], arn, out.Certificate.Status, f)
		}
		return nil
	})
}

// checkCertificateStatus reports a problem if the certificate was never issued, and a warning for any other status but ISSUED.
func checkCertificateStatus(user topology.Ref, arn string, status acmtypes.CertificateStatus, f *Findings) {
	switch status {
	case acmtypes.CertificateStatusIssued:
	case acmtypes.CertificateStatusPendingValidation, acmtypes.CertificateStatusValidationTimedOut, acmtypes.CertificateStatusFailed:
		f.addProblem(user, condition.Of(condition.CertificateNotIssued, "arn", arn, "status", status))
	default:
		f.addWarning("certificate %s is %s, and clients may not trust the API's load balancer", arn, status)
	}
}
