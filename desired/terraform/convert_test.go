package terraform

import (
	"strings"
	"testing"
)

// The inputs are what a future kops might write. Real kops output is converted in the tests of desired and test/kops.
func TestUnknownTerraformIsRejectedByName(t *testing.T) {
	const volume = "resource \"aws_ebs_volume\" \"a\" {\n  size = 20\n  tags = {Name = \"a\"}\n%s}\n"
	for want, config := range map[string]string{
		"": strings.Replace(volume, "%s", "", 1),
		"the attribute aws_ebs_volume.multi_attach_enabled":                strings.Replace(volume, "%s", "  multi_attach_enabled = true\n", 1),
		"the block aws_ebs_volume.timeouts":                                strings.Replace(volume, "%s", "  timeouts {\n  }\n", 1),
		"the value of aws_ebs_volume.iops in a":                            strings.Replace(volume, "%s", "  iops = local.iops\n", 1),
		"the resource aws_placement_group.a":                               "resource \"aws_placement_group\" \"a\" {\n}\n",
		"the attribute aws_route.destination_cidr_block":                   "resource \"aws_route_table\" \"a\" {\n}\nresource \"aws_route\" \"b\" {\n  route_table_id = \"rtb-1\"\n  destination_cidr_block = \"::/0\"\n}\n",
		"the Terraform block module":                                       "module \"a\" {\n}\n",
		"the attribute aws_launch_template.metadata_options.instance_tags": "resource \"aws_launch_template\" \"a\" {\n  metadata_options {\n    instance_tags = true\n  }\n}\n",
		"the value of aws_launch_template.metadata_options.http_endpoint":  "resource \"aws_launch_template\" \"a\" {\n  metadata_options {\n    http_endpoint = \"disabled\"\n  }\n}\n",
	} {
		_, err := Convert(Input{Files: map[string]string{ConfigFile: config}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}
