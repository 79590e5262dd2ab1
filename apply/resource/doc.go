// Package resource makes the AWS calls that create, update and delete each kind of resource.
//
// Start with [Client]. Each kind has a file named after it and an entry in kinds.go. [handler] documents the contract that these
// files implement. The package does not decide when a change may happen, and it never removes a node; apply/node does that.
package resource
