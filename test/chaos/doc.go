// Package chaos tests that Quorate keeps etcd's quorum while faults are injected.
//
// The seed of a run selects a change (rolling or growing the control plane) and a list of faults.
// The service, usually with a standby, applies the change in a simulated region with real etcd members. After certain faults
// the rollout must halt, report the halt, and continue when resumed. Package observer verifies the run independently.
//
// Start with [Player.Play], which performs one run. plan.go selects the faults, and course.go the commits. stage.go is the
// simulated region, which runs share. service.go runs the service under test, built by sync.New. inject.go and callfaults.go
// inject the faults. Simulated time stops while the host is overloaded (clock.go), so load only makes a run slower.
//
// Two cheaper fixtures test single rules:
//
//   - A gateTest (gatekeeper.go) tests the quorum gate alone, on a real etcd cluster that starts with one to five members
//     (raftcluster.go).
//   - A testbed (testbed.go) is a cluster with a manual clock. On it, a scenario (scenario.go) injects a fault at the moment when a
//     rule decides. In the scenarios of scenariogit.go, the service also obeys quorate.yaml, receives webhooks and serves the UI
//     (testbedgit.go).
//
// The command in mutate disables one rule at a time, and checks that a test fails.
package chaos
