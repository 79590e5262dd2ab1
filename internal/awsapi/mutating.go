package awsapi

import (
	"reflect"
	"slices"
	"strings"
)

// IsMutating reports whether an operation can change anything. Every operation counts as mutating unless its name starts with a
// known read-only verb.
func IsMutating(operation string) bool {
	return !hasAnyPrefix(operation, "Describe", "Get", "Head", "List", "Lookup", "AssumeRole", "Simulate", dryRunPrefix)
}

// createsResource reports whether the operation creates a resource, whose ID is in the response.
func createsResource(operation string) bool {
	return hasAnyPrefix(operation, "Create", "Allocate", "Import", "Run")
}

func hasAnyPrefix(operation string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(operation, prefix) })
}

// dryRunPrefix is prepended to the operation name of a dry run, so that it is counted separately and is not mutating.
const dryRunPrefix = "DryRun "

// isDryRun reports whether an EC2 input has DryRun set. EC2 then only checks permissions and changes nothing. It uses
// reflection because the inputs have no common type.
func isDryRun(input any) bool {
	v := reflect.ValueOf(input)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return false
	}

	field := v.Elem().FieldByName("DryRun")
	if !field.IsValid() {
		return false
	}
	dry, ok := reflect.TypeAssert[*bool](field)
	return ok && dry != nil && *dry
}
