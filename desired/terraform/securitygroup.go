package terraform

import (
	"maps"

	"github.com/quorate/quorate/internal/topology"
)

func convertSecurityGroup(b *block) topology.Resource {
	return topology.SecurityGroup{
		Name:        b.resourceName(),
		VPC:         b.vpcAttr(),
		Description: b.stringAttr("description"),
		Tags:        b.tags(),
		Ownership:   topology.Owned,
	}
}

// sharedSecurityGroup returns the reference to an existing security group. A securityGroupOverride gets kops's rules, so it is
// added to the topology. Additional security groups are only attached, and are not added.
func (c *config) sharedSecurityGroup(id string) topology.Ref {
	if len(c.overrideTasks(id)) == 0 {
		return topology.Given(id)
	}
	return c.addResource(topology.SecurityGroup{Name: id, VPC: c.vpcRef(), Ownership: topology.Shared})
}

// overrideTasks returns the tags of the kops tasks for a securityGroupOverride, by task name. kops has one task for each role
// that uses the group. The map is empty if id is not an override.
func (c *config) overrideTasks(id string) map[string]topology.Tags {
	tasks := map[string]topology.Tags{}
	if spec := c.Manifests.cluster.Spec; spec.API.LoadBalancer.SecurityGroupOverride == id {
		name := "api-elb." + c.clusterName()
		tasks[name] = topology.BaseTags(c.clusterName(), name)
		maps.Copy(tasks[name], spec.CloudLabels)
	}

	for _, group := range c.Manifests.groups {
		if group.SecurityGroupOverride != id {
			continue
		}

		role := group.Role
		if role == "Master" || role == "APIServer" {
			role = "ControlPlane"
		}
		tasks[id+"-"+role] = nil
	}
	return tasks
}
