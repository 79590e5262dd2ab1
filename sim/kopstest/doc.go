// Package kopstest runs the real kops against a simulated region.
//
// [Start] serves a region with a bucket for the state store. [World.Run] runs a kops command there, and [World.CreateCluster] creates
// a whole cluster.
//
// kops is built from the module in hack/tools/kops. The tests of this package have the build tag integration.
package kopstest
