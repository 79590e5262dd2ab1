package kopsspec

import (
	"fmt"
	"math"
	"regexp"
	"time"

	"go.yaml.in/yaml/v4"
)

// A value is a YAML value with its aliases and merge keys expanded. The rest of the package uses values instead of the parser's
// nodes, so that the cost of expansion is bounded in one place.
type value struct {
	line, column int
	kind         yaml.Kind // ScalarNode, SequenceNode or MappingNode
	scalar       any       // what kops reads for a scalar; see [expander.resolveScalar]
	plain        bool      // a scalar written without quotes
	block        bool      // a scalar written below | or >
	text         string
	fields       []field
	items        []*value
}

// A field is an entry of a mapping. Its position is that of the key.
type field struct {
	key          string
	line, column int
	value        *value
}

func (v *value) isNull() bool { return v.kind == yaml.ScalarNode && v.scalar == nil }

// get returns the value of a key in a mapping, or nil if there is none.
func (v *value) get(key string) *value {
	for _, f := range v.fields {
		if f.key == key {
			return f.value
		}
	}
	return nil
}

// lookup returns the value at a path of nested keys. If a key is missing it returns an empty value, never nil.
func (v *value) lookup(keys ...string) *value {
	for _, key := range keys {
		if v = v.get(key); v == nil {
			return &value{}
		}
	}
	return v
}

// describe returns a phrase for error messages, such as "a list" or "the number 3".
func (v *value) describe() string {
	switch v.kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	}

	switch v.scalar.(type) {
	case bool:
		return "the boolean " + truncate(v.text)
	case int64, uint64, float64:
		return "the number " + truncate(v.text)
	}
	return fmt.Sprintf("the text %q", truncate(v.text))
}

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
	_, ok := v.scalar.(string)
	return ok
}

func (v *value) isNumber() bool {
	switch v.scalar.(type) {
	case int64, uint64, float64:
		return true
	}
	return false
}

// integerRanges has the smallest and the largest value of each integer type.
var integerRanges = map[string]struct{ min, max int64 }{
	"int":    {min: math.MinInt64, max: math.MaxInt64},
	"int8":   {min: math.MinInt8, max: math.MaxInt8},
	"int16":  {min: math.MinInt16, max: math.MaxInt16},
	"int32":  {min: math.MinInt32, max: math.MaxInt32},
	"int64":  {min: math.MinInt64, max: math.MaxInt64},
	"uint8":  {max: math.MaxUint8},
	"uint16": {max: math.MaxUint16},
	"uint32": {max: math.MaxUint32},
}

// parseInt returns v as an int64, and reports whether it is an integer in the range of the named Go type.
func (v *value) parseInt(typ string) (any, bool) {
	limits, known := integerRanges[typ]
	n, isInteger := v.scalar.(int64)
	if !known || !isInteger {
		return nil, false
	}
	return n, n >= limits.min && n <= limits.max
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
