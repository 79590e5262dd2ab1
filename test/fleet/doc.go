// Package fleet measures the resources that the service needs for many clusters in one account.
//
// A scenario test starts with [Simulate], which generates clusters on a fake clock, and calls [Fleet.Start] to run the
// service on them. make bench runs the benchmarks of this package.
//
// The real kops creates one cluster with its defaults: three control-plane nodes, three groups of one worker, a network
// load balancer and no DNS. Every cluster of a fleet is created by replaying those calls under another name, so the service
// finds clusters that kops created, and adopts them. The service is that of quorate run, and is allowed to change the clusters.
//
// The following parts are simulated, so the measurements omit what the real ones would cost:
//
//   - AWS is sim/awssim, over plain HTTP.
//   - kops renders only the first cluster, and its output is renamed for the others. The service keeps no rendering for each
//     cluster, in memory, on disk or in the state store, and does not check the fields of manifests against kops's schema.
//   - etcd members return canned responses, and Kubernetes is sim/kubesim. The service reaches both with its own clients and
//     TLS. A cluster has about 30 small system pods, and the workloads that its [Faults] add. All clusters share their CA keys.
//   - The Git host is a bare repository on disk, so statuses are Git notes.
package fleet
