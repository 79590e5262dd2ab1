// Package rendering runs kops to compute the AWS resources and state store files for a cluster's manifests.
//
// A [Request] holds every input. A [Result] has the AWS resources, the boot configuration of each instance group, and every file
// of the state store, byte for byte as kops would write them. [Renderer.Render] runs the unmodified kops binary twice in a
// sandbox: `kops create -f` validates and normalizes the manifests (create.go), and `kops update cluster --target=terraform`
// produces the output (update.go). kops sees neither AWS nor credentials: a proxy answers its calls from the request (proxy.go).
// The output is cached, so an unchanged cluster starts no process, and can be handed to other replicas (cache.go).
package rendering
