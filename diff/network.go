package diff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/lists"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/yamldoc"
)

// datapathSettings has the fields of each network plugin that decide how a packet travels between nodes: its addresses, routes,
// encapsulation, encryption and size, and the identity that it carries. Nodes that disagree on one may drop each other's packets.
//
// Each field maps to the value that applies if the completed cluster spec lacks it, so that spelling out a default asks for nothing.
// Fields that kops's addons do not read, such as Calico's crossSubnet, are left out.
var datapathSettings = map[string]map[string]string{
	"amazonvpc": {
		"env.AWS_VPC_ENI_MTU":                    "9001",
		"env.AWS_VPC_K8S_CNI_CUSTOM_NETWORK_CFG": "false",
		"env.AWS_VPC_K8S_CNI_EXCLUDE_SNAT_CIDRS": "",
		"env.AWS_VPC_K8S_CNI_EXTERNALSNAT":       "false",
		"env.AWS_VPC_K8S_CNI_VETHPREFIX":         "eni",
		"env.ENABLE_POD_ENI":                     "false",
		"env.POD_MTU":                            "",
		"env.POD_SECURITY_GROUP_ENFORCING_MODE":  "strict",
	},
	"calico": {
		"awsSrcDstCheck":          "Disable",
		"bpfEnabled":              "false",
		"bpfExternalServiceMode":  "Tunnel",
		"encapsulationMode":       "ipip",
		"ipipMode":                "CrossSubnet",
		"ipv4AutoDetectionMethod": "first-found",
		"ipv6AutoDetectionMethod": "",
		"mtu":                     "0",
		"vxlanMode":               "CrossSubnet",
		"wireguardEnabled":        "false",
	},
	"canal": {"disableFlannelForwardRules": "false", "mtu": ""},
	"cilium": {
		"IPTablesRulesNoinstall":   "false",
		"autoDirectNodeRoutes":     "false",
		"chainingMode":             "",
		"clusterID":                "0",
		"clusterName":              "default",
		"disableMasquerade":        "false",
		"enableBPFMasquerade":      "false",
		"enableEncryption":         "false",
		"enableNodePort":           "false",
		"enableRemoteNodeIdentity": "true",
		"encryptionType":           "ipsec",
		"identityAllocationMode":   "crd",
		"ipam":                     "kubernetes",
		"nodeEncryption":           "false",
		"tunnel":                   "vxlan",
	},
	"cni":     {"usesSecondaryIP": "false"},
	"flannel": {"backend": ""},
	"kindnet": {"masquerade.enabled": "true", "masquerade.nonMasqueradeCIDRs": "", "nat64": "false"},
}

// ciliumDatapathWords find the same kind of setting among the keys of Cilium's extraConfig, which are not in kops's schema.
var ciliumDatapathWords = []string{
	"bpf-lb-dsr", "bpf-lb-mode", "chaining", "cluster-id", "cluster-name", "cluster-pool", "datapath-mode", "devices", "enable-ipv4",
	"enable-ipv6", "encrypt", "identity-allocation", "ipam", "ipsec", "kube-proxy-replacement", "masq", "mtu", "routes", "routing",
	"tunnel", "underlay", "wireguard",
}

// networkChange forbids another network plugin in the completed cluster spec, or another datapath of the same one, until
// confirmNetworkSwitch allows it. All settings make up one change, so that a commit needs one confirmation.
func networkChange(want, have string) []FieldChange {
	field := newSettingChange("spec.networking", NetworkPlugin(want), NetworkPlugin(have))
	if field.Have == "" { // the planner refuses to roll nodes with an unknown spec
		return nil
	}

	if field.Want == field.Have {
		field.Want, field.Have = describeDatapathChange(field.Want, want, have)
	}
	if field.Want == field.Have {
		return nil
	}

	field.Refuse(condition.Of(condition.NetworkIsCut))
	return []FieldChange{field}
}

// describeDatapathChange returns the plugin with the settings that differ, as in "cilium with tunnel: vxlan". The two texts are equal
// if none does.
func describeDatapathChange(plugin, wantSpec, haveSpec string) (want, have string) {
	wanted := readDatapath(plugin, wantSpec)
	applied := readDatapath(plugin, haveSpec)

	var after, before []string
	for _, name := range lists.UnionKeys(wanted, applied) {
		if wanted[name] != applied[name] {
			after = append(after, name+": "+cmp.Or(wanted[name], "unset"))
			before = append(before, name+": "+cmp.Or(applied[name], "unset"))
		}
	}

	describe := func(settings []string) string {
		return printable.Line(plugin + " with " + strings.Join(settings, ", "))
	}
	return describe(after), describe(before)
}

// readDatapath returns the values of a plugin's [datapathSettings] in a completed cluster spec.
func readDatapath(plugin, completedSpec string) map[string]string {
	spec := yamldoc.Value(yamldoc.ParseMap(completedSpec), "spec", "networking", plugin)
	free := readFreeSettings(plugin, completedSpec)

	values := map[string]string{}
	for name, fallback := range datapathSettings[plugin] {
		values[name] = fallback
		if value := yamldoc.Value(spec, strings.Split(name, ".")...); value != nil {
			values[name] = fmt.Sprint(value)
		}
	}

	for _, variable := range free.Env {
		if _, matters := values["env."+variable.Name]; matters {
			values["env."+variable.Name] = variable.Value
		}
	}
	for key, value := range free.ExtraConfig {
		if slices.ContainsFunc(ciliumDatapathWords, func(word string) bool { return strings.Contains(key, word) }) {
			values["extraConfig."+key] = value
		}
	}
	return values
}

// freeSettings are the settings of a network plugin whose names the user chooses.
type freeSettings struct {
	Env         []struct{ Name, Value string }
	ExtraConfig map[string]string
}

func readFreeSettings(plugin, completedSpec string) freeSettings {
	var cluster struct {
		Spec struct{ Networking map[string]freeSettings }
	}
	if err := yaml.Unmarshal([]byte(completedSpec), &cluster); err != nil {
		return freeSettings{} // kops could not read such a spec either
	}
	return cluster.Spec.Networking[plugin]
}

// NetworkPlugin returns the name of the network plugin in a completed cluster spec, or "" if that is missing or damaged.
func NetworkPlugin(completedSpec string) string {
	plugins, _ := yamldoc.Value(yamldoc.ParseMap(completedSpec), "spec", "networking").(map[string]any)
	return strings.Join(slices.Sorted(maps.Keys(plugins)), " and ")
}

// confirmNetworkSwitch allows the field changes that interrupt the pod network if the user has confirmed them. Otherwise it
// replaces their reason with one that says how to confirm.
func (p Policy) confirmNetworkSwitch(fields []FieldChange) {
	for i, f := range fields {
		if !f.Reason.Is(condition.NetworkIsCut) || p.ConfirmNetwork == nil {
			continue
		}

		id, confirmed := p.ConfirmNetwork(f.Have, f.Want)
		if confirmed {
			fields[i].Effect = InPlace
		} else {
			fields[i].Reason = condition.Of(condition.NetworkWouldBeCut, "confirm", id, "old", f.Have)
		}
	}
}
