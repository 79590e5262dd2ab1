package awscall

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/printable"
)

// Explain summarizes the errors of one or more AWS calls in one message for the user. err must not be nil.
func Explain(err error) string { return Reason(err).String() }

// Reason summarizes the error of one AWS call, or the joined errors of many, as one condition: a code with a message for the
// user. err must not be nil.
//
// Errors with the same cause count once, and all actions that IAM denied are listed together. The condition describes the most
// serious cause and says how many others there are. Unrecognized errors are quoted.
func Reason(err error) condition.Condition { return ReasonAbout("", err) }

// ReasonAbout is [Reason] for a message that is shown after the name of a resource, which it then does not repeat.
func ReasonAbout(subject string, err error) condition.Condition {
	var reasons []rankedReason
	var denials []error
	for _, part := range splitJoinedErrors(err) {
		if _, isDenied := DeniedAction(part); isDenied {
			denials = append(denials, part)
			continue
		}
		reasons = append(reasons, explainError(subject, part))
	}
	if len(denials) > 0 {
		reasons = append(reasons, rankDenied.with(explainDenials(subject, denials)))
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

// with returns the reason with this rank.
func (r rank) with(reason condition.Condition) rankedReason {
	return rankedReason{rank: r, Condition: reason}
}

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
func explainError(subject string, err error) rankedReason {
	call := findFailedCall(err)

	if wait, isWait := errors.AsType[*condition.WaitError](err); isWait && call.operation != "" {
		return rankThrottled.with(wait.Reason) // Quorate itself deferred the call
	}
	if missing, ok := errors.AsType[*NoPermitError](err); ok {
		return rankUnknown.with(missing.reason())
	}
	if expired, ok := errors.AsType[*ExpiredPermitError](err); ok {
		return rankThrottled.with(expired.reason())
	}
	if lost, ok := errors.AsType[*LostResponseError](err); ok {
		why := explainError(subject, lost.Err)
		operation := cmp.Or(call.describe(subject), lost.Operation)
		return why.rank.with(lostResponseReason(operation, why.String()).Prefix(call.before))
	}

	during := call.inParentheses(subject)
	sendErr, isUnreachable := errors.AsType[*smithyhttp.RequestSendError](err)
	switch {
	case IsCredentialsError(err) && Code(err) == "":
		return rankCredentials.with(explainMissingCredentials(err))
	case IsCredentialsError(err):
		return rankCredentials.with(condition.Of(condition.CredentialsRefused, "why", errorMessage(err)+during))
	case IsThrottled(err):
		return rankThrottled.with(condition.Of(condition.Throttled, "why", errorMessage(err)+during))
	case isUnreachable:
		return rankUnreachable.with(condition.Of(condition.AWSUnreachable, "why", fmt.Sprint(sendErr.Err)+during))
	}

	// The SDK's own text has the request ID, which would make every repetition of a failure a new message.
	why := errorMessage(err)
	if call.operation != "" && Code(err) != "" {
		why = call.before + "AWS refused " + call.describe(subject) + ": " + why + call.after
	}
	return rankUnknown.with(condition.Of(condition.RequestFailed, "why", why))
}

// explainMissingCredentials explains why the SDK has no credentials to sign a call with.
func explainMissingCredentials(err error) condition.Condition {
	if LacksCredentials(err) {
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
// only element. Each part keeps the text that was wrapped around the joined error.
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
		isJoined := len(parts) > 1 && strings.Contains(e.Error(), "\n") // fmt.Errorf with several %w adds no newline
		if !isJoined {
			continue
		}

		if wrapping, _, found := strings.Cut(err.Error(), e.Error()); found {
			for i, part := range parts {
				parts[i] = fmt.Errorf("%s%w", wrapping, part)
			}
		}
		return parts
	}
	return []error{err}
}

var (
	// deniedARN matches the resource in IAM's own wording.
	deniedARN = regexp.MustCompile(`on resource: "?(arn:[^\s"]+)`)
	// s3URL matches the URL that Quorate has added to an error. S3 does not tell other accounts what it has denied them.
	s3URL = regexp.MustCompile(`s3://\S*[^\s:]`)
	// secretObject matches what only the policy for applying may read.
	secretObject = regexp.MustCompile(`/private/|/secrets/|/etcd\.backup\.gz$|/_etcd_backup\.meta$`)
)

// explainDenials names each denied action once, with the first resource that it was denied on.
func explainDenials(subject string, denials []error) condition.Condition {
	resources := map[string]string{}
	for _, err := range denials {
		action, _ := DeniedAction(err)
		if resources[action] == "" {
			resources[action] = formatDeniedResource(subject, action, err)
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

// formatDeniedResource returns " on " and the resource that an action was denied on, or "" if that is unknown.
func formatDeniedResource(subject, action string, err error) string {
	if url := s3URL.FindString(err.Error()); url != "" && strings.HasPrefix(action, "s3:") {
		return " on " + url
	}
	if match := deniedARN.FindStringSubmatch(Message(err)); match != nil {
		return " on " + match[1]
	}

	// An action of another service, such as iam:PassRole, is not about the resources in the request.
	call := findFailedCall(err)
	calledService, _, _ := strings.Cut(iamAction(call.service, call.operation), ":")
	if !strings.HasPrefix(action, calledService+":") {
		return ""
	}
	return call.formatResources(subject)
}

// maxNamedResources is how many resources of one request a message names. A read can have hundreds.
const maxNamedResources = 3

// A resourceError adds the resources of a request to its error. The SDK adds the operation around it.
type resourceError struct {
	resources []string
	err       error
}

// NameResources wraps the error of a call, so that its text and [Reason] name the resources of the request.
func NameResources(err error, resources []string) error {
	return &resourceError{resources: resources, err: err}
}

func (e *resourceError) Error() string {
	return "on " + printable.JoinFirst(e.resources, maxNamedResources, ", ") + ": " + e.err.Error()
}

func (e *resourceError) Unwrap() error { return e.err }

// A failedCall is what an error says about the AWS call behind it. It is zero for any other error.
type failedCall struct {
	service, operation string
	// resources are those in the request.
	resources []string
	// before and after are the text that Quorate has wrapped around the SDK's error, as in "start nodes: ".
	before, after string
}

// findFailedCall returns the call that has caused err. If one call was made on behalf of another, as when the SDK assumes a role,
// that is the inner one.
func findFailedCall(err error) failedCall {
	op, ok := errors.AsType[*smithy.OperationError](err)
	if !ok {
		return failedCall{}
	}

	var call failedCall
	call.before, call.after, _ = strings.Cut(err.Error(), op.Error())

	for ok {
		call.service = op.Service()
		call.operation = op.Operation()
		call.resources = nil
		if named, hasResources := errors.AsType[*resourceError](op.Err); hasResources {
			call.resources = named.resources
		}
		op, ok = errors.AsType[*smithy.OperationError](op.Err)
	}
	return call
}

// describe returns the operation and its resources, as in "DetachVolume on vol-1, i-2". It leaves out the resources that the wrapping
// text names, or the subject.
func (c failedCall) describe(subject string) string {
	return c.operation + c.formatResources(subject+" "+c.before)
}

// formatResources returns " on " and the resources that do not occur in alreadySaid, or "" if there are none.
func (c failedCall) formatResources(alreadySaid string) string {
	isNamed := func(resource string) bool { return strings.Contains(alreadySaid, resource) }
	unnamed := slices.DeleteFunc(slices.Clone(c.resources), isNamed)
	if len(unnamed) == 0 {
		return ""
	}
	return " on " + printable.JoinFirst(unnamed, maxNamedResources, ", ")
}

// inParentheses returns the call as an addition to a message whose cause would affect any call, such as throttling.
func (c failedCall) inParentheses(subject string) string {
	if c.operation == "" {
		return ""
	}
	return " (" + c.before + c.describe(subject) + ")"
}
