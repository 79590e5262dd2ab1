package terraform

import (
	"strings"
	"testing"
)

// volumeWith returns a valid volume with one more line.
func volumeWith(line string) string {
	return `
resource "aws_ebs_volume" "a" {
  size = 20
  tags = {Name = "a"}
  ` + line + `
}
`
}

// templateWith returns a launch template with one metadata option.
func templateWith(option string) string {
	return `
resource "aws_launch_template" "a" {
  metadata_options {
    ` + option + `
  }
}
`
}

func TestKnownTerraformIsConverted(t *testing.T) {
	if _, err := Convert(Input{Files: map[string]string{ConfigFile: volumeWith("")}}); err != nil {
		t.Error(err)
	}
}

// The inputs are what a future kops might write. Real kops output is converted in the tests of desired and test/kops.
func TestUnknownTerraformIsRejectedByName(t *testing.T) {
	for _, c := range []struct{ name, config, wantError string }{
		{
			name:      "an attribute",
			config:    volumeWith("multi_attach_enabled = true"),
			wantError: "the attribute aws_ebs_volume.multi_attach_enabled",
		},
		{
			name:      "a block",
			config:    volumeWith("timeouts {}"),
			wantError: "the block aws_ebs_volume.timeouts",
		},
		{
			name:      "an expression",
			config:    volumeWith("iops = local.iops"),
			wantError: "the value of aws_ebs_volume.iops in a",
		},
		{
			name:      "a type of resource",
			config:    `resource "aws_placement_group" "a" {}`,
			wantError: "the resource aws_placement_group.a",
		},
		{
			name: "a route of an unknown table",
			config: `
resource "aws_route_table" "a" {}
resource "aws_route" "b" {
  route_table_id         = "rtb-1"
  destination_cidr_block = "::/0"
}
`,
			wantError: "the attribute aws_route.destination_cidr_block",
		},
		{
			name:      "a module",
			config:    `module "a" {}`,
			wantError: "the Terraform block module",
		},
		{
			name:      "an attribute in a block",
			config:    templateWith("instance_tags = true"),
			wantError: "the attribute aws_launch_template.metadata_options.instance_tags",
		},
		{
			name:      "a value in a block",
			config:    templateWith(`http_endpoint = "disabled"`),
			wantError: "the value of aws_launch_template.metadata_options.http_endpoint",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Convert(Input{Files: map[string]string{ConfigFile: c.config}})
			if err == nil || !strings.Contains(err.Error(), c.wantError) {
				t.Errorf("error = %v, want one with %q", err, c.wantError)
			}
		})
	}
}
