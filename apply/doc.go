// Package apply answers: how are the steps of a plan carried out on AWS?
//
// Start with [Applier.Run] in run.go. It takes the steps of a plan (apply/order), runs those in parallel that need not
// wait for each other (steps.go), and returns an [Outcome] for each: done, waiting or failed. It remembers nothing: the
// next reconcile observes and plans again. Each kind of resource has a file with the calls that create, change and
// delete it; [handler] is the contract of these files.
//
// Whether a control-plane instance may go is decided in apply/controlplane, which can be read alone. This package makes
// the AWS calls for it: observe.go reads, and the parts of [writer] change. Worker groups roll in workers.go, at the
// pace that apply/pace allows, and are repaired in workerrepair.go.
//
// A call that can remove capacity needs a permit (apply/disruption); permit.go says who issues it for each step. What
// adds capacity does not wait for its step's turn (early.go).
package apply
