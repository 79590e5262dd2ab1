package kopsspec

import (
	"math"
	"regexp"
	"time"

	"go.yaml.in/yaml/v4"
)

// checkScalar returns v as the schema's scalar type, accepting what kops's own decoder accepts. Otherwise it adds an error that
// says what was expected, and returns nil.
func (c *checker) checkScalar(v *value, s *schema, path string) any {
	got, ok := v.parseScalar(s.scalar)
	switch {
	case ok && v.kind == yaml.ScalarNode:
		return got
	case s.scalar == "string" && v.plain:
		c.errorf(v, path, "expected a string, found %s; put it in quotes", v.describe())
	default:
		c.errorf(v, path, "expected %s, found %s", describeType(s.scalar), v.describe())
	}
	return nil
}

// parseScalar converts v to the named scalar type, such as "string", "duration" or "int32", and reports whether v is valid for
// that type.
func (v *value) parseScalar(typ string) (any, bool) {
	switch typ {
	case "text": // like "string", but unquoted numbers and booleans are accepted too
		return v.text, true
	case "string":
		return v.text, v.isString()
	case "bool":
		b, isBool := v.scalar.(bool)
		return b, isBool
	case "duration":
		_, err := time.ParseDuration(v.text)
		return v.text, err == nil && v.isString()
	case "quantity":
		return v.scalar, v.isNumber() || quantitySyntax.MatchString(v.text)
	case "float64":
		return v.scalar, v.isNumber()
	case "intOrString":
		if n, ok := v.parseInt("int32"); ok {
			return n, true
		}
		return v.text, v.isString()
	}
	return v.parseInt(typ)
}

func (v *value) isString() bool {
	_, is := v.scalar.(string)
	return is
}

func (v *value) isNumber() bool {
	switch v.scalar.(type) {
	case int64, uint64, float64:
		return true
	}
	return false
}

// integerBits has the size in bits of each integer type. A negative size marks an unsigned type.
var integerBits = map[string]int{
	"int":    64,
	"int8":   8,
	"int16":  16,
	"int32":  32,
	"int64":  64,
	"uint8":  -8,
	"uint16": -16,
	"uint32": -32,
}

// parseInt returns v as an int64, and reports whether it is an integer in the range of the named Go type.
func (v *value) parseInt(typ string) (any, bool) {
	bits, known := integerBits[typ]
	n, isInteger := v.scalar.(int64)
	if !known || !isInteger {
		return nil, false
	}

	if bits < 0 {
		return n, n >= 0 && n < 1<<-bits
	}
	largest := int64(math.MaxInt64) >> (64 - bits)
	return n, n >= -largest-1 && n <= largest
}

// quantitySyntax matches a Kubernetes quantity: a decimal number with an optional binary, decimal or exponent suffix.
var quantitySyntax = regexp.MustCompile(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$`)

// describeType returns a phrase for a scalar type, to follow "expected" in an error message.
func describeType(typ string) string {
	switch typ {
	case "string", "text":
		return "a string"
	case "bool":
		return "true or false"
	case "duration":
		return "a duration such as 48h20m"
	case "quantity":
		return "a quantity such as 100m or 64Mi"
	case "float64":
		return "a number"
	case "intOrString":
		return "a whole number or a percentage such as 25%"
	}
	return "a whole number (" + typ + ")"
}

// plainValue converts v to Go maps, slices and scalars without a schema.
func plainValue(v *value) any {
	switch v.kind {
	case yaml.MappingNode:
		object := map[string]any{}
		for _, f := range v.fields {
			object[f.key] = plainValue(f.value)
		}
		return object
	case yaml.SequenceNode:
		list := make([]any, len(v.items))
		for i, item := range v.items {
			list[i] = plainValue(item)
		}
		return list
	}
	return v.scalar
}
