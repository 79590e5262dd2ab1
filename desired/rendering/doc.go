// Package rendering answers one question: what would kops make of these manifests, byte for byte?
//
// A [Request] holds all that the answer depends on. The answer is a [Result]: the resources on AWS, what the instances
// of each group boot from, and every file of the state store. [Renderer.Render] runs the unmodified kops binary twice, in
// a sandbox: `kops create -f` to validate and normalize the manifests (manifests.go), and `kops update cluster
// --target=terraform` (update.go). kops sees no real AWS and no credentials: a proxy answers from the request (proxy.go).
// What kops wrote is cached, so an unchanged cluster starts no process (cache.go).
package rendering
