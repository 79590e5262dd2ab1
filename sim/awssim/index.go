package awssim

import "slices"

// rowsWith returns the rows with the given key, in no particular order. A read calls it for every object that it describes, so
// the rows are grouped once and cached under the index name. Otherwise the cost of a page would be quadratic in the size of the
// account.
func rowsWith[T any](w *world, index string, rows map[string]T, key string, keyOf func(T) string) (found []T) {
	if w.indexes == nil {
		for _, row := range rows {
			if keyOf(row) == key {
				found = append(found, row)
			}
		}
		return found
	}
	groups, built := w.indexes[index].(map[string][]T)
	if !built {
		groups = map[string][]T{}
		for _, row := range rows {
			k := keyOf(row)
			groups[k] = append(groups[k], row)
		}
		w.indexes[index] = groups
	}
	return slices.Clone(groups[key])
}

// sortedKeys returns the keys for which keep is true, sorted. It filters before it sorts.
func sortedKeys[T any](rows map[string]T, keep func(key string) bool) (keys []string) {
	for key := range rows {
		if keep(key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
