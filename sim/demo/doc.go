// Package demo answers: does Quorate work from end to end on this computer?
//
// It plays the main story on a simulated AWS region with real etcd members: a manifest is committed and its cluster
// built; the control plane is rolled while a client writes; AWS is changed by hand, and the drift is corrected. Start
// with story.go, which reads like the story. world.go sets up the region, and writer.go and watcher.go are the
// witnesses.
package demo
