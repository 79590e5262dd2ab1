// Package awsapi creates Quorate's AWS SDK clients.
//
// Start with [Load], which creates the clients of one region and account from the SDK's default credential chain and an optional
// assumed role. The clients count calls, check that this process holds the cluster's lock before every mutating call ([Guard]),
// retry where that is safe, and reject incomplete responses. Package awscall explains their errors.
package awsapi
