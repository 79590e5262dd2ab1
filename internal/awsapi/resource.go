package awsapi

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/aws/smithy-go/middleware"

	"github.com/quorate/quorate/internal/awscall"
)

// An identifier is a field of a request that names a resource.
type identifier struct{ field, value string }

// describeResource returns the identifiers in the input of a call, as in "SubnetId=subnet-1 RouteTableId=rtb-2". It uses
// reflection because the inputs have no common type. It reads only IDs, names and the Name tag, so user data, policies and the
// contents of objects cannot reach a log.
func describeResource(input any) string {
	var pairs []string
	for _, id := range listIdentifiers("", reflect.ValueOf(input)) {
		pairs = append(pairs, id.field+"="+id.value)
	}
	return strings.Join(slices.Compact(pairs), " ")
}

// selectors are the fields that are named like identifiers, but only narrow a read.
var selectors = []string{"AttributeNames", "OwnerIds"}

// listResources returns the resources that the input of a call names, each once. An S3 object is named by its URL.
func listResources(input any) []string {
	var resources []string
	var bucket, key string
	for _, id := range listIdentifiers("", reflect.ValueOf(input)) {
		switch {
		case id.field == "Bucket":
			bucket = id.value
		case id.field == "Key", id.field == "Prefix":
			key = "/" + id.value
		case !slices.Contains(selectors, id.field) && !slices.Contains(resources, id.value):
			resources = append(resources, id.value)
		}
	}

	if bucket != "" {
		return []string{"s3://" + bucket + key}
	}
	return resources
}

// listIdentifiers returns the identifiers in the value of a field.
func listIdentifiers(field string, v reflect.Value) (found []identifier) {
	v = reflect.Indirect(v)
	switch kind := v.Kind(); {
	case kind == reflect.String && v.Len() > 0:
		return []identifier{{field: field, value: v.String()}}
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
	case "Bucket", "Key", "Delete", "Objects", "Instances", "Prefix", "QueueUrl", "Resources", "Rule", "Tags", "TagSpecifications", "Targets":
		return true
	}

	singular := strings.TrimSuffix(field, "s")
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(singular, suffix) }
	return slices.ContainsFunc([]string{"Id", "Name", "Arn", "ARN"}, hasSuffix)
}

// nameResourcesInErrors adds middleware that names the resources of a request in its error.
func nameResourcesInErrors(stack *middleware.Stack) error {
	wrap := func(
		ctx context.Context,
		in middleware.InitializeInput,
		next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		out, metadata, err := next.HandleInitialize(ctx, in)
		if err == nil {
			return out, metadata, nil
		}

		if resources := listResources(in.Parameters); len(resources) > 0 {
			err = awscall.NameResources(err, resources)
		}
		return out, metadata, err
	}

	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("quorate/resources", wrap), middleware.After)
}
