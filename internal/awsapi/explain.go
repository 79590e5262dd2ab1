package awsapi

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// Explain summarizes the errors of one or more AWS calls in one message for the user. err must not be nil.
func Explain(err error) string { return Reason(err).String() }

// Reason summarizes the error of one AWS call, or the joined errors of many, as one condition: a code with a message for the
// user. err must not be nil.
//
// Errors with the same cause count once, and all actions that IAM denied are listed together. The condition describes the most
// serious cause and says how many others there are. Unrecognized errors are quoted.
func Reason(err error) condition.Condition {
	var reasons []rankedReason
	var denials []error
	for _, e := range splitJoinedErrors(err) {
		if _, is := DeniedAction(e); is {
			denials = append(denials, e)
			continue
		}
		reasons = append(reasons, explainError(e))
	}
	if len(denials) > 0 {
		reasons = append(reasons, rankedReason{rankDenied, explainDenials(denials)})
	}

	slices.SortFunc(reasons, func(a, b rankedReason) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.String(), b.String()))
	})
	reasons = slices.CompactFunc(reasons, rankedReason.hasSameCause)

	if more := len(reasons) - 1; more > 0 {
		return reasons[0].Suffix(" (" + printable.AndMore(more) + ")")
	}
	return reasons[0].Condition
}

// rank orders causes of failure. Those that an operator must fix come before those that may resolve themselves.
type rank int

const (
	rankDenied rank = iota
	rankCredentials
	rankUnknown
	rankUnreachable
	rankThrottled
)

// A rankedReason is the explanation of one error, with its priority.
type rankedReason struct {
	rank rank
	condition.Condition
}

// hasSameCause reports whether one fix resolves both errors. Services word the same cause differently, so only unrecognized
// errors are compared by their text.
func (r rankedReason) hasSameCause(other rankedReason) bool {
	return r.rank == other.rank && (r.rank != rankUnknown || r.String() == other.String())
}

// explainError returns the ranked explanation of a single call's error.
func explainError(err error) rankedReason {
	lost, isLost := errors.AsType[*LostResponseError](err)
	sendErr, isSendErr := errors.AsType[*smithyhttp.RequestSendError](err)
	expired, isExpired := errors.AsType[*ExpiredPermitError](err)
	missing, isMissing := errors.AsType[*NoPermitError](err)
	wait, isWait := errors.AsType[*condition.WaitError](err)
	_, inCall := errors.AsType[*smithy.OperationError](err)

	switch {
	case isWait && inCall: // Quorate itself deferred the call
		return rankedReason{rankThrottled, wait.Reason}
	case isMissing:
		return rankedReason{rankUnknown, missing.reason()}
	case isExpired:
		return rankedReason{rankThrottled, expired.reason()}
	case isLost:
		why := explainError(lost.Err)
		return rankedReason{why.rank, lost.reason(why.String())}
	case IsCredentialsError(err) && Code(err) == "":
		return rankedReason{rankCredentials, explainMissingCredentials(err)}
	case IsCredentialsError(err):
		return rankedReason{rankCredentials, condition.Of(condition.CredentialsRefused, "why", errorMessage(err))}
	case IsThrottled(err):
		return rankedReason{rankThrottled, condition.Of(condition.Throttled, "why", errorMessage(err))}
	case isSendErr:
		return rankedReason{rankUnreachable, condition.Of(condition.AWSUnreachable, "why", sendErr.Err)}
	}
	return rankedReason{rankUnknown, condition.Of(condition.RequestFailed, "why", describeRejection(err))}
}

// describeRejection returns the text of an error without the SDK's request details. It keeps the context that Quorate wrapped
// around the SDK's error.
func describeRejection(err error) string {
	op, isOperationErr := errors.AsType[*smithy.OperationError](err)
	if !isOperationErr || Code(err) == "" {
		return errorMessage(err)
	}
	return strings.Replace(err.Error(), op.Error(), "AWS refused "+op.Operation()+": "+errorMessage(err), 1)
}

// explainMissingCredentials explains why the SDK has no credentials to sign a call with. The SDK tries the instance metadata
// service last, so "no EC2 IMDS role found" means that no other provider had credentials either.
func explainMissingCredentials(err error) condition.Condition {
	if strings.Contains(err.Error(), "no EC2 IMDS role found") {
		return condition.Of(condition.CredentialsMissing)
	}
	_, why, _ := strings.Cut(err.Error(), "failed to refresh cached credentials, ")
	return condition.Of(condition.CredentialsFailed, "why", cmp.Or(why, err.Error()))
}

// errorMessage returns "CODE: MESSAGE" for an AWS API error, without the SDK's wrapping. For any other error it returns the
// full text.
func errorMessage(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return api.ErrorCode() + ": " + api.ErrorMessage()
	}
	return err.Error()
}

// splitJoinedErrors flattens errors combined by [errors.Join], at any depth. An error that was not joined is returned as the
// only element, with its wrapping intact.
func splitJoinedErrors(err error) []error {
	for e := err; e != nil; e = errors.Unwrap(e) {
		list, ok := e.(interface{ Unwrap() []error })
		if !ok {
			continue
		}

		var parts []error
		for _, part := range list.Unwrap() {
			parts = append(parts, splitJoinedErrors(part)...)
		}
		if strings.Contains(e.Error(), "\n") && len(parts) > 1 { // errors.Join adds newlines; fmt.Errorf with several %w does not
			return parts
		}
	}
	return []error{err}
}

var (
	// deniedResource matches IAM's own wording, or the URL that the caller has added, because S3 tells other accounts nothing.
	deniedResource = regexp.MustCompile(`on resource: "?(arn:[^\s"]+)|(s3://\S*[^\s:])`)
	// secretObject matches what only the policy for applying may read.
	secretObject = regexp.MustCompile(`/private/|/secrets/|/etcd\.backup\.gz$|/_etcd_backup\.meta$`)
)

// explainDenials names each denied action once, with the first resource that it was denied on.
func explainDenials(denials []error) condition.Condition {
	resources := map[string]string{}
	for _, err := range denials {
		action, _ := DeniedAction(err)
		if resources[action] != "" {
			continue
		}

		resources[action] = ""
		if match := deniedResource.FindStringSubmatch(err.Error()); match != nil {
			resources[action] = " on " + match[1] + match[2]
		}
	}

	actions := slices.Sorted(maps.Keys(resources))
	remedy := AccessDeniedRemedy(actions...)
	if secretObject.MatchString(resources["s3:GetObject"]) {
		remedy = "grant what quorate iam-policy --apply prints"
	}

	var described []string
	for _, action := range actions {
		described = append(described, action+resources[action])
	}
	text := condition.Long{Whole: strings.Join(described, ", "), Short: strings.Join(actions, ", ")}
	return condition.Of(condition.AccessDenied, "actions", text, "how", remedy)
}
