// Package resource answers: which AWS calls create, update and delete a resource of this kind?
//
// Start with [Client]. Each kind has a file of its name and a row in kinds.go; [handler] is the contract of these files.
// The package decides nothing about when a change may happen, and removes no node: apply/node does.
package resource
