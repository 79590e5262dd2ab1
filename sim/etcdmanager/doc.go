// Package etcdmanager simulates etcd-manager, which manages the members of each etcd cluster on a kops control-plane node.
//
// etcd-manager is not available as a library. This package replaces it in the simulated region, with the same names, ports,
// certificates, files and order of decisions, and runs real etcd. Its managers call each other's methods instead of using
// gRPC, and discover each other immediately.
//
// It was compared with etcd-manager 3.0.20260707, on instances that boot with kops's own software (test/wholecluster can run
// either). The names, ports, certificates and files were the same. So was the behavior when a cluster was created, when its
// instances were replaced one by one, and when a backup was restored. These are the differences:
//
//   - A real manager searches for peers once a minute. Until it finds them, it acts as the leader and fails. Its member
//     starts immediately, but learns the addresses of its peers only from the leader, half a minute later.
//   - A real leader checks again immediately after an action. This one waits for an interval.
//   - Of several new members, the real leader adds an arbitrary one. This one adds the first by name.
//   - A real leader replaces a member with an empty volume only since version 3.0.20260531, and only while all members run
//     the desired version of etcd.
//   - To restore, the real leader creates the new cluster twice, and reads the backup with a temporary etcd.
//   - If only some members are quarantined and no majority is healthy, the real leader quarantines all of them.
//
// Start with [Manager.Run], then read the list of steps in leader.go. Each member runs in a child process of the same
// executable (see [Main]), so that it can be killed abruptly. Whole clusters run etcd's own releases instead ([Config.Release]).
package etcdmanager
