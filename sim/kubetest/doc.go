// Package kubetest answers: where is a real Kubernetes to test against?
//
// [Start] runs the real API server, controller manager and scheduler of Kubernetes as processes, on a real etcd. In
// place of instances it has [Kubelet]s. They register nodes, and start and end the pods that the scheduler puts there,
// all through the API, as a kubelet does. So budgets, evictions, owners and readiness are Kubernetes' own.
//
// `make integration-programs` installs the binaries. Tests that use them have the build tag integration.
package kubetest
