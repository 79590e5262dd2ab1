package resource

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/topology"
)

// BusyWith returns the condition "AWS is still busy with <what>", which tells the user why a change waits for a later reconcile.
func BusyWith(what string) condition.Condition {
	return condition.Of(condition.StillBusy, "what", what)
}

// NotVisibleYet returns the reason to wait until a new resource is visible in AWS's reads, and to other AWS services.
func NotVisibleYet(what string) condition.Condition {
	return condition.Of(condition.NotShownYet, "what", what)
}

// usedBy returns the reason to wait with a deletion while something else still uses the resource.
func usedBy(user string) condition.Condition { return condition.Of(condition.StillInUse, "user", user) }

// RequireID returns the AWS ID for a reference, or a [condition.WaitError] if it is unknown, so that a later reconcile tries
// again. Quorate creates a resource before those that need it, so the ID appears once AWS lists the resource.
func RequireID(ids topology.Bindings, ref topology.Ref) (string, error) {
	if id, ok := ids.ID(ref); ok {
		return id, nil
	}
	return "", condition.Wait(NotVisibleYet(ref.String()))
}

// requireIDs returns the AWS IDs of refs, or a wait error if one is unknown.
func requireIDs(known topology.Bindings, refs []topology.Ref) ([]string, error) {
	var ids []string
	for _, ref := range refs {
		id, err := RequireID(known, ref)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// RequeueIfBusy turns a "busy" or "not found" error from AWS into a [condition.WaitError] with the given reason. Such an error
// means that another operation must finish first, or that a new resource is not visible yet. Other errors are returned
// unchanged.
func RequeueIfBusy(err error, reason condition.Condition) error {
	if awscall.IsResourceBusy(err) || awscall.IsNotFound(err) {
		return &condition.WaitError{Reason: reason.Suffix(" (AWS says " + awscall.Code(err) + ")"), Refused: true}
	}
	return err
}

// IgnoreNotFound interprets the error of a delete call. It returns nil if the resource is already gone, and a wait error with
// the given reason if the resource is busy or in use.
func IgnoreNotFound(err error, reason condition.Condition) error {
	if awscall.IsNotFound(err) {
		return nil
	}
	return RequeueIfBusy(err, reason)
}

// foreignNameError returns the error for a name that is taken by a resource without the cluster's ownership tag. Quorate never
// changes such a resource.
func foreignNameError(ref topology.Ref, err error) error {
	return fmt.Errorf("a resource named %s already exists without the cluster's ownership tag; remove it or tag it: %w", ref.Name, err)
}

// IsPropagating reports whether Auto Scaling rejected a launch template because a new IAM or EC2 resource has not propagated
// yet. There is no specific error code for this, so the message is checked.
func IsPropagating(err error) bool {
	if awscall.Code(err) != "ValidationError" {
		return false
	}
	if isImageMissing(err) {
		return false // Quorate does not create AMIs, so waiting would not help
	}

	text := strings.ToLower(awscall.Message(err))
	return awscall.IsIAMPropagating(err) || strings.Contains(text, "does not exist")
}

// isImageMissing reports whether Auto Scaling rejected a launch template version because of its AMI.
func isImageMissing(err error) bool {
	text := strings.ToLower(awscall.Message(err))
	return awscall.Code(err) == "ValidationError" && (strings.Contains(text, "image id") || strings.Contains(text, "ami id"))
}

// invalidRequestCode matches the error codes with which AWS rejects the content of a request.
var invalidRequestCode = regexp.MustCompile(`^(Validation|Invalid|Unsupported|MissingParameter)`)

// otherCause matches the messages that have such a code, but are about the state of the group or about the caller. Auto Scaling
// also quotes the errors of its own call to EC2.
var otherCause = regexp.MustCompile(`(?i)scaling ?group name not found|^group \S+ not found|pending delete|instance refresh|` +
	`request limit exceeded|rate exceeded|not authorized to (perform|use launch template)`)

// IsTemplateRefused reports whether Auto Scaling has found that a group cannot launch. err must come from a request that sets only
// what the group launches, so that nothing else in it can be invalid. AWS has many sentences for that, so the code decides.
//
// Throttling, a server's error and a denial are no refusal. They concern Quorate's call, and a group launches with a role of its own.
func IsTemplateRefused(err error) bool {
	if !invalidRequestCode.MatchString(awscall.Code(err)) {
		return false
	}
	return !awscall.IsCredentialsError(err) && !awscall.IsResourceBusy(err) && !otherCause.MatchString(awscall.Message(err))
}

// ExplainRefusal returns the cause of an error for which [IsTemplateRefused] is true. It leaves out the sentence that many of them
// begin with, which would fill a commit status.
func ExplainRefusal(err error) string {
	message := awscall.Message(err)
	if _, cause, found := strings.Cut(message, "valid fully-formed launch template. "); found {
		return cause
	}
	return message
}
