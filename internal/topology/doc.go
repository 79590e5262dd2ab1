// Package topology defines the model of a cluster's AWS resources that all stages share.
//
// Package desired builds a [Topology] from manifests, actual builds one from AWS, diff compares the two, and apply turns the
// differences into API calls. Start with [Resource] and [Topology], then read the kinds of one AWS service, such as vpc.go.
//
// Values are plain and canonical, so they can be compared for equality: slices are sorted, prefixes are masked and defaults are
// filled in. There are no pointers or SDK types, and the AWS IDs of the cluster's own resources are kept in a separate map,
// [Bindings]. The package imports only the standard library.
package topology
