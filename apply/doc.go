// Package apply answers: which operations does a reconcile run, and in which order?
//
// Start with operations.go, which is that list. Each operation has a package in apply/operation, and imports no other.
// They share one [scope.Scope], change resources through apply/resource, and remove nodes through apply/node.
//
// Nothing is remembered in memory: the next reconcile observes and plans again.
package apply
