package diff_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/doctest"
)

const effectsPage = "../docs/reference/change-effects.md"

// A manifestField says which field of which resource kops sets from some fields below the spec of a manifest.
type manifestField struct {
	paths string
	kind  topology.Kind
	field string
}

var clusterFields = []manifestField{
	{"additionalPolicies", "iam-role", "inlinePolicies"},
	{"api.loadBalancer.accessLog", "load-balancer", "accessLog"},
	{"api.loadBalancer.crossZoneLoadBalancing", "load-balancer", "crossZone"},
	{"api.loadBalancer.idleTimeoutSeconds", "classic-elb", "idleTimeout"},
	{"api.loadBalancer.sslPolicy", "listener", "sslPolicy"},
	{"api.loadBalancer.subnets", "load-balancer", "subnets"},
	{"api.loadBalancer.type", "load-balancer", "internal"},
	{"etcdClusters[].etcdMembers", "volume", "members"},
	{"etcdMembers[].encryptedVolume", "volume", "encrypted"},
	{"etcdMembers[].kmsKeyId", "volume", "kmsKey"},
	{"etcdMembers[].volumeSize", "volume", "sizeGiB"},
	{"etcdMembers[].volumeType", "volume", "type"},
	{"externalPolicies", "iam-role", "managedPolicies"},
	{"iam.permissionsBoundary", "iam-role", "permissionsBoundary"},
	{"kubernetesVersion kubelet hooks fileAssets", "launch-template", "userData"},
	{"networkCIDR", "vpc", "cidr"},
	{"networkID", "subnet", "vpc"},
	{"sshKeyName", "launch-template", "keyPair"},
	{"subnets[].additionalRoutes", "route-table", "routes"},
	{"subnets[].cidr", "subnet", "cidr"},
	{"subnets[].ipv6CIDR", "subnet", "ipv6CIDR"},
	{"subnets[].publicIP", "nat-gateway", "elasticIP"},
	{"subnets[].zone", "subnet", "zone"},
}

var groupFields = []manifestField{
	{"additionalSecurityGroups", "launch-template", "securityGroups"},
	{"additionalUserData kubelet taints", "launch-template", "userData"},
	{"associatePublicIp", "launch-template", "associatePublicIP"},
	{"capacityRebalance", "autoscaling-group", "capacityRebalance"},
	{"externalLoadBalancers", "autoscaling-group", "targetGroups"},
	{"iam.profile", "launch-template", "instanceProfile"},
	{"image", "launch-template", "image"},
	{"instanceMetadata.httpTokens", "launch-template", "httpTokens"},
	{"instanceProtection", "autoscaling-group", "protectFromScaleIn"},
	{"machineType", "launch-template", "instanceType"},
	{"maxInstanceLifetime", "autoscaling-group", "maxInstanceLifetime"},
	{"maxPrice", "launch-template", "spot"},
	{"maxSize", "autoscaling-group", "max"},
	{"minSize", "autoscaling-group", "min"},
	{"mixedInstancesPolicy", "autoscaling-group", "mixed"},
	{"rootVolumeSize rootVolumeType volumes", "launch-template", "blockDevices"},
	{"subnets", "autoscaling-group", "subnets"},
	{"suspendProcesses", "autoscaling-group", "suspendedProcesses"},
	{"warmPool", "autoscaling-group", "warmPool"},
}

func TestChangeEffectsPageIsUpToDate(t *testing.T) {
	all := allDecisions()
	doctest.Table(t, effectsPage, "Fields of the Cluster", listManifestRows(t, clusterFields, all), *update)
	doctest.Table(t, effectsPage, "Fields of an InstanceGroup", listManifestRows(t, groupFields, all), *update)
	doctest.Table(t, effectsPage, "Fields of AWS resources", listResourceRows(all), *update)
}

// listManifestRows returns a row for each field, with the effects of its changes.
func listManifestRows(t *testing.T, fields []manifestField, all []decision) (rows [][]string) {
	t.Helper()
	for _, f := range fields {
		var effects []string
		for _, d := range mergeChanges(all, func(a, b decision) bool { return a.effect == b.effect }) {
			if d.kind != f.kind || d.field != f.field {
				continue
			}
			// A template changes in place by getting a new version, which its group then rolls out.
			if d.kind == topology.KindLaunchTemplate && d.effect == diff.InPlace.String() {
				d.effect = diff.Roll.String()
			}
			effects = append(effects, withChange(d.effect, d))
		}
		if len(effects) == 0 {
			t.Errorf("%s: %s has no field %s", f.paths, f.kind, f.field)
		}
		paths := "`" + strings.ReplaceAll(f.paths, " ", "`, `") + "`"
		rows = append(rows, []string{paths, strings.Join(effects, "; "), string(f.kind) + " `" + f.field + "`"})
	}
	return rows
}

// listResourceRows returns one row for all fields of a kind that have the same effect and reason. It leaves out what holds
// for all kinds: the name, the ownership and unstored fields are not compared, and a resource that has left the manifests is deleted.
func listResourceRows(all []decision) (rows [][]string) {
	merged := mergeChanges(all, func(a, b decision) bool { return a.effect == b.effect && a.reason == b.reason })
	for _, kind := range topology.Kinds() {
		for _, d := range merged {
			if d.kind != kind || slices.Contains([]string{"name", "ownership", "-"}, d.field) || d.effect == diff.Delete.String() {
				continue
			}
			if d.effect == notCompared {
				d.change, d.reason = anyChange, ""
			}
			field := d.change
			if d.field != "" {
				field = withChange("`"+d.field+"`", d)
			}
			effect := strings.TrimSuffix(d.effect+": "+d.reason, ": ")

			i := slices.IndexFunc(rows, func(row []string) bool { return row[0] == string(kind) && row[2] == effect })
			if i < 0 {
				rows = append(rows, []string{string(kind), field, effect})
			} else {
				rows[i][1] += ", " + field
			}
		}
	}
	return rows
}

// mergeChanges joins the decisions about one field that are alike. It leaves out that a tag stays when the manifests lack it,
// which the page says once.
func mergeChanges(all []decision, isAlike func(a, b decision) bool) (merged []decision) {
	for _, d := range all {
		d.change = strings.TrimPrefix(d.change, "entry ")
		i := slices.IndexFunc(merged, func(m decision) bool { return m.kind == d.kind && m.field == d.field && isAlike(m, d) })
		switch {
		case d.field == "tags" && d.change == "removed" && d.effect == diff.None.String():
		case i < 0:
			merged = append(merged, d)
		case merged[i].change != anyChange:
			merged[i].change += ", " + d.change
		}
	}
	return merged
}

// withChange adds to text which changes the decision is about, unless it is about all.
func withChange(text string, d decision) string {
	if d.change == anyChange {
		return text
	}
	return text + " (" + d.change + ")"
}
