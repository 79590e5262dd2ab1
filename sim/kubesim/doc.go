// Package kubesim is the fake Kubernetes that tests put beneath the product's real client.
//
// A [Cluster] serves the part of the API that Quorate and kops use. It does the work of the scheduler and of the controllers
// of nodes, Deployments, DaemonSets and disruption budgets. Like kops-controller, it labels nodes from the tags of their instances.
// Pods are only API objects: no container runs, and [Faults] decides which crash.
//
//	cluster := kubesim.New(kubesim.Config{})
//	node, err := cluster.Join(host) // fails unless the state store matches the instance's user data
//	cluster.ApplyDeployment(kubesim.NewDeployment("shop", "web", 3))
//	client := kube.New(cluster.Clientset(), nil)
//
// The package starts no goroutine and opens no socket, so it works within testing/synctest. The controllers run whenever the
// cluster is read or written, and the same calls give the same result. For the real API server and controllers, see
// test/framework/kubetest.
package kubesim
