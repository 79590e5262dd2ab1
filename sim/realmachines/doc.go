// Package realmachines answers one question: does Quorate work on instances that boot by kops's own software?
//
// Everywhere else instances are simulated. Here each instance of the simulated region is a container with a systemd of
// its own. It runs the user data as kops wrote it: that downloads kops's nodeup, which installs a real kubelet, which
// starts real API servers. Two things are not real. etcd-manager cannot be had as a module, so its stand-in of the
// simulated region runs etcd, unless the test is given a build of the real one. And a few lines in cloud_test.go do for
// nodes what the cloud controller does.
//
// The instances look for AWS and for the programs of kops and Kubernetes under their real names. A hosts file and a
// certificate authority of their own lead them to this process (front_test.go). So user data, manifests and the state
// store are those of any cluster. Only the checksums of programs that were built here are changed on the way.
//
// kops-controller does not run here, so no workers join. Of the addons there is only what kops applies to the API.
//
// The tests need root, cgroups of version 1, and a folder with Debian in it, which `make real-machines` makes. Start
// with TestQuorateRollsRealInstances.
package realmachines
