package manifests

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/condition"
	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/git/gitrepo"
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
func (m *Reader) expandTemplates(unit gitrepo.Unit, expand templates.ExpandFunc) (result expansion) {
	input := unit.Template
	switch {
	case input == nil || len(unit.Problems) > 0:
		return result
	case expand == nil:
		return expansion{err: errNotExpanded}
	}
	if problems := refuseEncryptedInputs(input); len(problems) > 0 {
		return expansion{problems: problems}
	}

	if known, ok := m.expansions.lookup(unit.TreeHash); ok {
		return known
	}

	defer condition.Recover(&result.err) // templates are untrusted, and a panic on one must not stop the service
	if result.text, result.problems, result.err = expand(*input); result.err != nil {
		return result
	}
	return m.expansions.getOrCompute(unit.TreeHash, func() expansion { return result })
}

// refuseEncryptedInputs returns an error for each input that is encrypted with SOPS. It checks the inputs rather than the
// output, because a template can re-encode an encrypted value and so hide it.
func refuseEncryptedInputs(in *templates.Input) (problems []desired.Problem) {
	const message = "the file is encrypted with SOPS, which Quorate does not decrypt; to exclude it, remove it from " + templates.ConfigFile +
		" and list it in " + gitrepo.IgnoreFile

	for _, f := range slices.Concat(in.Templates, in.Values, in.Snippets) {
		if line, found := kopsspec.FindEncryptedLine(f.Data); found {
			problems = append(problems, desired.Problem{File: f.Path, Line: line, Column: 1, Severity: desired.Error, Message: message})
		}
	}
	return problems
}

// replaceIgnoreRemedy rewrites the advice to use an ignore file in the problems of the template output, where ignore files
// have no effect.
func replaceIgnoreRemedy(problems []desired.Problem, output string) {
	for i, p := range problems {
		if p.File == output {
			problems[i].Message = strings.Replace(p.Message, kopsspec.IgnoreRemedy, "remove it from the templates", 1)
		}
	}
}

// checkCluster requires that a templated unit describes the cluster that it names, and no other. So a shared file cannot add,
// rename or remove a cluster.
func checkCluster(in *templates.Input, files []desired.File) []desired.Problem {
	var names []string
	for _, f := range files {
		for _, id := range identifyDocuments(f.Data) {
			if id.Kind == kopsspec.KindCluster {
				names = append(names, id.Name)
			}
		}
	}
	if slices.Equal(names, []string{in.Cluster}) {
		return nil
	}

	message := fmt.Sprintf("the templates must describe exactly the cluster %s, and describe %.100q; give one Cluster document the name {{ .clusterName }}, and check with quorate render",
		in.Cluster, names[:min(len(names), 3)])
	return []desired.Problem{{File: in.Config, Line: 1, Column: 1, Severity: desired.Error, Message: message}}
}

// newUnexpandedUnit returns the Unit for templates that were not expanded, either on purpose or because kops failed.
func newUnexpandedUnit(u gitrepo.Unit, cause error, name func(string) string) Unit {
	config := name(u.Template.Config)
	if errors.Is(cause, errNotExpanded) {
		return Unit{
			Hash:        u.TreeHash,
			NotExpanded: true,
			Clusters:    []desired.Cluster{{Name: u.Template.Cluster, File: config}},
		}
	}

	problem := desired.Problem{
		File:     config,
		Line:     1,
		Column:   1,
		Severity: desired.Error,
		Message:  "cannot expand the templates: " + cause.Error(),
	}
	return Unit{Hash: u.TreeHash, Retry: true, Problems: []desired.Problem{problem}}
}

func withLocalNames(problems []desired.Problem, name func(string) string) []desired.Problem {
	for i, p := range problems {
		problems[i].File = name(p.File)
	}
	return problems
}

// templateDocuments returns the documents of a templated unit: its Cluster, even if expansion failed, and the other documents
// that the templates generate for that cluster.
func (m *Reader) templateDocuments(u gitrepo.Unit, e expansion) []document {
	in := u.Template
	if in == nil || in.Cluster == "" {
		return nil
	}

	documents := []document{{
		Identity: kopsspec.Identity{Kind: kopsspec.KindCluster, Name: in.Cluster, Cluster: in.Cluster, Line: 1},
		file:     in.Config,
		unit:     u.Path,
	}}
	for _, id := range m.identifyCached(fmt.Sprint(u.TreeHash, " expanded ", len(e.text)), e.text) {
		if id.Cluster == in.Cluster && id.Kind != kopsspec.KindCluster {
			documents = append(documents, document{Identity: id, file: templates.OutputName(in.Config), unit: u.Path})
		}
	}
	return documents
}
