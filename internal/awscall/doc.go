// Package awscall has what a caller needs before and after a call to AWS: the [Permit] that allows it, and the meaning of its error.
//
// errors.go classifies common errors, such as [IsNotFound] and [IsThrottled]. For errors specific to one operation, callers use
// [Code]. The error of a call names its operation and the resources in its request, so callers wrap it only to say what the call was
// for. [Reason] and [Explain] turn it into a message for the user.
//
// The clients are in internal/awsapi. Packages that only decide import this one instead.
package awscall
