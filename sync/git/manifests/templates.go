package manifests

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/layout"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/internal/condition"
)

var errNotExpanded = errors.New("the templates are not expanded")

// An expansion is the result of running kops on the templates of a unit, the set of files that describe one cluster. It is
// zero for a unit without templates.
type expansion struct {
	text     []byte
	problems []desired.Problem
	err      error
}

// expandTemplates expands a unit's templates. The result is cached unless kops could not be run.
func (m *Reader) expandTemplates(unit layout.Unit, expand templates.ExpandFunc) (result expansion) {
	input := unit.Template
	if input == nil || len(unit.Problems) > 0 {
		return expansion{}
	}
	if expand == nil {
		return expansion{err: errNotExpanded}
	}
	if problems := refuseEncryptedInputs(input); len(problems) > 0 {
		return expansion{problems: problems}
	}

	if known, ok := m.expansions.lookup(unit.TreeHash); ok {
		return known
	}

	defer condition.Recover(&result.err) // templates are untrusted, and a panic on one must not stop the service
	result.text, result.problems, result.err = expand(*input)
	if result.err != nil {
		return result
	}
	return m.expansions.getOrCompute(unit.TreeHash, func() expansion { return result })
}

// refuseEncryptedInputs returns an error for each input that is encrypted with SOPS. It checks the inputs rather than the
// output, because a template can re-encode an encrypted value and so hide it.
func refuseEncryptedInputs(input *templates.Input) (problems []desired.Problem) {
	const message = "the file is encrypted with SOPS, which Quorate does not decrypt; " +
		"to exclude it, remove it from " + templates.ConfigFile + " and list it in " + layout.IgnoreFile

	for _, file := range slices.Concat(input.Templates, input.Values, input.Snippets) {
		if line, found := kopsspec.FindEncryptedLine(file.Data); found {
			problems = append(problems, errorAt(file.Path, line, message))
		}
	}
	return problems
}

// replaceIgnoreRemedy rewrites the advice to use an ignore file in the problems of the template output, where ignore files
// have no effect.
func replaceIgnoreRemedy(problems []desired.Problem, output string) {
	for i, problem := range problems {
		if problem.File == output {
			problems[i].Message = strings.Replace(problem.Message, kopsspec.IgnoreRemedy, "remove it from the templates", 1)
		}
	}
}

// checkCluster requires that a templated unit describes the cluster that it names, and no other. So a shared file cannot add,
// rename or remove a cluster. reported are the problems that decoding the files has found.
func checkCluster(input *templates.Input, files []desired.File, reported []desired.Problem) []desired.Problem {
	var names []string
	for _, file := range files {
		for _, id := range identifyDocuments(file.Data) {
			if id.Kind == kopsspec.KindCluster {
				names = append(names, id.Name)
			}
		}
	}
	if slices.Equal(names, []string{input.Cluster}) {
		return nil
	}

	// A misspelled key that hides the Cluster's name has its own error, which already blocks the unit.
	hasName := slices.ContainsFunc(names, func(name string) bool { return name != "" })
	if !hasName && slices.ContainsFunc(reported, misspellsIdentity) {
		return nil
	}

	const remedy = "give one Cluster document the name {{ .clusterName }}, and check with quorate render"
	shown := names[:min(len(names), 3)]
	message := fmt.Sprintf("the templates must describe exactly the cluster %s, and describe %.100q; %s", input.Cluster, shown, remedy)
	return []desired.Problem{errorAt(input.Config, 1, message)}
}

// misspellsIdentity reports whether a problem is the error for a misspelling of a key that identifies a document.
func misspellsIdentity(problem desired.Problem) bool {
	return problem.Severity == desired.Error && slices.Contains([]string{"apiVersion", "kind", "metadata", "name"}, problem.Meant)
}

// newUnexpandedUnit returns the Unit for templates that were not expanded, either on purpose or because kops failed.
func newUnexpandedUnit(source layout.Unit, cause error, name func(string) string) Unit {
	config := name(source.Template.Config)
	if errors.Is(cause, errNotExpanded) {
		return Unit{
			Hash:        source.TreeHash,
			NotExpanded: true,
			Clusters:    []desired.Cluster{{Name: source.Template.Cluster, File: config}},
		}
	}

	problem := errorAt(config, 1, "cannot expand the templates: "+cause.Error())
	return Unit{Hash: source.TreeHash, Retry: true, Problems: []desired.Problem{problem}}
}

func withLocalNames(problems []desired.Problem, name func(string) string) []desired.Problem {
	for i, problem := range problems {
		problems[i].File = name(problem.File)
	}
	return problems
}

// templateDocuments returns the documents of a templated unit: its Cluster, even if expansion failed, and the other documents
// that the templates generate for that cluster.
func (m *Reader) templateDocuments(source layout.Unit, expanded expansion) []document {
	input := source.Template
	if input == nil || input.Cluster == "" {
		return nil
	}

	documents := []document{{
		Identity: kopsspec.Identity{Kind: kopsspec.KindCluster, Name: input.Cluster, Cluster: input.Cluster, Line: 1},
		file:     input.Config,
		unit:     source.Path,
	}}
	for _, id := range m.identifyCached(fmt.Sprint(source.TreeHash, " expanded ", len(expanded.text)), expanded.text) {
		if id.Cluster == input.Cluster && id.Kind != kopsspec.KindCluster {
			documents = append(documents, document{Identity: id, file: templates.OutputName(input.Config), unit: source.Path})
		}
	}
	return documents
}
