// Package kopstest answers: what does the real kops make of a manifest?
//
// [Start] serves a simulated region in which the kops command works, with a bucket as its state store. [World.Run] runs
// kops there, and [World.Make] makes a whole cluster.
//
// The program comes from the module in hack/tools/kops. Its tests have the build tag integration.
package kopstest
