package terraform

import (
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/quorate/quorate/internal/topology"
)

// referencedKinds maps each Terraform resource type that other resources refer to, to its kind in the topology.
var referencedKinds = map[string]topology.Kind{
	"aws_autoscaling_group":            topology.KindAutoScalingGroup,
	"aws_egress_only_internet_gateway": topology.KindEgressOnlyGateway,
	"aws_eip":                          topology.KindElasticIP,
	"aws_elb":                          topology.KindClassicELB,
	"aws_iam_instance_profile":         topology.KindInstanceProfile,
	"aws_iam_role":                     topology.KindIAMRole,
	"aws_internet_gateway":             topology.KindInternetGateway,
	"aws_key_pair":                     topology.KindKeyPair,
	"aws_launch_template":              topology.KindLaunchTemplate,
	"aws_lb":                           topology.KindLoadBalancer,
	"aws_lb_target_group":              topology.KindTargetGroup,
	"aws_nat_gateway":                  topology.KindNATGateway,
	"aws_security_group":               topology.KindSecurityGroup,
	"aws_sqs_queue":                    topology.KindQueue,
	"aws_subnet":                       topology.KindSubnet,
	"aws_vpc":                          topology.KindVPC,
	"aws_vpc_dhcp_options":             topology.KindDHCPOptions,
}

// A sharedResolver returns the reference for the ID of an existing resource. A nil resolver means that only references to the
// cluster's own resources are supported.
type sharedResolver func(id string) topology.Ref

// byID returns a resolver that uses the ID of an existing resource as its name.
func byID(kind topology.Kind) sharedResolver {
	return func(id string) topology.Ref { return topology.Ref{Kind: kind, Name: id} }
}

func (b *block) refAttr(name string, shared sharedResolver) topology.Ref {
	return b.resolveRef(name, b.expression(name), shared)
}

// refsAttr returns the references in a list attribute, sorted.
func (b *block) refsAttr(name string, shared sharedResolver) []topology.Ref {
	expression := b.expression(name)
	if expression == nil {
		return nil
	}

	list, ok := expression.(*hclsyntax.TupleConsExpr)
	if !ok {
		b.reportUnsupportedValue(name)
		return nil
	}

	var refs []topology.Ref
	for _, item := range list.Exprs {
		refs = append(refs, b.resolveRef(name, item, shared))
	}
	return topology.SortRefs(refs)
}

// resolveRef converts an expression in the attribute name to a reference. The expression is either a Terraform reference, or a
// literal ID that shared resolves.
func (b *block) resolveRef(name string, expression hclsyntax.Expression, shared sharedResolver) topology.Ref {
	target := b.referencedBlock(expression)
	switch {
	case expression == nil:
		return topology.Ref{}
	case target != nil && referencedKinds[target.resourceType] != "":
		return topology.Ref{Kind: referencedKinds[target.resourceType], Name: target.resourceName()}
	case shared == nil:
		b.reportUnsupportedValue(name)
		return topology.Ref{}
	}
	return shared(evaluateConstant[string](b, name, expression, cty.String))
}

// referencedBlock returns the resource that an expression such as aws_vpc.example.id refers to, or nil for any other expression.
func (b *block) referencedBlock(expression hclsyntax.Expression) *block {
	reference, ok := expression.(*hclsyntax.ScopeTraversalExpr)
	if !ok || len(reference.Traversal) < 2 {
		return nil
	}

	label, ok := reference.Traversal[1].(hcl.TraverseAttr)
	if !ok {
		return nil
	}
	return b.byAddress[reference.Traversal.RootName()+"."+label.Name]
}

// resourceName returns the resource's name in the topology, which is the name of its kops task.
func (b *block) resourceName() string {
	// The name attribute of a load balancer is shortened and hashed, so its task's name is only in its tags.
	isLoadBalancer := b.resourceType == "aws_lb" || b.resourceType == "aws_elb"

	switch {
	case b.resourceType == "aws_subnet":
		return b.subnetRef(subnetSpecOf(b)).Name
	case b.resourceType == "aws_eip":
		return elasticIPName(b)
	case b.resourceType == "aws_key_pair":
		return b.stringAttr("key_name")
	case b.hasAttr("name") && !isLoadBalancer:
		return b.stringAttr("name")
	}
	return b.tags()[topology.TagName]
}
