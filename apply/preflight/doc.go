// Package preflight checks whether AWS would accept a plan, before any of it is applied.
//
// Start with [Check]. It asks AWS whether zones, instance types, images, keys, certificates and log buckets are usable, whether
// subnets and quotas have room, whether EC2 would launch each template, and whether IAM allows the calls. Each check covers
// only what the plan creates or changes, so an empty plan makes no API call.
//
// The package changes nothing. Every mutating call that it makes sets DryRun, and a test enforces that.
package preflight
