package awssim

import (
	"slices"
	"testing"
)

func TestPagingReturnsEachItemOnceWhileListChanges(t *testing.T) {
	list := []string{"a", "b", "c", "d", "e"}
	self := func(s string) string { return s }
	two := 2
	var seen []string
	p := paging{MaxResults: &two}
	for {
		pageItems, next, err := page(list, self, p, 100)
		if err != nil {
			t.Fatal(err)
		}
		seen = append(seen, pageItems...)
		if next == "" {
			break
		}
		p.NextToken = next
		list = slices.DeleteFunc(slices.Clone(list), func(s string) bool { return s == "a" }) // already returned on the first page
	}
	if want := []string{"a", "b", "c", "d", "e"}; !slices.Equal(seen, want) {
		t.Errorf("saw %q, want %q", seen, want)
	}
}

func TestInvalidPagingParametersAreRejected(t *testing.T) {
	zero := 0
	for _, p := range []paging{{MaxResults: &zero}, {NextToken: "%"}} {
		if _, _, err := page([]string{"a"}, func(s string) string { return s }, p, 100); err == nil {
			t.Errorf("paging %+v was accepted, want an error", p)
		}
	}
}
