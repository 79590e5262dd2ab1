package render

import "iter"

// orderedGroups collects values by key. Unlike a map, it remembers the order in which the keys first appeared, so that the output
// follows the order of the plan. The zero value is empty.
type orderedGroups[K comparable, V any] struct {
	keys   []K
	values map[K][]V
}

func (g *orderedGroups[K, V]) add(key K, value V) {
	if g.values == nil {
		g.values = map[K][]V{}
	}

	if _, known := g.values[key]; !known {
		g.keys = append(g.keys, key)
	}
	g.values[key] = append(g.values[key], value)
}

// all yields each key with its values.
func (g *orderedGroups[K, V]) all() iter.Seq2[K, []V] {
	return func(yield func(K, []V) bool) {
		for _, key := range g.keys {
			if !yield(key, g.values[key]) {
				return
			}
		}
	}
}
