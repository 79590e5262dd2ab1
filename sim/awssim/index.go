package awssim

import "slices"

// rowsWith lists the rows that have a key, in no order. A read asks this for each object that it describes, so it groups
// the rows once, under the index's name. Otherwise a page would cost the square of the account's size.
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

// sortedKeys sorts only the keys that are kept.
func sortedKeys[T any](rows map[string]T, keep func(key string) bool) (keys []string) {
	for key := range rows {
		if keep(key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
