// Package etcdmanager answers one question: who is a member of an etcd cluster of kops, and does it run?
//
// On a control-plane node of kops, a program called etcd-manager decides that, one for each etcd cluster. It cannot be
// had as a library. This package stands in for it in the simulated region, with the same names, ports, certificates,
// files and order of decisions, and with real etcd below. Its managers call each other's methods, where the real ones
// use gRPC, and see each other at once.
//
// It was compared with the real one, version 3.0.20260707, on instances that boot by kops's own software
// (sim/realmachines can run either). The names, ports, certificates and files were the same, and so was what
// happened when a cluster was founded, when its instances were replaced one by one, and when a backup was restored. What differs:
//
//   - A real manager looks for others once a minute. Until it has found them it takes itself for the leader, and fails;
//     its member starts at once, but learns where the others are only from the leader, half a minute later.
//   - A real leader that has done something checks again at once. This one lets an interval pass.
//   - Of several new members the real leader adds any, and this one the first by name.
//   - A real leader replaces a member with an empty volume only from version 3.0.20260531 on, and only while all members run the
//     wanted version of etcd.
//   - To restore, the real leader creates the new cluster twice, and reads the backup with a temporary etcd.
//   - If some members are quarantined, some are not, and no majority is healthy, the real leader quarantines all.
//
// Start with [Manager.Run], then read the list of steps in leader.go. A member runs in a process of its own, this
// program once more (see [Main]), so that it can stop dead.
package etcdmanager
