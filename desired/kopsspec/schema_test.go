package kopsspec

import (
	"slices"
	"testing"
)

func TestSuggestName(t *testing.T) {
	known := []string{"zone", "cidr", "ipv6CIDR", "additionalRoutes", "etcdMembers"}
	for name, want := range map[string]string{
		"CIDR":             "cidr",
		"zoen":             "zone",
		"zones":            "zone",
		"additionalRoute":  "additionalRoutes",
		"members":          "etcdMembers",
		"ipv6cidr":         "ipv6CIDR",
		"somethingElse":    "",
		"x":                "",
		"availabilityZone": "",
	} {
		got, ok := SuggestName(name, slices.Values(known))
		if got != want || ok != (want != "") {
			t.Errorf("SuggestName(%q) = %q, want %q", name, got, want)
		}
	}
}
