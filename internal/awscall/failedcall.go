package awscall

import (
	"errors"
	"slices"
	"strings"

	"github.com/aws/smithy-go"

	"github.com/quorate/quorate/internal/printable"
)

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
