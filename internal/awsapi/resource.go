package awsapi

import (
	"reflect"
	"slices"
	"strings"
)

// describeResource returns the identifiers in the input of a call, as in "SubnetId=subnet-1 RouteTableId=rtb-2". It uses
// reflection because the inputs have no common type. It reads only IDs, names and the Name tag, so user data, policies and the
// contents of objects cannot reach a log.
func describeResource(input any) string {
	return strings.Join(slices.Compact(listIdentifiers("", reflect.ValueOf(input))), " ")
}

// listIdentifiers returns "FIELD=VALUE" for each identifier in the value of a field.
func listIdentifiers(field string, v reflect.Value) (found []string) {
	v = reflect.Indirect(v)
	switch kind := v.Kind(); {
	case kind == reflect.String && v.Len() > 0:
		return []string{field + "=" + v.String()}
	case kind == reflect.Slice:
		for i := range v.Len() {
			found = append(found, listIdentifiers(field, v.Index(i))...)
		}
	case kind == reflect.Struct && field == "Tags":
		if group := v.FieldByName("ResourceId"); group.IsValid() { // Auto Scaling names the group in each tag
			return listIdentifiers("ResourceId", group)
		}
		if reflect.Indirect(v.FieldByName("Key")).String() == "Name" {
			return listIdentifiers("Name", v.FieldByName("Value"))
		}
	case kind == reflect.Struct:
		for f, value := range v.Fields() {
			if isIdentifier(f.Name) {
				found = append(found, listIdentifiers(f.Name, value)...)
			}
		}
	}
	return found
}

// isIdentifier reports whether a field of an input names a resource, or has fields that do.
func isIdentifier(field string) bool {
	switch field {
	case "Bucket", "Key", "Delete", "Objects", "Instances", "QueueUrl", "Resources", "Rule", "Tags", "TagSpecifications", "Targets":
		return true
	}

	singular := strings.TrimSuffix(field, "s")
	return slices.ContainsFunc([]string{"Id", "Name", "Arn", "ARN"}, func(suffix string) bool { return strings.HasSuffix(singular, suffix) })
}
