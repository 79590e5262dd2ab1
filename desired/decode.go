package desired

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/lists"
)

// maxCorrectionRounds limits how often the files are decoded again. A misspelled key hides those below it until the next round.
const maxCorrectionRounds = 3

// decodeFiles decodes the files, and checks their fields unless schemaOf is nil.
//
// A misspelled key is an error, and is then read as the key that was meant. Every later check therefore sees what the author
// intended: none reports that the key is missing, and all still find the problems that have another cause.
func decodeFiles(files []File, schemaOf SchemaFunc) (kopsspec.Documents, []Problem) {
	var corrected []Problem
	corrections := kopsspec.Corrections{}

	for round := 0; ; round++ {
		docs, problems := decodeOnce(files, corrections, schemaOf)

		// Labels and annotations are corrected before fields, because they select the kops version whose fields count.
		misspellings := findMisspelledMetadata(docs)
		problems = append(problems, misspellings...)
		if len(misspellings) == 0 {
			misspellings = slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool { return p.Meant == "" })
		}
		if len(misspellings) == 0 || round == maxCorrectionRounds {
			return docs, slices.Concat(corrected, problems)
		}

		for _, misspelling := range misspellings {
			// A YAML alias can repeat one key under several paths.
			if _, isKnown := corrections[misspelling.Position()]; !isKnown {
				corrections[misspelling.Position()] = misspelling.Meant
				corrected = append(corrected, misspelling)
			}
		}
	}
}

func decodeOnce(files []File, corrections kopsspec.Corrections, schemaOf SchemaFunc) (kopsspec.Documents, []Problem) {
	var docs kopsspec.Documents
	var r report
	for _, file := range files {
		decoded, problems := kopsspec.DecodeCorrected(file.Name, file.Data, corrections)
		r.add(problems...)
		docs.Clusters = append(docs.Clusters, decoded.Clusters...)
		docs.InstanceGroups = append(docs.InstanceGroups, decoded.InstanceGroups...)
		docs.SSHCredentials = append(docs.SSHCredentials, decoded.SSHCredentials...)
		docs.Objects = append(docs.Objects, decoded.Objects...)
	}

	if schemaOf != nil && !slices.ContainsFunc(r.problems, isPastLimit) {
		r.addUnlessDuplicate(checkFields(docs, schemaOf))
	}
	return docs, r.problems
}

// findMisspelledMetadata returns an error for each misspelling of the cluster label or of one of Quorate's annotations. kops's schema
// cannot find them, because it allows any key there.
func findMisspelledMetadata(docs kopsspec.Documents) []Problem {
	var problems []Problem
	for _, cluster := range docs.Clusters {
		problems = append(problems, findMisspelledAnnotations(cluster.Source, cluster.Metadata, clusterAnnotations)...)
	}
	for _, group := range docs.InstanceGroups {
		problems = append(problems, findMisspelledAnnotations(group.Source, group.Metadata, groupAnnotations)...)
		problems = append(problems, findMisspelledClusterLabel(group.Source, group.Metadata)...)
	}
	for _, key := range docs.SSHCredentials {
		problems = append(problems, findMisspelledClusterLabel(key.Source, key.Metadata)...)
	}
	return problems
}

// findMisspelledClusterLabel returns an error for each label that resembles the cluster label, if that is missing.
func findMisspelledClusterLabel(source kopsspec.Source, metadata kopsspec.Metadata) []Problem {
	const message = "kops does not know this label; did you mean " + kopsspec.ClusterLabel + "?"
	if _, hasLabel := metadata.Labels[kopsspec.ClusterLabel]; hasLabel {
		return nil
	}

	var problems []Problem
	for name := range metadata.Labels {
		if kopsspec.IsTypo(name, kopsspec.ClusterLabel) {
			problems = append(problems, source.MisspelledMetadata("labels", name, kopsspec.ClusterLabel, message))
		}
	}
	return problems
}

// findMisspelledAnnotations returns an error for each annotation whose prefix or name resembles that of a known one.
func findMisspelledAnnotations(source kopsspec.Source, metadata kopsspec.Metadata, known map[string]annotation) []Problem {
	var problems []Problem
	add := func(name, meant, mistake string) {
		problems = append(problems, source.MisspelledMetadata("annotations", name, meant, mistake+"; did you mean "+meant+"?"))
	}

	for name := range metadata.Annotations {
		if shortName, hasPrefix := strings.CutPrefix(name, annotationPrefix); hasPrefix {
			if meant, isMisspelled := correctMisspelledName(shortName, known); isMisspelled {
				add(name, meant, "there is no such annotation")
			}
		} else if meant, isMisspelled := correctMisspelledPrefix(name, known); isMisspelled {
			add(name, meant, "Quorate ignores this prefix")
		}
	}
	return problems
}

// correctMisspelledName returns the full name of the known annotation that a name without the prefix resembles. An annotation of
// the Cluster on an InstanceGroup is not misspelled: annotationRule says where it belongs.
func correctMisspelledName(name string, known map[string]annotation) (corrected string, isMisspelled bool) {
	_, isKnown := known[name]
	_, isForCluster := clusterAnnotations[name]
	if isKnown || isForCluster {
		return "", false
	}

	suggestion, found := kopsspec.SuggestName(name, maps.Keys(known))
	if !found {
		return "", false
	}
	return annotationPrefix + suggestion, true
}

// correctMisspelledPrefix detects a known annotation under a wrong prefix, such as quorate.io or qourate.dev, and returns its
// correct name. It also detects "confirm" without any prefix.
func correctMisspelledPrefix(name string, known map[string]annotation) (corrected string, isMisspelled bool) {
	if name == confirmAnnotation {
		return confirm.Annotation, true
	}

	domain, rest, _ := strings.Cut(name, "/")
	label, _, _ := strings.Cut(domain, ".")
	_, exists := known[rest]
	_, isSimilar := kopsspec.SuggestName(label, slices.Values([]string{"quorate"}))
	return annotationPrefix + rest, exists && isSimilar && strings.HasPrefix(strings.ToLower(label), "q")
}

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
		problem := sources[0].Problem(Error, "", err.Error())
		problem.PastLimit = true
		return []Problem{problem}, nil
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

	fieldErrors, warnings = lists.Partition(problems, isError)
	return fieldErrors, warnings, nil
}
