package awsapi

import (
	"errors"
	"testing"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
)

func TestReasonHasCodeOfMostSevereError(t *testing.T) {
	apiError := func(code string) error {
		return &smithy.OperationError{ServiceID: "EC2", OperationName: "CreateVpc", Err: &smithy.GenericAPIError{Code: code}}
	}
	for want, err := range map[condition.MessageID]error{
		condition.AccessDenied:       errors.Join(apiError("Throttling"), apiError("UnauthorizedOperation")),
		condition.CredentialsRefused: apiError("ExpiredToken"),
		condition.CredentialsMissing: errors.New("get credentials: no EC2 IMDS role found"),
		condition.CredentialsFailed:  errors.New("get credentials: no such file"),
		condition.AWSUnreachable:     &smithyhttp.RequestSendError{Err: errors.New("no route to host")},
		condition.Throttled:          apiError("Throttling"),
		condition.AnswerLost:         &awscall.LostResponseError{Operation: "CreateVpc", Err: apiError("InternalError")},
		condition.VerdictExpired:     &awscall.ExpiredPermitError{Operation: "TerminateInstances"},
		condition.RequestFailed:      apiError("VpcLimitExceeded"),
	} {
		if got := awscall.Reason(err); got.MessageID != want {
			t.Errorf("Reason(%v) = %s (%s), want %s", err, got.MessageID, got, want)
		}
	}
}

// The SDK fetches credentials during another call, whose permission is not what is missing.
func TestADeniedRolePointsToItsTrustPolicy(t *testing.T) {
	for action, message := range map[string]string{
		"sts:AssumeRoleWithWebIdentity": "Not authorized to perform sts:AssumeRoleWithWebIdentity",
		"sts:TagSession":                "User: quorate is not authorized to perform: sts:TagSession",
	} {
		err := &smithy.OperationError{
			ServiceID:     "EC2",
			OperationName: "DescribeVpcs",
			Err:           &smithy.GenericAPIError{Code: "AccessDenied", Message: message},
		}

		want := "AWS denied " + action + ": check the role's ARN, its trust policy, and that the caller may assume it"
		if got := awscall.Explain(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
