// Package awsapi creates Quorate's AWS SDK clients and classifies AWS errors.
//
// Start with [Load], which creates the clients of one region and account from the SDK's default credential chain and an optional
// assumed role. The clients count calls, check that this process holds the cluster's lock before every mutating call ([Guard]),
// retry where that is safe, and reject incomplete responses. errors.go classifies common errors, such as [IsNotFound] and
// [IsThrottled]. For errors specific to one operation, callers use [Code].
//
// The error of a call names its operation and the resources in its request, so callers wrap it only to say what the call was for.
// [Reason] and [Explain] turn it into a message for the user.
package awsapi
