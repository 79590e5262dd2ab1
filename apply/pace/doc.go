// Package pace decides which of the workers that the plan replaces or removes go next, and how many more the group launches.
//
// Start with [Next], a pure function of the group's current instances. It keeps no state, so a rollout resumes after a restart. The
// limits come from [topology.RollingUpdate], which has the settings of kops. The pace only proposes: no worker leaves unless
// apply/availability allows it.
//
// Control-plane nodes are not handled here. apply/node replaces them one at a time.
package pace
