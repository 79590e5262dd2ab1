package awssim

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// apiError is an error response of AWS. Code and Status must match AWS's, because clients branch on them.
type apiError struct {
	Code    string
	Message string
	Status  int
	// Region is the region that S3 redirects the caller to. It is empty for all other errors.
	Region string
}

func (e *apiError) Error() string { return e.Code + ": " + e.Message }

// refuse returns an error with HTTP status 400, which AWS uses for most invalid requests.
func refuse(code, format string, args ...any) *apiError {
	return refuseStatus(http.StatusBadRequest, code, format, args...)
}

// refuseStatus returns an error with the given HTTP status. IAM, for example, uses 404 and 409.
func refuseStatus(status int, code, format string, args ...any) *apiError {
	return &apiError{Code: code, Message: fmt.Sprintf(format, args...), Status: status}
}

// missingParameter returns EC2's error for a required parameter that was omitted.
func missingParameter(parameter string) *apiError {
	return refuse("MissingParameter", "The request must contain the parameter %s", parameter)
}

// asAPIError returns err as an apiError. An unexpected error becomes an InternalError, so that a bug in the simulator reaches the
// client as a 500 with the reason instead of a hang.
func asAPIError(err error) *apiError {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	return refuseStatus(http.StatusInternalServerError, "InternalError", "simulator: %v", err)
}

// quoteIDs formats IDs as AWS does in its messages: 'a, b'.
func quoteIDs(ids ...string) string { return "'" + strings.Join(ids, ", ") + "'" }
