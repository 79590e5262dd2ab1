// Package terraform answers one question: which topology is in the output of `kops update cluster --target=terraform`?
//
// Terraform itself is never run. [Convert] reads every resource and attribute, with one file for each kind, and fails on
// any that it does not know: a newer kops must not be applied in part. What kops applies directly but leaves out of this
// output, such as the tags of shared subnets, is derived from the manifests; docs/adr/0035-kops-runs-unmodified.md lists it.
package terraform
