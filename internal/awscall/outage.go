package awscall

import (
	"errors"
	"net/http"

	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// IsOutage reports whether a call failed because a service of AWS cannot be reached, or has answered with a server error.
func IsOutage(err error) bool {
	if IsCredentialsError(err) {
		return false // the SDK may have failed to reach the instance metadata service
	}
	if _, isUnreachable := errors.AsType[*smithyhttp.RequestSendError](err); isUnreachable {
		return true
	}

	response, hasResponse := errors.AsType[*smithyhttp.ResponseError](err)
	return hasResponse && response.HTTPStatusCode() >= http.StatusInternalServerError
}
