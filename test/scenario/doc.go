// Package scenario tests the service on written sequences of commits, faults and reconciles, in simulated time.
//
// It contains only tests. Start with scenario_test.go, which has the steps that they are written in. service_test.go and
// process_test.go run the service, and sim_test.go simulates the cluster. The name of each other file begins with its topic,
// such as drift, halt or workers.
package scenario
