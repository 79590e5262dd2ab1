package terraform

import (
	"maps"

	"github.com/quorate/quorate/topology"
)

func convertSecurityGroup(b *block) topology.Resource {
	return topology.SecurityGroup{Name: b.name(), VPC: b.vpc(), Description: b.text("description"), Tags: b.tags(), Ownership: topology.Owned}
}

// sharedSecurityGroup is a resource of the cluster if it is a securityGroupOverride, which gets kops's rules. Additional
// security groups are only attached.
func (c *config) sharedSecurityGroup(id string) topology.Ref {
	if len(c.overrideTasks(id)) == 0 {
		return topology.Given(id)
	}
	return c.add(topology.SecurityGroup{Name: id, VPC: c.vpcRef(), Ownership: topology.Shared})
}

// overrideTasks are the tags of kops's tasks for a securityGroupOverride, by task name. It has one for each role.
func (c *config) overrideTasks(id string) map[string]topology.Tags {
	tasks := map[string]topology.Tags{}
	if spec := c.Manifests.cluster.Spec; spec.API.LoadBalancer.SecurityGroupOverride == id {
		name := "api-elb." + c.clusterName()
		tasks[name] = topology.BaseTags(c.clusterName(), name)
		maps.Copy(tasks[name], spec.CloudLabels)
	}
	for _, g := range c.Manifests.groups {
		switch {
		case g.SecurityGroupOverride != id:
		case g.Role == "Master" || g.Role == "APIServer":
			tasks[id+"-ControlPlane"] = nil
		default:
			tasks[id+"-"+g.Role] = nil
		}
	}
	return tasks
}
