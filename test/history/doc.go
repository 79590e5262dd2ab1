// Package history plays generated hours of a company's clusters against the real service, in simulated time.
//
// A history is a line of words, in which a number is minutes:
//
//	with=staging every:type=cp @termination staging:no-boot=nodes 12 kill 30
//
// A seed draws such a line. The line alone decides what happens, so a failure can be shrunk by leaving words out.
// test/history/README.md says how to run, read and extend histories. The files, in reading order:
//
//   - words_test.go parses a line. play_test.go plays it, and then lets the clusters come to rest.
//   - events_test.go has the events, and others_test.go those that repeat themselves.
//   - rules_test.go lists the rules. They are in the files safety, truth, liveness, halts, promotion and notifications.
//   - excuses_test.go says for which groups, and for how long, an event suspends a rule.
//   - generate_test.go draws a line from a seed, and shrinks a line that breaks a rule.
//   - world_test.go and cluster_test.go record what is true. instance_test.go, etcd_test.go and kubernetes_test.go simulate the
//     software.
//   - service_test.go runs Quorate, and network_test.go sees what it does.
//   - operator_test.go is the user, who edits a spec. example_test.go applies that to examples/company, and kops_test.go renders it.
//   - history_test.go has the tests.
//   - losses_test.go compares runs with and without the loss of what stored_test.go finds, by the effects of effects_test.go.
package history
