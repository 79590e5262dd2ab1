package fleet

import (
	"slices"

	"github.com/quorate/quorate/sim/kubesim"
)

// Faults are the failures injected into one cluster. Except for Undrainable, they also affect instances that launch later.
// The zero value has no faults.
type Faults struct {
	// DeadMembers lists the control-plane nodes ("a", "b" or "c") whose kubelet, etcd and API server are down. If two are down,
	// etcd has no leader, and every API request fails.
	DeadMembers []string
	// NotReadyType is the instance type whose nodes are NotReady. Workers start as t3.large.
	NotReadyType string
	// DNSCrashes puts the CoreDNS pods in a crash loop.
	DNSCrashes bool
	// Undrainable gives each worker a pod whose budget allows no eviction.
	Undrainable bool
}

// SetFaults replaces the faults of a cluster.
func (f *Fleet) SetFaults(cluster string, faults Faults) {
	c := f.clusters[cluster]
	c.faults.Store(&faults)
	c.updateKubernetesFaults()

	c.kubernetes.DeleteDeployment("shop", "database")
	c.kubernetes.DeleteBudget("shop", "database")
	if faults.Undrainable {
		c.kubernetes.ApplyDeployment(kubesim.NewDeployment("shop", "database", 3))
		c.kubernetes.ApplyBudget(kubesim.NewBudget("shop", "database", 0))
	}
}

func (c *cluster) updateKubernetesFaults() {
	faults := kubesim.Faults{
		NotReady:        []string{c.currentFaults().NotReadyType},
		MissingEtcdPods: c.hidesEtcdPods.Load(),
	}
	if c.currentFaults().DNSCrashes {
		faults.CrashWorkloads = []string{"kube-system/coredns"}
	}
	c.kubernetes.SetFaults(faults)
}

func (c *cluster) currentFaults() Faults {
	if faults := c.faults.Load(); faults != nil {
		return *faults
	}
	return Faults{}
}

func (f Faults) isDead(member string) bool { return slices.Contains(f.DeadMembers, member) }

// leader returns the name of the etcd leader, or "" if there is no quorum.
func (f Faults) leader() string {
	alive := slices.DeleteFunc([]string{"a", "b", "c"}, f.isDead)
	if len(alive) < 2 {
		return ""
	}
	return alive[0]
}
