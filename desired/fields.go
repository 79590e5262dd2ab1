package desired

import (
	"errors"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
)

// A SchemaFunc returns the schema that a version of kops has for the fields used in the documents. An empty version means the
// default one.
type SchemaFunc func(kopsVersion string, documents []kopsspec.Source) (kopsspec.Schema, error)

// A specDocument is a kops document whose fields are checked against kops's schema.
type specDocument struct {
	source kopsspec.Source
	raw    *map[string]any // the spec to remove invalid fields from; nil to change nothing
}

// checkFields reports unknown fields and wrong types. It checks each cluster against the kops version in its annotation
// quorate.dev/kops-version. Documents without errors are not modified, so that the digest of a valid cluster does not depend on
// kops.
func checkFields(docs kopsspec.Documents, schemaOf SchemaFunc) []Problem {
	versionByCluster := map[string]string{}
	byVersion := map[string][]specDocument{}
	add := func(cluster string, document specDocument) {
		version := versionByCluster[cluster]
		byVersion[version] = append(byVersion[version], document)
	}

	// The clusters come first, because the other documents take the kops version of their cluster.
	for i, cluster := range docs.Clusters {
		versionByCluster[cluster.Name()] = cluster.Metadata.Annotations[annotationPrefix+kopsVersion]
		add(cluster.Name(), specDocument{source: cluster.Source, raw: &docs.Clusters[i].Raw})
	}
	for i, group := range docs.InstanceGroups {
		add(group.Cluster(), specDocument{source: group.Source, raw: &docs.InstanceGroups[i].Raw})
	}
	for _, key := range docs.SSHCredentials {
		add(key.Cluster(), specDocument{source: key.Source})
	}

	var problems []Problem
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		found, err := checkDocuments(byVersion[version], version, schemaOf)
		if err != nil {
			continue // [Cluster.CheckFields] returns the error before the cluster is planned
		}
		problems = append(problems, found...)
	}
	return problems
}

// checkDocuments checks documents against the schema of one kops version. From a document with an error it removes the invalid
// fields, so that kops can still validate the rest.
func checkDocuments(documents []specDocument, version string, schemaOf SchemaFunc) (problems []Problem, err error) {
	var sources []kopsspec.Source
	for _, document := range documents {
		sources = append(sources, document.source)
	}

	schema, err := schemaOf(version, sources)
	if errors.Is(err, kopsspec.ErrTooManyFields) {
		return []Problem{sources[0].Problem(Error, "", err.Error())}, nil
	}
	if err != nil {
		return nil, err
	}

	for _, document := range documents {
		spec, found := schema.Check(document.source)
		problems = append(problems, found...)
		if document.raw != nil && slices.ContainsFunc(found, isError) {
			*document.raw = spec
		}
	}
	return problems, nil
}

// CheckFields reports the unknown fields and wrong types for a version of kops, split into errors and warnings. It complements
// [BuildChecked], which checks against the annotated or default version, because the kops version that a cluster uses is only
// certain once the state store has been read.
func (c Cluster) CheckFields(kopsVersion string, schemaOf SchemaFunc) (fieldErrors, warnings []Problem, err error) {
	var documents []specDocument
	for _, source := range c.manifest.sources() {
		documents = append(documents, specDocument{source: source})
	}

	problems, err := checkDocuments(documents, kopsVersion, schemaOf)
	if err != nil {
		return nil, nil, err
	}

	for _, p := range problems {
		if isError(p) {
			fieldErrors = append(fieldErrors, p)
		} else {
			warnings = append(warnings, p)
		}
	}
	return fieldErrors, warnings, nil
}
