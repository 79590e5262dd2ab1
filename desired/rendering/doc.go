// Package rendering runs kops to compute the AWS resources and state store files for a cluster's manifests.
//
// A [Request] holds every input. A [Result] has the AWS resources, the boot configuration of each instance group, and every file
// of the state store, byte for byte as kops would write them. [Renderer.Render] runs the unmodified kops binary twice in a
// sandbox: `kops create -f` validates and normalizes the manifests (create.go), and `kops update cluster --target=terraform`
// produces the output (update.go). kops sees neither AWS nor credentials: a proxy answers its calls from the request (proxy.go).
// The output is cached, so an unchanged cluster starts no process (cache.go).
//
// Keysets have their real certificates and a placeholder key. The secret encryptionconfig and the S3_* credentials are
// placeholders too, and are replaced afterwards with the checksums of the files that contain them. With compressUserData and
// encryptionConfig together, the user data is compressed again. The bytes equal kops's only if both programs were built with the
// same gzip encoder; otherwise the first plan replaces the control plane, after a confirmation.
//
// The output is cached by the binary's digest and by what kops was shown, without generations, creation times and AMI IDs, which
// change while a commit is applied. kops reports only its first error, so the groups are validated one by one after a failure.
package rendering
