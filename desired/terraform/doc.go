// Package terraform converts the output of `kops update cluster --target=terraform` to a topology.
//
// Terraform itself is never run. [Convert] reads every resource and attribute, with one file for each AWS service. It fails on any
// that it does not know, so that the output of a newer kops is never applied in part. Some things that kops does when it changes AWS
// itself are missing from this output, such as the tags of shared subnets. They are derived from the manifests, and listed in
// docs/adr/unmodified-kops.md.
package terraform
