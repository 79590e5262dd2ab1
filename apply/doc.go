// Package apply carries out what the operations of a reconcile decide.
//
// Start with operations.go, which lists them in their order of precedence. Each operation is a package of pure functions, from
// the values of apply/input to those of apply/action. actions.go carries the actions out through apply/resource and apply/node.
// statuses.go saves the status of each group. The other files have what one operation must read at the moment of acting, and the
// permits that its actions get.
//
// No state is kept in memory between reconciles: each one observes and plans again.
package apply
