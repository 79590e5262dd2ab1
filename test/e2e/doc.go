// Package e2e tests the built programs as a user runs them, with real Git, kops and etcd in a simulated region.
//
// Each test is a script in testdata. The files script*_test.go define the commands that scripts can use.
package e2e
