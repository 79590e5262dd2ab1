package archtest

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// roomOf is the part of the product that a package belongs to; empty for what only helps or tests it. The loop around
// reconciles has rooms of its own.
func roomOf(pkg string) string {
	parts := strings.Split(pkg, "/")
	switch parts[0] {
	case "internal", "charts", "examples":
		return ""
	case "cmd", "sync":
		return strings.Join(parts[:min(2, len(parts))], "/")
	}
	return parts[0]
}

// doors are the rooms that each room imports, as the code has it.
func doors(imports map[string][]string) map[string][]string {
	from := map[string][]string{}
	for pkg, paths := range imports {
		room := roomOf(pkg)
		if room == "" {
			continue
		}
		from[room] = append([]string{}, from[room]...) // also one that imports none
		for _, path := range paths {
			inside, ours := strings.CutPrefix(path, module)
			if to := roomOf(inside); ours && to != "" && to != room && !slices.Contains(from[room], to) {
				from[room] = append(from[room], to)
			}
		}
	}
	return from
}

// depths are the longest ways down from each room; a room on a circle has none.
func depths(from map[string][]string) map[string]int {
	depth := map[string]int{}
	for again := true; again; {
		again = false
		for room, below := range from {
			if _, known := depth[room]; known || slices.ContainsFunc(below, func(r string) bool { _, known := depth[r]; return !known }) {
				continue
			}
			for _, r := range below {
				depth[room] = max(depth[room], depth[r]+1)
			}
			depth[room], again = max(depth[room], 0), true
		}
	}
	return depth
}

func TestNoTwoRoomsNeedEachOther(t *testing.T) {
	from := doors(packageImports(t))
	depth := depths(from)
	for _, room := range slices.Sorted(maps.Keys(from)) {
		if _, known := depth[room]; !known {
			t.Errorf("%s is on a circle of rooms, or above one: it imports %s", room, strings.Join(from[room], ", "))
		}
	}
	if circle := depths(map[string][]string{"a": {"b"}, "b": {"a"}, "c": nil}); len(circle) != 1 {
		t.Errorf("a circle has the depths %v", circle)
	}
}

func TestTheTableAllowsNothingThatNothingNeeds(t *testing.T) {
	all := packageImports(t)
	for pkg, r := range table {
		for _, entry := range r.imports {
			if !slices.ContainsFunc(all[pkg], func(path string) bool { return covers([]string{entry}, strings.TrimPrefix(path, module)) }) {
				t.Errorf("%s does not import %s any more: take it out of its row", pkg, entry)
			}
		}
	}
}
