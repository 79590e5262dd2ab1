// Package awsapi answers: how does Quorate call AWS, and what does an AWS error mean?
//
// Start with [Load], which makes the clients of one region and account from the SDK's default credential chain and an
// optional assumed role. They count calls, ask a [Guard] before every mutating call, retry where that is safe, and reject
// incomplete responses. errors.go classifies common errors, such as [NotFound] and [Throttled]; callers use [Code] for
// those specific to one operation.
package awsapi
