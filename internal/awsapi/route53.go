package awsapi

import (
	"slices"
	"strings"
)

// DNSOrder is what Route 53 sorts names by: their labels from the right, each followed
// by a dot.
func DNSOrder(name string) string {
	labels := strings.Split(strings.TrimSuffix(name, "."), ".")
	slices.Reverse(labels)
	return strings.Join(labels, ".") + "."
}
