// Package history plays generated hours of a cluster's life against the real service, in simulated time.
//
// A history is a line of words, in which a number is minutes:
//
//	with=autoscaler no-boot=nodes 12 kill 30
//
// A seed draws such a line. The line alone decides what happens, so a failure can be shrunk by leaving words out.
// docs/development/histories.md says how to run, read and extend histories. The files, in reading order:
//
//   - play_test.go plays one line, and then lets the cluster come to rest.
//   - events_test.go has the words, and rules_test.go has the rules.
//   - generate_test.go draws a line from a seed, and shrinks a line that breaks a rule.
//   - world_test.go records what is true. instance_test.go, etcd_test.go and kubernetes_test.go simulate the software.
//   - service_test.go runs Quorate, and network_test.go sees what it does.
//   - operator_test.go, spec_test.go and kops_test.go are the user, the manifests, and what kops makes of them.
//   - history_test.go has the tests.
package history
