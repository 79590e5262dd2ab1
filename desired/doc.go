// Package desired validates kops manifests and computes the desired state of each cluster on AWS.
//
// Start with [Build]. It decodes the files (package kopsspec) and checks the rules that kops lacks (rules.go lists them).
// kops then validates the rest and generates (renders) the AWS resources. [Cluster.SketchRequest] builds the request to kops,
// [Cluster.Problem] maps an error of kops to a line of the manifests, and [Cluster.WithTopology] adds the resources that only
// Quorate has, such as alarms.
//
// Everything here is a pure function: no context, no clock, no client.
package desired
