// Package sync runs the service that watches a Git repository and reconciles its clusters.
//
// The service is a loop around package reconcile. [controller.Run] drives it, in four steps:
//
//  1. Poll (poll.go). Fetch the head, check its signature and its history (head.go), and read its manifests into the set of managed
//     clusters (clusterset.go). A saved list stands in for them while Git is down (inventory.go).
//  2. Queue (controller.go). A cluster is queued when its manifests change, or when a retry or a drift check is due (requeue.go).
//     A change of its health queues it too (probes.go).
//  3. Reconcile (task.go). A worker takes the cluster's lease and runs the reconciler (reconcile.go), which asks the repository for
//     its rules and its head (source.go).
//  4. Report (task.go, subscribers.go). The result becomes commit statuses, an audit record and the published status.
//
// [New] builds a [Service] (service.go). [Service.Run] starts its servers (web.go, webhooks.go) and waits until it is the leader
// (leadership.go). For each term as the leader, repository.go opens the packages below, and term.go runs them with the loop.
// Commands use the service without the loop (session.go, doctor.go).
//
//	git, hosts          read the repository, and talk to its Git host
//	rules, promotion    evaluate quorate.yaml
//	schedule, queue     decide which cluster is next
//	leader, state       elect the active replica, and store what the next one needs
//	access              opens the clients for AWS, etcd and Kubernetes
//	reconcile, status   work on one cluster, and say how it is doing
//	reporting           posts commit statuses
//	publishing, view    send the status to the UI, the metrics, the notifications and the state store
//	audit, rollouts     record what was changed, and because of which commits
//	outbox              delivers audit records, commit statuses and notifications
//	pauses, backups     watch for pauses and verify etcd backups, beside the loop
//	review              plans pull requests
package sync
