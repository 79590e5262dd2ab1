package kopsspec

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"
	kopsyaml "sigs.k8s.io/yaml"
)

// kops reads YAML 1.1, in which on is a boolean and 0644 is 420. Its parser reports no positions, so another one reads the
// structure of a document, and this file asks kops's parser what each scalar means. See docs/adr/manifest-parsing.md.

// mayBeTyped matches every unquoted scalar that could be null, a boolean or a number, and some strings.
var mayBeTyped = regexp.MustCompile(`^(?i:|~|[ynotf][a-z]{0,4}|[0-9]|[-+.0-9][-+.\w]+)$`)

// mergeKey merges other mappings into the one that has it.
const mergeKey = "<<"

// typedSource returns a scalar as one line of YAML. It returns false if the scalar can only be a string.
func typedSource(n *yaml.Node) (string, bool) {
	if n.Style&yaml.TaggedStyle == 0 {
		isPlain := n.Style == 0 && n.Tag != "!"
		return n.Value, isPlain && mayBeTyped.MatchString(n.Value)
	}

	switch tag := n.ShortTag(); tag {
	case "!!null", "!!bool", "!!int", "!!float", "!!binary", "!!timestamp":
		return tag + " " + strconv.Quote(n.Value), true
	default:
		return "", false
	}
}

// resolveScalar returns what kops reads for a scalar: nil, or a bool, int64, uint64, float64 or string.
func (e *expander) resolveScalar(n *yaml.Node) (any, error) {
	source, isTyped := typedSource(n)
	if !isTyped {
		return storableText(n.Value)
	}

	entry, err := e.parseEntry("value", source)
	if err != nil {
		return nil, err
	}

	switch scalar := entry["value"].(type) {
	case json.Number:
		return parseNumber(scalar)
	case string:
		return storableText(scalar)
	default:
		return scalar, nil
	}
}

// resolveKey returns what kops reads for the key of a mapping, such as "true" for on.
func (e *expander) resolveKey(n *yaml.Node) (string, error) {
	if n.Kind != yaml.ScalarNode {
		return "", errors.New("a key must be a plain name, not a list or a mapping")
	}
	if e.ownFile {
		return n.Value, nil
	}

	key := n.Value
	if source, isTyped := typedSource(n); isTyped {
		entry, err := e.parseEntry(source, "")
		if err != nil {
			return "", err
		}
		key = slices.Collect(maps.Keys(entry))[0]
	}

	// kops would store this key without quotes, and later read fields that nobody has checked.
	if key == mergeKey {
		return "", errors.New(`kops cannot store a key named "<<"; to merge mappings, write it without quotes`)
	}
	return storableText(key)
}

// parseEntry runs kops's parser on a mapping with one entry. It caches the result, because aliases can repeat a scalar often.
func (e *expander) parseEntry(key, value string) (map[string]any, error) {
	source := "? " + key + "\n: " + value
	if entry, isCached := e.entries[source]; isCached {
		return entry, nil
	}

	var entry map[string]any
	if err := kopsyaml.Unmarshal([]byte(source), &entry, useNumber); err != nil {
		return nil, errUnreadable // the parser's message would quote the value, which may be secret
	}

	if e.entries == nil {
		e.entries = map[string]map[string]any{}
	}
	e.entries[source] = entry
	return entry, nil
}

var errUnreadable = errors.New("kops cannot read this; if it is text, put it in quotes, without a tag")

func useNumber(d *json.Decoder) *json.Decoder {
	d.UseNumber()
	return d
}

// parseNumber prefers the integer types, because a float64 would round a large integer.
func parseNumber(number json.Number) (any, error) {
	if n, err := number.Int64(); err == nil {
		return n, nil
	}
	if n, err := strconv.ParseUint(number.String(), 10, 64); err == nil {
		return n, nil
	}
	return number.Float64()
}

// storableText returns text, or an error if it does not survive kops's state store. To write YAML, kops parses its own JSON as
// YAML, which rejects or alters the control characters that JSON leaves unescaped.
func storableText(text string) (string, error) {
	for _, r := range text {
		isControl := r >= 0x7f && r <= 0x9f
		if isControl || r == 0xfffe || r == 0xffff {
			return "", fmt.Errorf("kops cannot store the character %U; remove it", r)
		}
	}
	return text, nil
}
