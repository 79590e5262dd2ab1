package desired

import (
	"maps"
	"slices"
	"testing"

	"github.com/quorate/quorate/test/framework/doctest"
)

func TestAnnotationReferenceIsUpToDate(t *testing.T) {
	for heading, known := range map[string]map[string]annotation{"On the Cluster": clusterAnnotations, "On an InstanceGroup": groupAnnotations} {
		var rows [][]string
		for _, name := range slices.Sorted(maps.Keys(known)) {
			rows = append(rows, []string{"`" + annotationPrefix + name + "`", known[name].valueDoc, known[name].description})
		}
		doctest.Table(t, "../docs/reference/annotations.md", heading, rows, *update)
	}
}

func TestAnnotationSchemaIsUpToDate(t *testing.T) {
	type object = doctest.Object
	var kinds []object
	for i, known := range []map[string]annotation{clusterAnnotations, groupAnnotations} {
		properties := object{}
		for name, a := range known {
			properties[annotationPrefix+name] = object{"type": "string", "description": doctest.Description(a.description + ". Value: " + a.valueDoc)}
		}
		annotations := object{"properties": properties, "propertyNames": object{"anyOf": []object{
			{"enum": slices.Sorted(maps.Keys(properties))}, {"not": object{"pattern": "^quorate\\.dev/"}},
		}}}
		kinds = append(kinds, object{
			"if":   object{"required": []string{"kind"}, "properties": object{"kind": object{"const": []string{"Cluster", "InstanceGroup"}[i]}}},
			"then": object{"properties": object{"metadata": object{"properties": object{"annotations": annotations}}}},
		})
	}
	doctest.SchemaFile(t, "../docs/public/schemas/annotations.json", "Quorate's annotations in kops manifests", object{"allOf": kinds}, *update)
}
