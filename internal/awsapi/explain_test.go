package awsapi

import (
	"errors"
	"testing"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/condition"
)

func TestAnErrorHasTheCodeOfWhatIsToBeRepairedFirst(t *testing.T) {
	answer := func(code string) error {
		return &smithy.OperationError{ServiceID: "EC2", OperationName: "CreateVpc", Err: &smithy.GenericAPIError{Code: code}}
	}
	for want, err := range map[condition.Code]error{
		condition.AccessDenied:       errors.Join(answer("Throttling"), answer("UnauthorizedOperation")),
		condition.CredentialsRefused: answer("ExpiredToken"),
		condition.CredentialsMissing: errors.New("get credentials: no EC2 IMDS role found"),
		condition.CredentialsFailed:  errors.New("get credentials: no such file"),
		condition.AWSUnreachable:     &smithyhttp.RequestSendError{Err: errors.New("no route to host")},
		condition.Throttled:          answer("Throttling"),
		condition.AnswerLost:         &LostResponseError{Operation: "CreateVpc", Err: answer("InternalError")},
		condition.VerdictExpired:     &ExpiredPermitError{Operation: "TerminateInstances"},
		condition.RequestFailed:      answer("VpcLimitExceeded"),
	} {
		if got := Reason(err); got.Code != want {
			t.Errorf("%v is %s (%s), want %s", err, got.Code, got, want)
		}
	}
}
