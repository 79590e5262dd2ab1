// Package kubetest runs a real Kubernetes control plane for tests.
//
// [Start] runs the API server, controller manager and scheduler as processes, on a real etcd. Instances are replaced by fake
// [Kubelet]s, which register nodes, and start and stop the scheduled pods through the API. Disruption budgets, evictions,
// owner references and readiness therefore behave as in a real cluster.
//
// `make integration-programs` installs the binaries. Tests that use them have the build tag integration.
package kubetest
