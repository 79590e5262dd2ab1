// Package chaos answers one question: does Quorate keep etcd's quorum while faults are injected?
//
// One test run is called a day. Its seed selects a change (a roll or a growth of the control plane) and a list of faults.
// The service, usually with a standby, applies the change in a simulated region with real etcd members. After some faults
// the roll must halt, report that, and continue when resumed. Package observer judges the run independently.
//
// Start with [Player.Play], which runs one day. plan.go selects the faults and course.go the commits. stage.go is the
// simulated region, reused between days. service.go runs the service under test, built by sync.New; inject.go and callfaults.go
// inject the faults. Simulated time stops while the host is overloaded (clock.go), so load only makes a run slower.
//
// Two cheaper fixtures test single rules. A ring (ring.go) is the gate alone, with real etcd clusters of one to five
// members. A table (table.go) is a cluster with a manual clock, on which a scene (scene.go) injects a fault just when a
// rule decides. In the scenes of scenegit.go the service also obeys quorate.yaml, takes webhooks and
// serves the UI (tablegit.go). The command in mutate disables one rule at a time and checks that a test fails.
package chaos
