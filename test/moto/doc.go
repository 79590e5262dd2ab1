// Package moto checks that a cluster's lifecycle is the same in the simulated region and in moto, a third-party AWS emulator.
//
// It contains only tests. One scenario (scenario_test.go) runs against both: it creates a cluster, corrects drift, applies a
// change and deletes the cluster, and expects empty plans in between. differences_test.go lists what moto lacks or does
// differently, and how the scenario handles each case.
package moto
