package terraform

import (
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/topology"
)

// Manifests are the fields of the manifests whose effect kops's Terraform output leaves out.
type Manifests struct {
	cluster clusterManifest
	groups  map[string]groupSpec
	// quoted are the values that contain a quotation mark.
	quoted []string
}

type clusterManifest struct {
	Metadata struct{ Name string }
	Spec     struct {
		NetworkID, NetworkCIDR, NonMasqueradeCIDR, SSHKeyName string
		DisableSubnetTags                                     bool
		CloudLabels                                           map[string]string
		Subnets                                               []subnetSpec
		API                                                   struct {
			LoadBalancer struct{ SecurityGroupOverride string }
		}
	}
}

type subnetSpec struct {
	Name, ID, Zone, CIDR, IPv6CIDR, Type, Egress, PublicIP string
}

type groupSpec struct {
	Role, Manager, Image, SecurityGroupOverride string
	Subnets                                     []string
	Volumes                                     []struct {
		Device              string
		DeleteOnTermination *bool
	}
	MixedInstancesPolicy struct{ InstanceRequirements *instanceRequirements }
}

// ParseManifests reads the Cluster and the InstanceGroups as `kops create -f` stores them.
func ParseManifests(cluster string, groups map[string]string) (Manifests, error) {
	m := Manifests{groups: map[string]groupSpec{}}
	if err := m.decode(cluster, &m.cluster); err != nil {
		return m, fmt.Errorf("read the Cluster that kops stored: %w", err)
	}
	for name, text := range groups {
		var group struct{ Spec groupSpec }
		if err := m.decode(text, &group); err != nil {
			return m, fmt.Errorf("read the InstanceGroup %s that kops stored: %w", name, err)
		}
		m.groups[name] = group.Spec
	}
	return m, nil
}

func (m *Manifests) decode(text string, into any) error {
	var all any
	if err := yaml.Unmarshal([]byte(text), &all); err != nil {
		return err
	}
	m.collectQuoted(all)
	return yaml.Unmarshal([]byte(text), into)
}

func (m *Manifests) collectQuoted(value any) {
	switch value := value.(type) {
	case string:
		if strings.Contains(value, `"`) && strings.Contains(strings.TrimSpace(value), "\n") {
			m.quoted = append(m.quoted, strings.TrimSpace(value))
		}
	case []any:
		for _, item := range value {
			m.collectQuoted(item)
		}
	case map[string]any:
		for key, item := range value {
			m.collectQuoted(key)
			m.collectQuoted(item)
		}
	}
}

// findUnescaped finds a value that injects HCL. Outside of tags, kops puts strings between quotation marks as they are, so a
// value with a quotation mark and a line break could add attributes and resources.
func (m Manifests) findUnescaped(config string) (string, bool) {
	for _, value := range m.quoted {
		if strings.Contains(config, value) {
			return value, true
		}
	}
	return "", false
}

func (c *config) clusterName() string { return c.Manifests.cluster.Metadata.Name }

// sharedTags are those by which kops marks a resource that the cluster uses and does not own.
func (c *config) sharedTags() topology.Tags {
	return topology.Tags{topology.OwnershipTag(c.clusterName()): string(topology.Shared)}
}
