// Package pace decides which instances of a worker group to replace next.
//
// Start with [Next], a pure function of the group's current instances. It can detach an instance so that the group launches a
// surge replacement, drain and replace an instance, postpone a blocked instance until the others are done, or wait and give the
// reason. It keeps no state, so a rollout resumes after a restart. The limits come from [topology.RollingUpdate], which has the
// settings of kops.
//
// Control-plane nodes are not handled here. apply/node replaces them one at a time.
package pace
