package largeoutput

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/health"
	"github.com/quorate/quorate/internal/kube"
	"github.com/quorate/quorate/internal/topology"
)

const (
	clusterName = "big.example.com"
	groupSize   = 25
)

var (
	noon  = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	zones = []string{"us-east-1a", "us-east-1b", "us-east-1c", "us-east-1d"}
)

// A cluster is an observation. Worker n is Instances[n], and its pod of the network plugin is Pods[n].
type cluster struct {
	actual.Observation
	groups []topology.AutoScalingGroup
}

// newCluster returns a healthy cluster. Each 25 workers in a row are a group, and each quarter of the groups is in one zone.
func newCluster(workers int) *cluster {
	c := &cluster{}
	c.At = noon
	c.ControlPlane = newControlPlane()
	c.Kubernetes.Nodes = actual.Nodes{HasAccess: true, ByInstance: map[string]kube.Node{}}
	c.Kubernetes.Workloads = []kube.Workload{{Namespace: "kube-system", Kind: "DaemonSet", Name: "cilium", Replicas: workers}}

	var resources []topology.Resource
	for first := 0; first < workers; first += groupSize {
		name := fmt.Sprintf("nodes-%02d", first/groupSize)
		group := topology.AutoScalingGroup{
			Name:  name + "." + clusterName,
			Tags:  topology.Tags{topology.TagGroup: name},
			Role:  topology.Worker,
			Zones: []string{zones[first*len(zones)/workers]},
			Min:   groupSize,
			Max:   2 * groupSize,
		}
		c.groups = append(c.groups, group)
		resources = append(resources, group)

		for range groupSize {
			c.addWorker(group)
		}
	}

	var err error
	if c.Topology, err = topology.New(resources...); err != nil {
		panic(err)
	}
	return c
}

// newControlPlane returns the least that counts as a healthy control plane.
func newControlPlane() *actual.ControlPlane {
	group := topology.AutoScalingGroup{Name: "control-plane", Role: topology.ControlPlane, Zones: zones[:1]}
	instance := actual.GroupInstance{ID: "i-cp", Lifecycle: "InService", Health: "Healthy"}
	return &actual.ControlPlane{
		Hosts: []actual.Host{{Group: group}},
		AWS: actual.Resources{
			Groups:    map[string]actual.Group{group.Name: {Instances: []actual.GroupInstance{instance}}},
			Instances: map[string]actual.Instance{instance.ID: {ID: instance.ID}},
		},
	}
}

func (c *cluster) addWorker(group topology.AutoScalingGroup) {
	number := len(c.Instances)
	id := fmt.Sprintf("i-%017d", number)
	launched := noon.Add(-24 * time.Hour)

	c.Instances = append(c.Instances, topology.Instance{
		ID:              id,
		Group:           group.Ref(),
		Role:            topology.Worker,
		Zone:            group.Zones[0],
		InstanceType:    "m5.large",
		TemplateVersion: "1",
		State:           "running",
		Lifecycle:       "InService",
		Healthy:         true,
		Launched:        launched,
	})
	c.Kubernetes.Nodes.ByInstance[id] = kube.Node{Name: id, Ready: true}
	c.Kubernetes.Pods = append(c.Kubernetes.Pods, kube.Pod{
		Name:     fmt.Sprintf("kube-system/cilium-%05d", number),
		Node:     id,
		Workload: "kube-system/DaemonSet/cilium",
		PerNode:  true,
		Critical: true,
		Ready:    true,
		Created:  launched,
	})
}

// A fault affects count workers in a row.
type fault func(c *cluster, first, count int)

func hang(c *cluster, first, count int) {
	for _, instance := range c.Instances[first : first+count] {
		c.Kubernetes.Nodes.ByInstance[instance.ID] = kube.Node{Name: instance.ID, Reason: "its kubelet stopped reporting"}
	}
}

func terminate(c *cluster, first, count int) {
	for i := range count {
		c.Instances[first+i].State = "shutting-down"
	}
}

func boot(c *cluster, first, count int) {
	for i := range count {
		c.Instances[first+i].Launched = c.At
		delete(c.Kubernetes.Nodes.ByInstance, c.Instances[first+i].ID)
	}
}

func crashPlugin(c *cluster, first, count int) {
	for i := range count {
		pod := &c.Kubernetes.Pods[first+i]
		pod.Ready = false
		pod.Problem = "is not ready"
		pod.State = "CrashLoopBackOff"
	}
}

func deletePlugin(c *cluster, first, count int) {
	c.Kubernetes.Pods = slices.Delete(c.Kubernetes.Pods, first, first+count)
}

func (c *cluster) assess(previous health.Report) health.Report {
	return health.Assess(c.Observation, health.Settings{CanProbeEtcd: true}, previous)
}
