package terraform

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"github.com/quorate/quorate/internal/topology"
)

// ConfigFile is the name of the Terraform configuration file that kops writes.
const ConfigFile = "kubernetes.tf"

// Input is the output of one kops run, with the context that is needed to convert it.
type Input struct {
	// Files are what kops wrote, by their path below --out: [ConfigFile] and data/….
	Files     map[string]string
	Manifests Manifests
	// Account is the id of the AWS account.
	Account string
	// Images are the names of images by their AMI id, for groups whose manifest names none.
	Images map[string]string
}

// Output is everything that kops would create.
type Output struct {
	// Topology has the AWS resources. Its launch templates have no user data.
	Topology topology.Topology
	// UserData is by the name of the launch template.
	UserData map[string]string
	Objects  []Object
}

// An Object is a file in S3.
type Object struct {
	// URL is s3://BUCKET/KEY.
	URL     string
	Content string
	Public  bool
}

// converters has the converter for each Terraform resource type. A type that belongs to another resource, such as aws_route, is
// read by that resource's converter.
var converters = map[string]func(*block) topology.Resource{
	"aws_autoscaling_group":               convertAutoScalingGroup,
	"aws_autoscaling_lifecycle_hook":      convertLifecycleHook,
	"aws_cloudwatch_event_rule":           convertEventRule,
	"aws_ebs_volume":                      convertVolume,
	"aws_egress_only_internet_gateway":    convertEgressOnlyGateway,
	"aws_eip":                             convertElasticIP,
	"aws_elb":                             convertClassicELB,
	"aws_iam_instance_profile":            convertInstanceProfile,
	"aws_iam_openid_connect_provider":     convertOIDCProvider,
	"aws_iam_role":                        convertIAMRole,
	"aws_internet_gateway":                convertInternetGateway,
	"aws_key_pair":                        convertKeyPair,
	"aws_launch_template":                 convertLaunchTemplate,
	"aws_lb":                              convertLoadBalancer,
	"aws_lb_listener":                     convertListener,
	"aws_lb_target_group":                 convertTargetGroup,
	"aws_nat_gateway":                     convertNATGateway,
	"aws_route_table":                     convertRouteTable,
	"aws_security_group":                  convertSecurityGroup,
	"aws_security_group_rule":             convertSecurityGroupRule,
	"aws_sqs_queue":                       convertQueue,
	"aws_subnet":                          convertSubnet,
	"aws_vpc":                             convertVPC,
	"aws_vpc_dhcp_options":                convertDHCPOptions,
	"aws_vpc_ipv4_cidr_block_association": convertVPCCIDR,
}

// A config is a parsed Terraform configuration, with the results of its conversion so far.
type config struct {
	Input
	resources []*block
	byAddress map[string]*block
	converted map[topology.Ref]topology.Resource
	userData  map[string]string
	problems  []string
}

// Convert converts kops's Terraform output. The error names every resource type and attribute that this package does not
// support.
func Convert(input Input) (Output, error) {
	c := &config{
		Input:     input,
		byAddress: map[string]*block{},
		converted: map[topology.Ref]topology.Resource{},
		userData:  map[string]string{},
	}
	if err := c.parse(); err != nil {
		return Output{}, err
	}

	output := Output{UserData: c.userData}
	c.addSharedVPC()
	c.addSharedSubnets()
	for _, resource := range c.resources {
		switch resource.resourceType {
		case "aws_s3_object":
			output.Objects = append(output.Objects, convertObject(resource))
		case "aws_route53_record", "aws_route53_zone_association":
			checkDNS(resource)
		default:
			if convert := converters[resource.resourceType]; convert != nil {
				c.addResource(convert(resource))
			}
		}
	}

	// This needs a pass of its own, because a converter also reads the resources that refer to its own.
	for _, resource := range c.resources {
		resource.reportUnread()
	}
	if len(c.problems) > 0 {
		slices.Sort(c.problems)
		return Output{}, fmt.Errorf("this version of Quorate cannot apply %s; update Quorate, or use an older kops",
			strings.Join(slices.Compact(c.problems), ", "))
	}

	converted, err := topology.New(slices.Collect(maps.Values(c.converted))...)
	if err != nil {
		return Output{}, fmt.Errorf("combine the resources of the Terraform output: %w", err)
	}
	output.Topology = converted
	return output, nil
}

// addResource adds a resource unless its reference exists already, and returns the reference. Duplicates are normal, because an
// existing resource that the cluster does not own is added wherever something refers to it.
func (c *config) addResource(r topology.Resource) topology.Ref {
	if _, exists := c.converted[r.Ref()]; !exists {
		c.converted[r.Ref()] = r
	}
	return r.Ref()
}

// escapeTemplates disables HCL interpolation. kops does not escape ${ in tags, and uses it itself only for path.module.
var escapeTemplates = strings.NewReplacer("${", "$${", "%{", "%%{")

// inertBlocks are the types of top-level blocks that create nothing.
var inertBlocks = []string{"data", "locals", "output", "provider", "terraform"}

// parse parses ConfigFile into c.resources and c.byAddress.
func (c *config) parse() error {
	text, found := c.Files[ConfigFile]
	if !found {
		return errors.New("kops wrote no " + ConfigFile)
	}
	if value, found := c.Manifests.findUnescaped(text); found {
		return fmt.Errorf("the value %.60q cannot be passed to AWS; remove its quotation marks", value)
	}

	file, diagnostics := hclsyntax.ParseConfig([]byte(escapeTemplates.Replace(text)), ConfigFile, hcl.InitialPos)
	if diagnostics.HasErrors() {
		return fmt.Errorf("parse kops's Terraform output: %w; check tags and ARNs for line breaks and backslashes", diagnostics)
	}

	for _, b := range file.Body.(*hclsyntax.Body).Blocks {
		switch {
		case b.Type == "resource" && len(b.Labels) == 2:
			resource := &block{
				config:       c,
				resourceType: b.Labels[0],
				label:        b.Labels[1],
				path:         b.Labels[0],
				body:         b.Body,
			}
			c.resources = append(c.resources, resource)
			c.byAddress[resource.address()] = resource
		case !slices.Contains(inertBlocks, b.Type):
			c.problems = append(c.problems, "the Terraform block "+b.Type)
		}
	}
	return nil
}

// findReferrers returns the resources of a type whose attribute refers to target.
func (c *config) findReferrers(resourceType, attribute string, target *block) (found []*block) {
	for _, b := range c.resources {
		if b.resourceType == resourceType && b.referencedBlock(b.expression(attribute)) == target {
			found = append(found, b)
		}
	}
	return found
}

// labelOf returns the Terraform label that kops derives from the name of a kops task.
func labelOf(task string) string {
	if task != "" && task[0] >= '0' && task[0] <= '9' {
		task = "prefix_" + task
	}
	return strings.NewReplacer(".", "-", "/", "--", ":", "_").Replace(task)
}

func sortedCopy(list []string) []string { return slices.Sorted(slices.Values(list)) }
