package rendering

import (
	"encoding/json"
	"strings"

	"sigs.k8s.io/yaml"
)

// An object is a YAML document.
type object map[string]any

// parseObject parses YAML, and returns nil if the text is not a mapping. Numbers stay json.Number, so that their digits are
// kept.
func parseObject(text string) object {
	useNumber := func(decoder *json.Decoder) *json.Decoder {
		decoder.UseNumber()
		return decoder
	}

	var parsed object
	if err := yaml.Unmarshal([]byte(text), &parsed, useNumber); err != nil {
		return nil
	}
	return parsed
}

// mapField returns a nested mapping. If the mapping is missing, it is added to o.
func (o object) mapField(name string) object {
	child, exists := o[name].(map[string]any)
	if !exists {
		child = map[string]any{}
		if o != nil {
			o[name] = child
		}
	}
	return child
}

func (o object) stringField(name string) string {
	text, _ := o[name].(string)
	return text
}

func (o object) name() string { return o.mapField("metadata").stringField("name") }

// isKops reports whether the document is in kops's API group. Any other is an addon.
func (o object) isKops() bool { return strings.HasPrefix(o.stringField("apiVersion"), "kops") }

// String formats the document as kops does.
func (o object) String() string {
	text, _ := yaml.Marshal(o) // it was parsed from YAML
	return string(text)
}
