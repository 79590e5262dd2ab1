// Package terraform converts the output of `kops update cluster --target=terraform` to a topology.
//
// Terraform itself is never run. [Convert] reads every resource and attribute, with one file for each AWS service. It fails on any
// that it does not know, so that the output of a newer kops is never applied in part. Some things that kops does when it changes AWS
// itself are missing from this output, such as the tags of shared subnets. They are derived from the manifests:
//
//   - Security group rules have no tags. The rule's name is built again, and checked against the resource's label.
//   - Shared subnets, NAT gateways and Elastic IPs have no tags. They are derived.
//   - The image is an AMI ID. spec.image is used.
//   - mixedInstancesPolicy.instanceRequirements is dropped, and read from the manifest.
//   - volumes[].deleteOnTermination: false is ignored, and read from the manifest.
//   - A subnet with publicIP gets a new Elastic IP. The given address is used.
//   - The SSH key is imported although sshKeyName names an existing one. That one is used.
//   - A route to a NAT instance fails with "missing target for route". kops is shown a transit gateway, whose ID is replaced
//     afterwards.
//   - The load balancer's addresses are asked for without a VPC ID. The filter is ignored.
//   - Quotation marks outside of tags are not escaped. A value that would inject HCL is refused.
//
// docs/development/design.md#kops has the design.
package terraform
