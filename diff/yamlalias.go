package diff

import (
	"slices"

	"go.yaml.in/yaml/v4"
)

const (
	// maxAliasedBytes bounds what the aliases of one file stand for, because they can be nested, or refer to their own ancestors.
	maxAliasedBytes = 4 << 20
	// bytesPerNode is what a node counts for besides its text.
	bytesPerNode = 40
)

// An aliasResolver replaces the aliases and merge keys of one YAML file by what they stand for.
type aliasResolver struct{ aliasedBytes int }

func (r *aliasResolver) isExhausted() bool { return r.aliasedBytes > maxAliasedBytes }

// resolve returns a copy of a node without aliases. It is incomplete if the resolver is exhausted.
func (r *aliasResolver) resolve(node *yaml.Node, isAliased bool) *yaml.Node {
	if isAliased {
		r.aliasedBytes += bytesPerNode + len(node.Value)
	}
	if r.isExhausted() {
		return &yaml.Node{}
	}
	if node.Kind == yaml.AliasNode {
		return r.resolve(node.Alias, true)
	}

	resolved := &yaml.Node{Kind: node.Kind, Tag: node.Tag, Value: node.Value}
	for _, child := range node.Content {
		resolved.Content = append(resolved.Content, r.resolve(child, isAliased))
	}
	if node.Kind == yaml.MappingNode {
		resolved.Content = inlineMerges(resolved.Content)
	}
	return resolved
}

// inlineMerges replaces each merge key among alternating keys and values by the entries that it merges. As in kops, a later entry
// wins, and so does the first mapping of a list.
func inlineMerges(entries []*yaml.Node) (inlined []*yaml.Node) {
	for entry := range slices.Chunk(entries, 2) {
		key := entry[0]
		value := entry[len(entry)-1] // a merge of something else than a mapping can leave an odd number
		switch {
		case key.Tag != "!!merge":
			inlined = append(inlined, key, value)
		case value.Kind == yaml.SequenceNode:
			for _, mapping := range slices.Backward(value.Content) {
				inlined = append(inlined, mapping.Content...)
			}
		default:
			inlined = append(inlined, value.Content...)
		}
	}
	return inlined
}
