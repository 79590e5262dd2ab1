// Package permissions generates the IAM policies that Quorate's roles need.
//
// grants.go has the table of policy statements. [Plan] and [Apply] render it for specific clusters. A test in internal/archtest
// compares the table with the AWS calls in the code, and the AWS simulator denies calls that the table does not allow. The
// package itself does not call AWS.
package permissions
