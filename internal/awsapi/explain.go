package awsapi

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/internal/printable"
)

// Explain is the sentence of [Reason].
func Explain(err error) string { return Reason(err).String() }

// Reason turns the error of one or of many AWS calls into one condition. What
// many calls met alike is said once, the gravest first, since it is the one to repair; all
// actions that IAM denied are named together. Errors it knows nothing better about are quoted.
func Reason(err error) condition.Condition {
	var told []reason
	var actions []string
	for _, e := range joined(err) {
		if action, is := Denied(e); is {
			actions = append(actions, action)
			continue
		}
		told = append(told, tell(e))
	}
	slices.Sort(actions)
	if actions = slices.Compact(actions); len(actions) > 0 {
		told = append(told, reason{denied, condition.Of(condition.AccessDenied, "actions", strings.Join(actions, ", "), "how", Remedy(actions...))})
	}
	slices.SortFunc(told, func(a, b reason) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.String(), b.String())) })
	told = slices.CompactFunc(told, reason.alike)
	if more := len(told) - 1; more > 0 {
		return told[0].Suffix(" (" + printable.More(more) + ")")
	}
	return told[0].Condition
}

// rank orders what went wrong: what an operator must repair, before what may repair itself.
type rank int

const (
	denied rank = iota
	credentials
	unknown
	unreached
	throttled
)

type reason struct {
	rank rank
	condition.Condition
}

// alike is true of what is repaired in one go: services have words of their own for it.
func (r reason) alike(other reason) bool {
	return r.rank == other.rank && (r.rank != unknown || r.String() == other.String())
}

// tell is the reason of one call's error.
func tell(err error) reason {
	lost, isLost := errors.AsType[*LostAnswerError](err)
	send, unsent := errors.AsType[*smithyhttp.RequestSendError](err)
	expired, isExpired := errors.AsType[*ExpiredPermitError](err)
	missing, isMissing := errors.AsType[*NoPermitError](err)
	wait, isWait := errors.AsType[*condition.WaitError](err)
	_, inCall := errors.AsType[*smithy.OperationError](err)
	switch {
	case isWait && inCall: // no permit was issued
		return reason{throttled, wait.Reason}
	case isMissing:
		return reason{unknown, missing.reason()}
	case isExpired:
		return reason{throttled, expired.reason()}
	case isLost:
		why := tell(lost.Err)
		return reason{why.rank, lost.reason(why.String())}
	case BadCredentials(err) && Code(err) == "":
		return reason{credentials, withoutCredentials(err)}
	case BadCredentials(err):
		return reason{credentials, condition.Of(condition.CredentialsRefused, "why", last(err))}
	case Throttled(err):
		return reason{throttled, condition.Of(condition.Throttled, "why", last(err))}
	case unsent:
		return reason{unreached, condition.Of(condition.AWSUnreachable, "why", send.Err)}
	}
	return reason{unknown, condition.Of(condition.RequestFailed, "why", refusal(err))}
}

// refusal leaves out what the SDK tells about its request, and keeps what we wrapped around it.
func refusal(err error) string {
	op, called := errors.AsType[*smithy.OperationError](err)
	if !called || Code(err) == "" {
		return last(err)
	}
	return strings.Replace(err.Error(), op.Error(), "AWS refused "+op.Operation()+": "+last(err), 1)
}

// withoutCredentials says why there are none to sign a call with. The SDK asks the
// instance's metadata service last, so that one's "no" means that nothing else had any.
func withoutCredentials(err error) condition.Condition {
	if strings.Contains(err.Error(), "no EC2 IMDS role found") {
		return condition.Of(condition.CredentialsMissing)
	}
	_, why, _ := strings.Cut(err.Error(), "failed to refresh cached credentials, ")
	return condition.Of(condition.CredentialsFailed, "why", cmp.Or(why, err.Error()))
}

// last is the innermost sentence; the SDK wraps it into the story of the call.
func last(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return api.ErrorCode() + ": " + api.ErrorMessage()
	}
	return err.Error()
}

// joined takes apart what [errors.Join] put together, however deep; an error that was not
// joined is its only part, with all that was wrapped around it.
func joined(err error) []error {
	for e := err; e != nil; e = errors.Unwrap(e) {
		list, ok := e.(interface{ Unwrap() []error })
		if !ok {
			continue
		}
		var parts []error
		for _, part := range list.Unwrap() {
			parts = append(parts, joined(part)...)
		}
		if strings.Contains(e.Error(), "\n") && len(parts) > 1 {
			return parts
		}
	}
	return []error{err}
}
