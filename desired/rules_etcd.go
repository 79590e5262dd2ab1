package desired

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
)

var etcdRules = []rule{
	{"there is an etcd cluster main", etcdMainRule},
	{"etcd has at most seven members", etcdCountRule},
	{"etcd members run on control-plane nodes", etcdMemberRule},
	{"no two members share an instance", etcdSpreadRule},
	{"etcd clusters have buckets of their own for backups", etcdBackupRule},
	{"control-plane nodes are spread over zones", etcdZoneRule},
}

// maxEtcdMembers is the largest size that the etcd FAQ recommends. More members make etcd slower, but no safer.
const maxEtcdMembers = 7

// etcdPath returns the YAML path of a field of etcd cluster i.
func etcdPath(i int, field string) string { return itemPath("spec.etcdClusters", i) + "." + field }

// memberPath returns the YAML path of a field of member j of etcd cluster i.
func memberPath(i, j int, field string) string {
	return fmt.Sprintf("spec.etcdClusters[%d].etcdMembers[%d].%s", i, j, field)
}

func etcdMainRule(m manifest, r *report) {
	if !slices.ContainsFunc(m.Spec.EtcdClusters, func(e kopsspec.EtcdCluster) bool { return e.Name == "main" }) {
		r.errorf(m.Source, "spec.etcdClusters", "there is no etcd cluster main, where Kubernetes keeps its objects; add it")
	}
}

func etcdCountRule(m manifest, r *report) {
	for i, e := range m.Spec.EtcdClusters {
		if n := len(e.Members); n > maxEtcdMembers {
			r.warnf(m.Source, etcdPath(i, "etcdMembers"),
				"etcd cluster %s has %d members, and more than %d only make it slower; use 3 or 5",
				e.Name, n, maxEtcdMembers)
		}
	}
}

// etcdMemberRule checks that each etcd member has a valid name, and is on a control-plane group.
func etcdMemberRule(m manifest, r *report) {
	for i, e := range m.Spec.EtcdClusters {
		for j, member := range e.Members {
			if !groupNameSyntax.MatchString(member.Name) { // kops names members after groups and subnets, and they cannot be renamed
				r.errorf(m.Source, memberPath(i, j, "name"), "%q cannot be part of a host name; use letters, digits and dashes", member.Name)
			}

			switch g := m.findGroup(member.InstanceGroup); {
			case member.InstanceGroup == "": // kops reports it
			case g.Name() == "":
				r.errorf(m.Source, memberPath(i, j, "instanceGroup"),
					"there is no instance group %q; name a control-plane group",
					member.InstanceGroup)
			case g.Role() != kopsspec.ControlPlane:
				r.errorf(m.Source, memberPath(i, j, "instanceGroup"),
					"group %s has the role %s, and etcd runs on control-plane groups; name one of those",
					g.Name(), g.Spec.Role)
			}
		}
	}
}

// etcdSpreadRule rejects two members of one etcd cluster on the same instance, whose failure would cost two votes.
func etcdSpreadRule(m manifest, r *report) {
	for i, e := range m.Spec.EtcdClusters {
		for j, member := range e.Members {
			other := slices.IndexFunc(e.Members[:j], func(other kopsspec.EtcdMember) bool {
				return other.InstanceGroup == member.InstanceGroup
			})
			if other >= 0 && member.InstanceGroup != "" {
				r.errorf(m.Source, memberPath(i, j, "instanceGroup"),
					"members %s and %s of etcd cluster %s are on one instance, group %s, and would fail together; give each its own group",
					e.Members[other].Name, member.Name, e.Name, member.InstanceGroup)
			}
		}
	}
}

// etcdBackupRule rejects etcd clusters that share a backup store.
func etcdBackupRule(m manifest, r *report) {
	stores := map[string]string{}
	for i, e := range m.Spec.EtcdClusters {
		store := NormalizeStore(e.Backups.Store)
		if store == "" {
			continue // kops's default is different for each etcd cluster
		}

		if other, taken := stores[store]; taken {
			r.errorf(m.Source, etcdPath(i, "backups.backupStore"),
				"etcd clusters %s and %s would overwrite each other's backups; give each its own place",
				other, e.Name)
		}
		stores[store] = e.Name
	}
}

// etcdZoneRule warns if the failure of one zone would cost an etcd cluster its quorum.
func etcdZoneRule(m manifest, r *report) {
	for i, e := range m.Spec.EtcdClusters {
		membersByZone := map[string]int{}
		for _, member := range e.Members {
			if zone := m.firstSubnetOf(m.findGroup(member.InstanceGroup)).Zone; zone != "" {
				membersByZone[zone]++
			}
		}

		for _, zone := range slices.Sorted(maps.Keys(membersByZone)) {
			n := membersByZone[zone]
			total := len(e.Members)
			if quorum := total/2 + 1; total > 1 && total-n < quorum {
				r.warnf(m.Source, etcdPath(i, "etcdMembers"),
					"when zone %s fails, %d of the %d members of etcd cluster %s fail with it, the other %d are not a majority, and the API stops accepting writes; spread the control-plane nodes over three zones",
					zone, n, total, e.Name, total-n)
			}
		}
	}
}
