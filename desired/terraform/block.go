package terraform

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"github.com/zclconf/go-cty/cty/gocty"

	"github.com/quorate/quorate/internal/topology"
)

// A block is a Terraform resource, or a block nested in one. It records which attributes have been read, so that the others can
// be reported as unsupported. Getters return the zero value for a missing attribute, and record a problem for an invalid one.
type block struct {
	*config
	resourceType, label string
	path                string // as in aws_launch_template.metadata_options
	body                *hclsyntax.Body
	read                map[string]bool
	nested              []*block
}

func (b *block) address() string { return b.resourceType + "." + b.label }

func (b *block) markRead(names ...string) {
	if b.read == nil {
		b.read = map[string]bool{}
	}
	for _, name := range names {
		b.read[name] = true
	}
}

// reportUnread records a problem for each attribute and nested block that no converter has read, or a single problem if the
// whole resource is unread.
func (b *block) reportUnread() {
	if b.read == nil && b.path == b.resourceType {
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

func (b *block) reportUnsupportedValue(name string) {
	b.problems = append(b.problems, fmt.Sprintf("the value of %s.%s in %s", b.path, name, b.label))
}

func (b *block) hasAttr(name string) bool { return b.body.Attributes[name] != nil }

// expression marks an attribute as read and returns its expression, or nil if it is missing.
func (b *block) expression(name string) hclsyntax.Expression {
	b.markRead(name)
	if !b.hasAttr(name) {
		return nil
	}
	return b.body.Attributes[name].Expr
}

// nestedBlocks returns the nested blocks of a type. Call it only once per type, because each call tracks its reads separately.
func (b *block) nestedBlocks(name string) (found []*block) {
	b.markRead(name)
	for _, nested := range b.body.Blocks {
		if nested.Type == name {
			found = append(found, &block{
				config:       b.config,
				resourceType: b.resourceType,
				label:        b.label,
				path:         b.path + "." + name,
				body:         nested.Body,
			})
		}
	}
	b.nested = append(b.nested, found...)
	return found
}

// nestedBlock returns the single nested block of a type, or an empty block if there is none. More than one is a problem.
func (b *block) nestedBlock(name string) *block {
	found := b.nestedBlocks(name)
	if len(found) > 1 {
		b.reportUnsupportedValue(name)
	}
	if len(found) == 0 {
		return &block{config: b.config, body: &hclsyntax.Body{}}
	}
	return found[0]
}

func (b *block) isEmpty() bool { return len(b.body.Attributes)+len(b.body.Blocks) == 0 }

// evaluateConstant converts a constant expression as Terraform does, so that "30" is a valid number. name is the attribute to
// report if that fails.
func evaluateConstant[T any](b *block, name string, expression hclsyntax.Expression, wanted cty.Type) (result T) {
	if expression == nil {
		return result
	}

	value, diagnostics := expression.Value(nil)
	if diagnostics.HasErrors() {
		b.reportUnsupportedValue(name)
		return result
	}

	converted, err := convert.Convert(value, wanted)
	if err != nil {
		b.reportUnsupportedValue(name)
		return result
	}
	if err := gocty.FromCtyValue(converted, &result); err != nil {
		b.reportUnsupportedValue(name)
	}
	return result
}

func (b *block) stringAttr(name string) string {
	return evaluateConstant[string](b, name, b.expression(name), cty.String)
}

func (b *block) intAttr(name string) int {
	return evaluateConstant[int](b, name, b.expression(name), cty.Number)
}

func (b *block) boolAttr(name string) bool {
	return evaluateConstant[bool](b, name, b.expression(name), cty.Bool)
}

func (b *block) stringsAttr(name string) []string {
	return evaluateConstant[[]string](b, name, b.expression(name), cty.List(cty.String))
}

func (b *block) tags() topology.Tags {
	return evaluateConstant[map[string]string](b, "tags", b.expression("tags"), cty.Map(cty.String))
}

func (b *block) intAttrOr(name string, otherwise int) int {
	if !b.hasAttr(name) {
		return otherwise
	}
	return b.intAttr(name)
}

// expectValue records a problem if the attribute is set to anything but value, the only one that Quorate applies.
func (b *block) expectValue(name, value string) {
	if b.hasAttr(name) && b.stringAttr(name) != value {
		b.reportUnsupportedValue(name)
	}
}

// fileAttr returns the content of the file that an attribute names, as in file("${path.module}/data/NAME").
func (b *block) fileAttr(name string) string {
	expression := b.expression(name)
	if expression == nil {
		return ""
	}

	call, isCall := expression.(*hclsyntax.FunctionCallExpr)
	readsFile := isCall && (call.Name == "file" || call.Name == "filebase64")
	if readsFile && len(call.Args) == 1 {
		path := evaluateConstant[string](b, name, call.Args[0], cty.String)
		if content, found := b.Files[strings.TrimPrefix(path, "${path.module}/")]; found {
			return content
		}
	}

	b.reportUnsupportedValue(name)
	return ""
}
