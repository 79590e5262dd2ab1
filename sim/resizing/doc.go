// Package resizing answers: does a control plane grow, and is a member replaced whose
// volume or zone was lost, while a client goes on writing and loses nothing?
//
// It holds tests only, on the stage of sim/chaos, where nothing else goes wrong. The instances are those of kops,
// and its etcd-manager decides who is a member.
package resizing
