package awscall

import (
	"slices"
	"strings"
)

// IsMutating reports whether an operation can change anything. Every operation counts as mutating unless its name starts with a
// known read-only verb.
func IsMutating(operation string) bool {
	return !hasAnyPrefix(operation, "Describe", "Get", "Head", "List", "Lookup", "AssumeRole", "Simulate", DryRunPrefix)
}

// CreatesResource reports whether the operation creates a resource, whose ID is in the response.
func CreatesResource(operation string) bool {
	return hasAnyPrefix(operation, "Create", "Allocate", "Import", "Run")
}

func hasAnyPrefix(operation string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(operation, prefix) })
}

// DryRunPrefix is prepended to the operation name of a dry run, so that it is counted separately and is not mutating.
const DryRunPrefix = "DryRun "
