// Package resizing tests that growing the control plane and replacing an etcd member lose no writes.
//
// It contains only tests. A client keeps writing while the control plane grows, or while a member that lost its volume or
// zone is replaced. The tests use the simulated region of test/chaos, without other faults. The instances boot from kops's
// files, and etcd-manager's logic decides the membership.
package resizing
