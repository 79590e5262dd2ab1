package desired

import "testing"

// These manifests are unusual, but kops accepts them.
func TestUnusualManifestsThatKopsAcceptsAreValid(t *testing.T) {
	const imageParameter = "ssm:/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id"
	renameSubnet := func(name string) []edit {
		return []edit{{"{name: utility-a,", "{name: " + name + ","}, {"[utility-a,", "[" + name + ","}}
	}

	for name, edits := range map[string][]edit{
		"subnets with capitals":        renameSubnet("Utility-subnetA"),
		"subnets with underscores":     renameSubnet("dev_k8s_pub_a"),
		"subnets with spaces and dots": renameSubnet("public 1.a"),
		"subnets whose range AWS says": existingSubnets,

		"groups with versions in their names":            {{"  name: nodes\n", "  name: nodes-1.34.2-a\n"}},
		"groups with underscores and capitals":           {{"  name: nodes\n", "  name: infra_Prod_k8s-node\n"}},
		"a control-plane group in two subnets of a zone": {{"subnets: [a]", "subnets: [a, utility-a]"}},
		"a group of API servers":                         {{"role: Node", "role: APIServer"}},

		"hard disks for data": {{"  minSize: 3\n", "  minSize: 3\n  volumes: [{device: /dev/xvdd, size: 500, type: st1}]\n"}},
		"images by parameter": {{"image: ami-0123456789abcdef0", "image: " + imageParameter}},
	} {
		t.Run(name, func(t *testing.T) { buildOne(t, edits...) })
	}
}
