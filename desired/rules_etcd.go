package desired

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
)

// maxEtcdMembers is the largest size that the etcd FAQ recommends. More members make etcd slower, but no safer.
const maxEtcdMembers = 7

// etcdPath returns the YAML path of a field of etcd cluster i.
func etcdPath(i int, field string) string { return itemPath("spec.etcdClusters", i) + "." + field }

// memberPath returns the YAML path of a field of member j of etcd cluster i.
func memberPath(i, j int, field string) string {
	return fmt.Sprintf("spec.etcdClusters[%d].etcdMembers[%d].%s", i, j, field)
}

func etcdMainRule(m manifest, r *report) {
	if !m.hasEtcd("main") {
		r.errorf(m.Source, "spec.etcdClusters", "there is no etcd cluster main, where Kubernetes keeps its objects; add it")
	}
}

func etcdCountRule(m manifest, r *report) {
	for i, etcd := range m.Spec.EtcdClusters {
		if n := len(etcd.Members); n > maxEtcdMembers {
			r.warnf(m.Source, etcdPath(i, "etcdMembers"),
				"etcd cluster %s has %d members, and more than %d only make it slower; use 3 or 5",
				etcd.Name, n, maxEtcdMembers)
		}
	}
}

// etcdMemberRule checks that each etcd member has a valid name, and is on a control-plane group.
func etcdMemberRule(m manifest, r *report) {
	for i, etcd := range m.Spec.EtcdClusters {
		for j, member := range etcd.Members {
			// The syntax is lenient, because kops names members after groups and subnets, and they cannot be renamed.
			if !groupNameSyntax.MatchString(member.Name) {
				r.errorf(m.Source, memberPath(i, j, "name"), "%q cannot be part of a host name; use letters, digits and dashes", member.Name)
			}

			if member.InstanceGroup == "" {
				continue // kops reports it
			}

			group := m.findGroup(member.InstanceGroup)
			switch {
			case group.Name() == "":
				r.errorf(m.Source, memberPath(i, j, "instanceGroup"),
					"there is no instance group %q; name a control-plane group",
					member.InstanceGroup)
			case group.Role() != kopsspec.ControlPlane:
				r.errorf(m.Source, memberPath(i, j, "instanceGroup"),
					"group %s has the role %s, and etcd runs on control-plane groups; name one of those",
					group.Name(), group.Spec.Role)
			}
		}
	}
}

// etcdSpreadRule rejects two members of one etcd cluster on the same instance, whose failure would cost two votes.
func etcdSpreadRule(m manifest, r *report) {
	for i, etcd := range m.Spec.EtcdClusters {
		for j, member := range etcd.Members {
			other := slices.IndexFunc(etcd.Members[:j], func(other kopsspec.EtcdMember) bool {
				return other.InstanceGroup == member.InstanceGroup
			})
			if other >= 0 && member.InstanceGroup != "" {
				r.errorf(m.Source, memberPath(i, j, "instanceGroup"),
					"members %s and %s of etcd cluster %s are on one instance, group %s, and would fail together; give each its own group",
					etcd.Members[other].Name, member.Name, etcd.Name, member.InstanceGroup)
			}
		}
	}
}

// etcdBackupRule rejects etcd clusters that share a backup store.
func etcdBackupRule(m manifest, r *report) {
	stores := map[string]string{}
	for i, etcd := range m.Spec.EtcdClusters {
		store := NormalizeStore(etcd.Backups.Store)
		if store == "" {
			continue // kops's default is different for each etcd cluster
		}

		if other, taken := stores[store]; taken {
			r.errorf(m.Source, etcdPath(i, "backups.backupStore"),
				"etcd clusters %s and %s would overwrite each other's backups; give each its own place",
				other, etcd.Name)
		}
		stores[store] = etcd.Name
	}
}

// etcdZoneRule warns if the failure of one zone would cost an etcd cluster its quorum.
func etcdZoneRule(m manifest, r *report) {
	for i, etcd := range m.Spec.EtcdClusters {
		total := len(etcd.Members)
		if total <= 1 {
			continue // a single member is not meant to survive the loss of its zone
		}

		membersByZone := map[string]int{}
		for _, member := range etcd.Members {
			group := m.findGroup(member.InstanceGroup)
			if zone := m.firstSubnetOf(group).Zone; zone != "" {
				membersByZone[zone]++
			}
		}

		quorum := total/2 + 1
		for _, zone := range slices.Sorted(maps.Keys(membersByZone)) {
			lost := membersByZone[zone]
			remaining := total - lost
			if remaining < quorum {
				r.warnf(m.Source, etcdPath(i, "etcdMembers"),
					"when zone %s fails, %d of the %d members of etcd cluster %s fail with it, the other %d are not a majority, "+
						"and the API stops accepting writes; spread the control-plane nodes over three zones",
					zone, lost, total, etcd.Name, remaining)
			}
		}
	}
}
