package resource

import (
	"strings"

	"github.com/quorate/quorate/internal/awsapi"
)

// IsPropagating reports whether Auto Scaling rejected a launch template because a new IAM or EC2 resource has not propagated
// yet. There is no specific error code for this, so the message is checked.
func IsPropagating(err error) bool {
	if awsapi.Code(err) != "ValidationError" {
		return false
	}
	if isImageMissing(err) {
		return false // Quorate does not create AMIs, so waiting would not help
	}

	text := strings.ToLower(awsapi.Message(err))
	return awsapi.IsIAMPropagating(err) || strings.Contains(text, "does not exist")
}

// isImageMissing reports whether Auto Scaling rejected a launch template version because of its AMI.
func isImageMissing(err error) bool {
	text := strings.ToLower(awsapi.Message(err))
	return awsapi.Code(err) == "ValidationError" && (strings.Contains(text, "image id") || strings.Contains(text, "ami id"))
}

// IsTemplateRefused reports whether Auto Scaling has tried a launch template version, and found that it cannot launch. Its image or
// key pair may be gone, the zone may not offer its instance type, or a policy may forbid it.
func IsTemplateRefused(err error) bool {
	switch awsapi.Code(err) {
	case "ValidationError":
		return isImageMissing(err) || strings.Contains(awsapi.Message(err), "valid fully-formed launch template")
	case "AccessDenied":
		return strings.Contains(awsapi.Message(err), "not authorized to use launch template")
	}
	return false
}

// ExplainRefusal returns the cause of an error for which [IsTemplateRefused] is true. It leaves out the sentence that all of them
// begin with, which would fill a commit status.
func ExplainRefusal(err error) string {
	if awsapi.Code(err) != "ValidationError" {
		return awsapi.Explain(err) // it has the remedy for a denial
	}

	message := awsapi.Message(err)
	if _, cause, found := strings.Cut(message, "valid fully-formed launch template. "); found {
		return cause
	}
	return message
}
