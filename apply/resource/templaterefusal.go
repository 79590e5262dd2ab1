package resource

import (
	"regexp"
	"strings"

	"github.com/quorate/quorate/internal/awscall"
)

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
