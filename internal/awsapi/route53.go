package awsapi

import (
	"slices"
	"strings"
)

// DNSSortKey returns the key by which Route 53 sorts a DNS name: its labels in reverse order, each followed by a dot.
func DNSSortKey(name string) string {
	labels := strings.Split(strings.TrimSuffix(name, "."), ".")
	slices.Reverse(labels)
	return strings.Join(labels, ".") + "."
}
