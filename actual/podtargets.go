package actual

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

// An AddressTarget is a target of the type ip. The AWS Load Balancer Controller registers one for each pod of a Service.
type AddressTarget struct {
	Address netip.Addr
	State   TargetState
}

// LocateTargets returns the load balancers with the instances and the workloads behind their ip targets. It modifies balancers.
func (o Observation) LocateTargets(balancers []Balancer) []Balancer {
	if !slices.ContainsFunc(balancers, func(b Balancer) bool { return b.TargetsPods }) {
		return balancers
	}

	book := o.indexAddresses()
	for i := range balancers {
		if balancers[i].TargetsPods {
			book.locate(&balancers[i])
		}
	}
	return balancers
}

// An addressBook says who has each address of a cluster.
type addressBook struct {
	// instances has instance IDs by the addresses and prefixes of their network interfaces, and by the addresses of their pods.
	instances map[netip.Prefix]string
	pods      map[netip.Addr][]kube.Pod
	// ready counts the ready pods of each workload.
	ready map[string]int
}

func (o Observation) indexAddresses() addressBook {
	book := addressBook{instances: map[netip.Prefix]string{}, pods: map[netip.Addr][]kube.Pod{}, ready: map[string]int{}}

	instanceOf := map[string]string{} // by node name
	for id, node := range o.Kubernetes.Nodes.ByInstance {
		instanceOf[node.Name] = id
	}
	for _, pod := range o.Kubernetes.Pods {
		if !pod.Address.IsValid() {
			continue
		}

		book.pods[pod.Address] = append(book.pods[pod.Address], pod)
		book.instances[netip.PrefixFrom(pod.Address, pod.Address.BitLen())] = instanceOf[pod.Node]
		if pod.Ready {
			book.ready[pod.Workload]++
		}
	}

	for _, instance := range slices.DeleteFunc(slices.Clone(o.Instances), topology.Instance.IsGone) {
		for _, prefix := range instance.Addresses {
			book.instances[prefix] = instance.ID
		}
	}
	return book
}

// findInstance returns the ID of the instance that has an address, or "".
func (book addressBook) findInstance(address netip.Addr) string {
	for bits := address.BitLen(); bits > 0; bits-- {
		if id := book.instances[netip.PrefixFrom(address, bits).Masked()]; id != "" {
			return id
		}
	}
	return ""
}

// locate sets the fields of a load balancer that follow from its addresses. The pod of a draining target is gone already.
func (book addressBook) locate(balancer *Balancer) {
	balancer.Targets, balancer.HealthyPods = map[string]TargetState{}, map[string]int{}

	var addresses []netip.Addr
	for _, target := range balancer.Addresses {
		id := book.findInstance(target.Address)
		if id == "" || target.State.IsDraining() {
			continue
		}

		addresses = append(addresses, target.Address)
		if target.State == TargetHealthy {
			balancer.HealthyPods[id]++
		}
		if balancer.Targets[id] == "" || target.State != TargetHealthy {
			balancer.Targets[id] = target.State
		}
	}
	balancer.Workloads = book.findWorkloads(addresses)
}

// findWorkloads returns the workloads of the pods with these addresses. Pods on the host's network share one, so among those it takes
// only a workload that has a ready pod for each target, and no other.
func (book addressBook) findWorkloads(addresses []netip.Addr) []string {
	found := map[string]bool{}
	sharing := map[string]int{}
	seen := map[netip.Addr]bool{}
	for _, address := range addresses {
		if seen[address] {
			continue
		}
		seen[address] = true

		for _, pod := range book.pods[address] {
			switch {
			case len(book.pods[address]) == 1:
				found[pod.Workload] = true
			case pod.Ready:
				sharing[pod.Workload]++
			}
		}
	}

	for workload, count := range sharing {
		if count == len(addresses) && count == book.ready[workload] {
			found[workload] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// ListLocalPods returns the pods that a load balancer reaches only on their own nodes: through a Service with externalTrafficPolicy:
// Local, or at a hostPort. Those of a DaemonSet do not count, because a new node gets one without a drain.
func (k Kubernetes) ListLocalPods(balancer Balancer) (pods []kube.Pod) {
	isTargetPort := func(port int) bool { return slices.Contains(balancer.Ports, port) }
	services := slices.DeleteFunc(slices.Clone(k.LocalServices), func(service kube.Service) bool {
		return !slices.ContainsFunc(service.NodePorts, isTargetPort)
	})

	for _, pod := range k.Pods {
		isSelected := slices.ContainsFunc(services, func(service kube.Service) bool { return service.Selects(pod) })
		if isSelected || slices.ContainsFunc(pod.HostPorts, isTargetPort) {
			pods = append(pods, pod)
		}
	}
	return pods
}

// ListLocalWorkloads returns the workloads of [Kubernetes.ListLocalPods], sorted.
func (k Kubernetes) ListLocalWorkloads(balancer Balancer) []string {
	workloads := map[string]bool{}
	for _, pod := range k.ListLocalPods(balancer) {
		workloads[pod.Workload] = true
	}
	return slices.Sorted(maps.Keys(workloads))
}
