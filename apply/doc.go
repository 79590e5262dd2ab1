// Package apply runs the operations of a reconcile in their order of precedence.
//
// Start with operations.go, which lists them. Each operation has its own package in apply/operation, and imports no other
// operation. Operations share one [scope.Scope], change resources through apply/resource, and remove nodes through apply/node.
//
// No state is kept in memory between reconciles: each one observes and plans again.
package apply
