package desired

import (
	"errors"
	"maps"
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
)

// A SchemaFunc returns what a version of kops knows of the fields of some documents. An empty version is the default one.
type SchemaFunc func(kopsVersion string, documents []kopsspec.Source) (kopsspec.Schema, error)

// A specDocument is a document whose fields kops has to know.
type specDocument struct {
	source kopsspec.Source
	raw    *map[string]any // nil for a kind without one
}

// checkFields finds unknown fields and wrong types, by the kops that the annotation of each cluster names. The manifests of a
// cluster without errors are not changed, so that its digest does not depend on kops.
func checkFields(docs kopsspec.Documents, schemaOf SchemaFunc) (problems []Problem) {
	versions := map[string]string{}
	byVersion := map[string][]specDocument{}
	add := func(cluster string, d specDocument) {
		byVersion[versions[cluster]] = append(byVersion[versions[cluster]], d)
	}
	for i, c := range docs.Clusters {
		versions[c.Name()] = manifest{Cluster: c}.policy().KopsVersion
		add(c.Name(), specDocument{c.Source, &docs.Clusters[i].Raw})
	}
	for i, g := range docs.InstanceGroups {
		add(g.Cluster(), specDocument{g.Source, &docs.InstanceGroups[i].Raw})
	}
	for _, k := range docs.SSHCredentials {
		add(k.Cluster(), specDocument{source: k.Source})
	}
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		found, _ := checkDocuments(byVersion[version], version, schemaOf) // planning asks again, and reports the error
		problems = append(problems, found...)
	}
	return problems
}

// checkDocuments drops what is wrong from a document with an error, so that kops can still report on the rest of it.
func checkDocuments(documents []specDocument, version string, schemaOf SchemaFunc) (problems []Problem, err error) {
	var sources []kopsspec.Source
	for _, d := range documents {
		sources = append(sources, d.source)
	}
	schema, err := schemaOf(version, sources)
	if errors.Is(err, kopsspec.ErrTooManyFields) {
		return []Problem{sources[0].Problem(Error, "", err.Error())}, nil
	} else if err != nil {
		return nil, err
	}
	for _, d := range documents {
		spec, found := schema.Check(d.source)
		if problems = append(problems, found...); d.raw != nil && slices.ContainsFunc(found, isError) {
			*d.raw = spec
		}
	}
	return problems, nil
}

// CheckFields finds the unknown fields and wrong types for a version of kops. Only the state store tells for sure which version
// renders a cluster.
func (c Cluster) CheckFields(kopsVersion string, schemaOf SchemaFunc) (refusals, warnings []Problem, err error) {
	documents := []specDocument{{source: c.manifest.Source}}
	for _, g := range c.manifest.groups {
		documents = append(documents, specDocument{source: g.Source})
	}
	for _, k := range c.manifest.keys {
		documents = append(documents, specDocument{source: k.Source})
	}
	problems, err := checkDocuments(documents, kopsVersion, schemaOf)
	for _, p := range problems {
		if isError(p) {
			refusals = append(refusals, p)
		} else {
			warnings = append(warnings, p)
		}
	}
	return refusals, warnings, err
}
