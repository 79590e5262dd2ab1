package terraform

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"github.com/zclconf/go-cty/cty/gocty"

	"github.com/quorate/quorate/topology"
)

// A block is a resource, or a block nested in one. It records what has been read, so that the rest can be reported.
// A getter returns the zero value for an attribute that is missing, and records a problem for one that it cannot read.
type block struct {
	*config
	kind, label string
	path        string // as in aws_launch_template.metadata_options
	body        *hclsyntax.Body
	read        map[string]bool
	nested      []*block
}

func (b *block) address() string { return b.kind + "." + b.label }

func (b *block) markRead(names ...string) {
	if b.read == nil {
		b.read = map[string]bool{}
	}
	for _, name := range names {
		b.read[name] = true
	}
}

func (b *block) reportUnread() {
	if b.read == nil && b.path == b.kind {
		b.problems = append(b.problems, "the resource "+b.address())
		return
	}
	for name := range b.body.Attributes {
		if !b.read[name] {
			b.problems = append(b.problems, "the attribute "+b.path+"."+name)
		}
	}
	for _, nested := range b.body.Blocks {
		if !b.read[nested.Type] {
			b.problems = append(b.problems, "the block "+b.path+"."+nested.Type)
		}
	}
	for _, nested := range b.nested {
		nested.reportUnread()
	}
}

func (b *block) reportValue(name string) {
	b.problems = append(b.problems, fmt.Sprintf("the value of %s.%s in %s", b.path, name, b.label))
}

func (b *block) has(name string) bool { return b.body.Attributes[name] != nil }

// expression is nil for a missing attribute.
func (b *block) expression(name string) hclsyntax.Expression {
	b.markRead(name)
	if !b.has(name) {
		return nil
	}
	return b.body.Attributes[name].Expr
}

// blocks are the nested blocks of a type. Call it once for each type.
func (b *block) blocks(name string) (found []*block) {
	b.markRead(name)
	for _, nested := range b.body.Blocks {
		if nested.Type == name {
			found = append(found, &block{config: b.config, kind: b.kind, label: b.label, path: b.path + "." + name, body: nested.Body})
		}
	}
	b.nested = append(b.nested, found...)
	return found
}

// child is the only nested block of a type, or an empty one.
func (b *block) child(name string) *block {
	found := b.blocks(name)
	if len(found) > 1 {
		b.reportValue(name)
	}
	if len(found) == 0 {
		return &block{config: b.config, body: &hclsyntax.Body{}}
	}
	return found[0]
}

func (b *block) empty() bool { return len(b.body.Attributes)+len(b.body.Blocks) == 0 }

// evaluate converts a constant as Terraform does, so that "30" is a number.
func evaluate[T any](b *block, name string, e hclsyntax.Expression, wanted cty.Type) (result T) {
	if e == nil {
		return result
	}
	value, diagnostics := e.Value(nil)
	if diagnostics.HasErrors() {
		b.reportValue(name)
		return result
	}
	if value, err := convert.Convert(value, wanted); err != nil || gocty.FromCtyValue(value, &result) != nil {
		b.reportValue(name)
	}
	return result
}

func (b *block) text(name string) string {
	return evaluate[string](b, name, b.expression(name), cty.String)
}
func (b *block) number(name string) int {
	return evaluate[int](b, name, b.expression(name), cty.Number)
}
func (b *block) flag(name string) bool { return evaluate[bool](b, name, b.expression(name), cty.Bool) }

func (b *block) texts(name string) []string {
	return evaluate[[]string](b, name, b.expression(name), cty.List(cty.String))
}

func (b *block) tags() topology.Tags {
	return evaluate[map[string]string](b, "tags", b.expression("tags"), cty.Map(cty.String))
}

func (b *block) numberOr(name string, otherwise int) int {
	if !b.has(name) {
		return otherwise
	}
	return b.number(name)
}

// expect accepts an attribute that Quorate always applies with one value.
func (b *block) expect(name, value string) {
	if b.has(name) && b.text(name) != value {
		b.reportValue(name)
	}
}

// file is the content of the file that an attribute names: file("${path.module}/data/NAME").
func (b *block) file(name string) string {
	e := b.expression(name)
	if e == nil {
		return ""
	}
	if call, is := e.(*hclsyntax.FunctionCallExpr); is && len(call.Args) == 1 && (call.Name == "file" || call.Name == "filebase64") {
		path := evaluate[string](b, name, call.Args[0], cty.String)
		if content, found := b.Files[strings.TrimPrefix(path, "${path.module}/")]; found {
			return content
		}
	}
	b.reportValue(name)
	return ""
}

// target is the resource that an expression such as aws_vpc.example.id refers to; nil for another expression.
func (b *block) target(e hclsyntax.Expression) *block {
	if reference, is := e.(*hclsyntax.ScopeTraversalExpr); is && len(reference.Traversal) > 1 {
		if label, is := reference.Traversal[1].(hcl.TraverseAttr); is {
			return b.byAddress[reference.Traversal.RootName()+"."+label.Name]
		}
	}
	return nil
}

// kinds are those of the resource types that others refer to.
var kinds = map[string]topology.Kind{
	"aws_autoscaling_group": topology.KindAutoScalingGroup, "aws_egress_only_internet_gateway": topology.KindEgressOnlyGateway,
	"aws_eip": topology.KindElasticIP, "aws_elb": topology.KindClassicELB, "aws_iam_instance_profile": topology.KindInstanceProfile,
	"aws_iam_role": topology.KindIAMRole, "aws_internet_gateway": topology.KindInternetGateway, "aws_key_pair": topology.KindKeyPair,
	"aws_launch_template": topology.KindLaunchTemplate, "aws_lb": topology.KindLoadBalancer, "aws_lb_target_group": topology.KindTargetGroup,
	"aws_nat_gateway": topology.KindNATGateway, "aws_security_group": topology.KindSecurityGroup, "aws_sqs_queue": topology.KindQueue,
	"aws_subnet": topology.KindSubnet, "aws_vpc": topology.KindVPC, "aws_vpc_dhcp_options": topology.KindDHCPOptions,
}

// name is that of a resource in the topology, which is the name of kops's task.
func (b *block) name() string {
	switch {
	case b.kind == "aws_subnet":
		return subnetName(b)
	case b.kind == "aws_eip":
		return elasticIPName(b)
	case b.kind == "aws_key_pair":
		return b.text("key_name")
	case b.has("name") && b.kind != "aws_lb" && b.kind != "aws_elb":
		return b.text("name")
	}
	return b.tags()[topology.TagName]
}

// A sharedFunc resolves the id of a resource that exists already. Nil means that only the cluster's own resources are expected.
type sharedFunc func(id string) topology.Ref

func (b *block) resolve(name string, e hclsyntax.Expression, shared sharedFunc) topology.Ref {
	target := b.target(e)
	switch {
	case e == nil:
		return topology.Ref{}
	case target != nil && kinds[target.kind] != "":
		return topology.Ref{Kind: kinds[target.kind], Name: target.name()}
	case shared == nil:
		b.reportValue(name)
		return topology.Ref{}
	}
	return shared(evaluate[string](b, name, e, cty.String))
}

func (b *block) ref(name string, shared sharedFunc) topology.Ref {
	return b.resolve(name, b.expression(name), shared)
}

// refs are sorted.
func (b *block) refs(name string, shared sharedFunc) (refs []topology.Ref) {
	switch list := b.expression(name).(type) {
	case nil:
	case *hclsyntax.TupleConsExpr:
		for _, e := range list.Exprs {
			refs = append(refs, b.resolve(name, e, shared))
		}
	default:
		b.reportValue(name)
	}
	return topology.SortRefs(refs)
}

// byID names a shared resource by its id.
func byID(kind topology.Kind) sharedFunc {
	return func(id string) topology.Ref { return topology.Ref{Kind: kind, Name: id} }
}

// parsePrefix returns the zero value for a text that is no CIDR.
func parsePrefix(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text)
	return p.Masked()
}
