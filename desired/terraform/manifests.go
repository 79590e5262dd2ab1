package terraform

import (
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/topology"
)

// Manifests holds the manifest fields whose effect is missing from kops's Terraform output.
type Manifests struct {
	cluster clusterManifest
	groups  map[string]groupSpec
	// quoted are the manifests' strings that contain both a quotation mark and a line break; see [Manifests.findUnescaped].
	quoted []string
}

type clusterManifest struct {
	Metadata struct{ Name string }
	Spec     struct {
		NetworkID         string
		NetworkCIDR       string
		NonMasqueradeCIDR string
		SSHKeyName        string
		DisableSubnetTags bool
		CloudLabels       map[string]string
		Subnets           []subnetSpec
		API               struct {
			LoadBalancer struct{ SecurityGroupOverride string }
		}
	}
}

type subnetSpec struct {
	Name     string
	ID       string
	Zone     string
	CIDR     string
	IPv6CIDR string
	Type     string
	Egress   string
	PublicIP string
}

type groupSpec struct {
	Role                  string // as kops stores it: Master for the control plane
	Manager               string
	Image                 string
	SecurityGroupOverride string
	Subnets               []string
	Volumes               []struct {
		Device              string
		DeleteOnTermination *bool
	}
	MixedInstancesPolicy struct{ InstanceRequirements *instanceRequirements }
}

// ParseManifests reads the Cluster and the InstanceGroups as `kops create -f` stores them.
func ParseManifests(cluster string, groups map[string]string) (Manifests, error) {
	m := Manifests{groups: map[string]groupSpec{}}
	if err := m.decodeManifest(cluster, &m.cluster); err != nil {
		return Manifests{}, fmt.Errorf("read the Cluster that kops stored: %w", err)
	}

	for name, text := range groups {
		var group struct{ Spec groupSpec }
		if err := m.decodeManifest(text, &group); err != nil {
			return Manifests{}, fmt.Errorf("read the InstanceGroup %s that kops stored: %w", name, err)
		}
		m.groups[name] = group.Spec
	}
	return m, nil
}

// decodeManifest unmarshals a manifest, and adds its strings that could inject HCL to m.quoted.
func (m *Manifests) decodeManifest(text string, into any) error {
	var all any
	if err := yaml.Unmarshal([]byte(text), &all); err != nil {
		return err
	}
	m.collectQuoted(all)
	return yaml.Unmarshal([]byte(text), into)
}

// collectQuoted adds to m.quoted every key and string in value that contains both a quotation mark and a line break.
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

// findUnescaped returns a manifest value that appears unescaped in config, and so injects HCL. kops escapes strings only in
// tags. Elsewhere, a value with a quotation mark and a line break could add attributes and resources.
func (m Manifests) findUnescaped(config string) (string, bool) {
	for _, value := range m.quoted {
		if strings.Contains(config, value) {
			return value, true
		}
	}
	return "", false
}

func (c *config) clusterName() string { return c.Manifests.cluster.Metadata.Name }

// sharedTags returns the tags with which kops marks a resource that the cluster uses but does not own.
func (c *config) sharedTags() topology.Tags {
	return topology.Tags{topology.OwnershipTag(c.clusterName()): string(topology.Shared)}
}
