// Package permissions generates the IAM policies that Quorate's roles need.
//
// grants.go has the table of policy statements with their conditions, and arns.go builds their resources. [Plan] and
// [Apply] render the table for specific clusters. A test in internal/archtest compares it with the AWS calls in the code, and the
// AWS simulator denies calls that it does not allow. The package itself does not call AWS.
package permissions
