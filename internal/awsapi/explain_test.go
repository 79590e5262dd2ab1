package awsapi

import (
	"errors"
	"testing"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/condition"
)

func TestReasonHasCodeOfMostSevereError(t *testing.T) {
	apiError := func(code string) error {
		return &smithy.OperationError{ServiceID: "EC2", OperationName: "CreateVpc", Err: &smithy.GenericAPIError{Code: code}}
	}
	for want, err := range map[condition.Code]error{
		condition.AccessDenied:       errors.Join(apiError("Throttling"), apiError("UnauthorizedOperation")),
		condition.CredentialsRefused: apiError("ExpiredToken"),
		condition.CredentialsMissing: errors.New("get credentials: no EC2 IMDS role found"),
		condition.CredentialsFailed:  errors.New("get credentials: no such file"),
		condition.AWSUnreachable:     &smithyhttp.RequestSendError{Err: errors.New("no route to host")},
		condition.Throttled:          apiError("Throttling"),
		condition.AnswerLost:         &LostResponseError{Operation: "CreateVpc", Err: apiError("InternalError")},
		condition.VerdictExpired:     &ExpiredPermitError{Operation: "TerminateInstances"},
		condition.RequestFailed:      apiError("VpcLimitExceeded"),
	} {
		if got := Reason(err); got.Code != want {
			t.Errorf("Reason(%v) = %s (%s), want %s", err, got.Code, got, want)
		}
	}
}
