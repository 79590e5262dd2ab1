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

// checkCertificates checks the certificates of ACM that load balancers are to show. One that was never issued is refused
// when the load balancer is there.
func checkCertificates(ctx context.Context, c awsapi.Clients, in Input, f *Findings) error {
	users := map[string]topology.Ref{}
	add := func(arn string, user topology.Ref) {
		if strings.Contains(arn, ":acm:") { // those of IAM were issued before they came there
			users[arn] = user
		}
	}
	for _, l := range changesOf[topology.Listener](in) {
		if l.has("certificate") {
			add(l.want.Certificate, l.Ref)
		}
	}
	for _, b := range changesOf[topology.ClassicELB](in) {
		for _, l := range b.want.Listeners {
			if b.has("listeners") {
				add(l.Certificate, b.Ref)
			}
		}
	}
	return ask(ctx, slices.Sorted(maps.Keys(users)), f, func(ctx context.Context, arn string, f *Findings) error {
		out, err := c.ACM.DescribeCertificate(ctx, &acm.DescribeCertificateInput{CertificateArn: &arn})
		switch {
		case awsapi.NotFound(err):
			f.problem(users[arn], condition.Of(condition.CertificateMissing, "arn", arn))
		case err != nil:
			return err
		case out.Certificate == nil:
			return errors.New("the answer has no certificate")
		default:
			judgeCertificate(users[arn], arn, out.Certificate.Status, f)
		}
		return nil
	})
}

func judgeCertificate(user topology.Ref, arn string, status acmtypes.CertificateStatus, f *Findings) {
	switch status {
	case acmtypes.CertificateStatusIssued:
	case acmtypes.CertificateStatusPendingValidation, acmtypes.CertificateStatusValidationTimedOut, acmtypes.CertificateStatusFailed:
		f.problem(user, condition.Of(condition.CertificateNotIssued, "arn", arn, "status", status))
	default:
		f.warn("certificate %s is %s, and clients may not trust the API's load balancer", arn, status)
	}
}
