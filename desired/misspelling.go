package desired

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/confirm"
)

// maxCorrectionRounds limits how often the files are decoded again. A misspelt key hides those below it until the next round.
const maxCorrectionRounds = 3

// decodeFiles decodes the files, and checks their fields unless schemaOf is nil.
//
// A misspelt key is an error, and is then read as the key that was meant. Every later check therefore sees what the author
// intended: none reports that the key is missing, and all still find the problems that have another cause.
func decodeFiles(files []File, schemaOf SchemaFunc) (kopsspec.Documents, []Problem) {
	var corrected []Problem
	corrections := kopsspec.Corrections{}

	for round := 0; ; round++ {
		docs, problems := decodeOnce(files, corrections, schemaOf)

		// Labels and annotations are corrected before fields, because they select the kops version whose fields count.
		misspellings := findMisspeltMetadata(docs)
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

	if schemaOf != nil {
		r.addUnlessDuplicate(checkFields(docs, schemaOf))
	}
	return docs, r.problems
}

// findMisspeltMetadata returns an error for each misspelling of the cluster label or of one of Quorate's annotations. kops's schema
// cannot find them, because it allows any key there.
func findMisspeltMetadata(docs kopsspec.Documents) []Problem {
	var problems []Problem
	for _, cluster := range docs.Clusters {
		problems = append(problems, findMisspeltAnnotations(cluster.Source, cluster.Metadata, clusterAnnotations)...)
	}
	for _, group := range docs.InstanceGroups {
		problems = append(problems, findMisspeltAnnotations(group.Source, group.Metadata, groupAnnotations)...)
		problems = append(problems, findMisspeltClusterLabel(group.Source, group.Metadata)...)
	}
	for _, key := range docs.SSHCredentials {
		problems = append(problems, findMisspeltClusterLabel(key.Source, key.Metadata)...)
	}
	return problems
}

// findMisspeltClusterLabel returns an error for each label that resembles the cluster label, if that is missing.
func findMisspeltClusterLabel(source kopsspec.Source, metadata kopsspec.Metadata) []Problem {
	const message = "kops does not know this label; did you mean " + kopsspec.ClusterLabel + "?"
	if _, hasLabel := metadata.Labels[kopsspec.ClusterLabel]; hasLabel {
		return nil
	}

	var problems []Problem
	for name := range metadata.Labels {
		if kopsspec.IsTypo(name, kopsspec.ClusterLabel) {
			problems = append(problems, source.MisspeltMetadata("labels", name, kopsspec.ClusterLabel, message))
		}
	}
	return problems
}

// findMisspeltAnnotations returns an error for each annotation whose prefix or name resembles that of a known one.
func findMisspeltAnnotations(source kopsspec.Source, metadata kopsspec.Metadata, known map[string]annotation) []Problem {
	var problems []Problem
	add := func(name, meant, mistake string) {
		problems = append(problems, source.MisspeltMetadata("annotations", name, meant, mistake+"; did you mean "+meant+"?"))
	}

	for name := range metadata.Annotations {
		if shortName, hasPrefix := strings.CutPrefix(name, annotationPrefix); hasPrefix {
			if meant, isMisspelt := correctMisspeltName(shortName, known); isMisspelt {
				add(name, meant, "there is no such annotation")
			}
		} else if meant, isMisspelt := correctMisspeltPrefix(name, known); isMisspelt {
			add(name, meant, "Quorate ignores this prefix")
		}
	}
	return problems
}

// correctMisspeltName returns the full name of the known annotation that a name without the prefix resembles. An annotation of
// the Cluster on an InstanceGroup is not misspelt: annotationRule says where it belongs.
func correctMisspeltName(name string, known map[string]annotation) (corrected string, isMisspelt bool) {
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

// correctMisspeltPrefix detects a known annotation under a wrong prefix, such as quorate.io or qourate.dev, and returns its
// correct name. It also detects "confirm" without any prefix.
func correctMisspeltPrefix(name string, known map[string]annotation) (corrected string, isMisspelt bool) {
	if name == confirmAnnotation {
		return confirm.Annotation, true
	}

	domain, rest, _ := strings.Cut(name, "/")
	label, _, _ := strings.Cut(domain, ".")
	_, exists := known[rest]
	_, isSimilar := kopsspec.SuggestName(label, slices.Values([]string{"quorate"}))
	return annotationPrefix + rest, exists && isSimilar && strings.HasPrefix(strings.ToLower(label), "q")
}
