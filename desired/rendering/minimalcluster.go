package rendering

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/quorate/quorate/desired/kopsspec"
)

const minimalImage = placeholder

// minimalGroups returns the manifests of a valid control-plane group and a valid worker group, by path. kops validates no group
// unless the cluster has one of each. The control-plane group has the name of a real one, because it must have etcd members.
func (j *job) minimalGroups() map[string]string {
	controlPlane := j.documents.firstControlPlane().name()
	subnets := j.documents.firstSubnet()
	return map[string]string{
		groupsFolder + controlPlane: newMinimalGroup(controlPlane, "Master", subnets).String(),
		groupsFolder + placeholder:  newMinimalGroup(placeholder, "Node", subnets).String(),
	}
}

// minimalDocuments returns a minimal valid cluster with the real subnet names. It has a worker group with the image and the
// selfContainedFields of each real group, except for groups that already have a problem in those fields.
func (j *job) minimalDocuments(problems []Problem) documents {
	docs := documents{configBase: j.documents.configBase}
	var subnets []any
	listed, _ := j.documents.cluster.mapField("spec")["subnets"].([]any)
	for i, subnet := range listed {
		fields, _ := subnet.(map[string]any)
		subnets = append(subnets, map[string]any{
			"name": fields["name"],
			"zone": j.zoneInRegion(),
			"type": "Public",
			"cidr": fmt.Sprintf("10.0.%d.0/24", i),
		})
	}

	const controlPlane = placeholder + "-control-plane"
	members := []object{{"name": "a", "instanceGroup": controlPlane}}
	docs.cluster = newDocument("Cluster", placeholder+".invalid", map[string]any{
		"cloudProvider":     "aws",
		"configBase":        docs.configBase,
		"kubernetesVersion": semver.MajorMinor("v"+j.kops.Version) + ".0",
		"networkCIDR":       "10.0.0.0/16",
		"subnets":           subnets,
		"networking":        object{"cni": object{}},
		"topology":          object{"dns": object{"type": "None"}},
		"api":               object{"loadBalancer": object{"class": "Network", "type": "Public"}},
		"etcdClusters":      []object{{"name": "main", "etcdMembers": members}, {"name": "events", "etcdMembers": members}},
	})

	docs.groups = []object{newMinimalGroup(controlPlane, "Master", docs.firstSubnet())}
	for _, group := range j.documents.groups {
		hasProblem := slices.ContainsFunc(problems, func(p Problem) bool {
			return p.Group == group.name() && selfContainedFields.MatchString(p.Path)
		})
		if !hasProblem {
			spec := group.mapField("spec")
			docs.groups = append(docs.groups, newDocument("InstanceGroup", group.name(), map[string]any{
				"role":                 "Node",
				"image":                spec["image"],
				"machineType":          spec["machineType"],
				"subnets":              spec["subnets"],
				"mixedInstancesPolicy": spec["mixedInstancesPolicy"],
			}))
		}
	}

	for _, group := range docs.groups {
		group.mapField("metadata").mapField("labels")[kopsspec.ClusterLabel] = docs.cluster.name()
	}
	return docs
}

// zoneInRegion returns the first zone in the cluster's region, or else the account's first zone.
func (j *job) zoneInRegion() string {
	account := j.request.Account
	for _, zone := range account.Zones {
		if strings.HasPrefix(zone, account.Region) {
			return zone
		}
	}
	return account.Zones[0]
}

func newDocument(kind, name string, spec map[string]any) object {
	return object{
		"apiVersion": "kops.k8s.io/v1alpha2",
		"kind":       kind,
		"metadata":   map[string]any{"name": name},
		"spec":       spec,
	}
}

func newMinimalGroup(name, role string, subnets []any) object {
	return newDocument("InstanceGroup", name, map[string]any{
		"role":        role,
		"image":       minimalImage,
		"machineType": "t3.medium",
		"minSize":     1,
		"maxSize":     1,
		"subnets":     subnets,
	})
}
