package desired

import (
	"fmt"
	"maps"
	"strings"
)

// itemPath returns the YAML path of item i of the list at path.
func itemPath(path string, i int) string { return fmt.Sprintf("%s[%d]", path, i) }

// stringsAt returns the strings below value that match a pattern, keyed by YAML path. path is the YAML path of value itself.
// The pattern is a dotted path in which [] stands for every item of a list, as in etcdClusters[].name.
func stringsAt(value any, path, pattern string) map[string]string {
	found := map[string]string{}
	if text, ok := value.(string); ok && pattern == "" {
		found[path] = text
	}

	fields, ok := value.(map[string]any)
	if !ok {
		return found
	}

	key, rest, _ := strings.Cut(pattern, ".")
	key, isList := strings.CutSuffix(key, "[]")
	if !isList {
		return stringsAt(fields[key], path+"."+key, rest)
	}

	items, _ := fields[key].([]any)
	for i, v := range items {
		maps.Copy(found, stringsAt(v, itemPath(path+"."+key, i), rest))
	}
	return found
}
