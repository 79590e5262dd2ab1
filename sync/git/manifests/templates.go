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

// An expansion is what kops made of the templates of a unit. It is zero for a unit without any.
type expansion struct {
	text     []byte
	problems []desired.Problem
	err      error
}

func (m *Reader) expand(u gitrepo.Unit, expand templates.ExpandFunc) (e expansion) {
	in := u.Template
	switch {
	case in == nil || len(u.Problems) > 0:
		return e
	case expand == nil:
		return expansion{err: errNotExpanded}
	}
	if problems := refuseEncryptedInputs(in); len(problems) > 0 {
		return expansion{problems: problems}
	}
	if known, ok := m.expansions.lookup(u.TreeHash); ok {
		return known
	}
	defer condition.Recover(&e.err) // templates are hostile input, and one bug must not end the service for all
	if e.text, e.problems, e.err = expand(*in); e.err != nil {
		return e
	}
	return m.expansions.get(u.TreeHash, func() expansion { return e })
}

// refuseEncryptedInputs runs before kops does: a template can encode an encrypted value, which hides it in the result.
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

// replaceIgnoreRemedy corrects the problems of expanded templates, to which no ignore file applies.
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
		for _, id := range identify(f.Data) {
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

// unexpanded is a unit whose templates kops has not expanded.
func unexpanded(u gitrepo.Unit, why error, name func(string) string) Unit {
	config := name(u.Template.Config)
	if errors.Is(why, errNotExpanded) {
		return Unit{Hash: u.TreeHash, NotExpanded: true, Clusters: []desired.Cluster{{Name: u.Template.Cluster, File: config}}}
	}
	problem := desired.Problem{File: config, Line: 1, Column: 1, Severity: desired.Error, Message: "cannot expand the templates: " + why.Error()}
	return Unit{Hash: u.TreeHash, Retry: true, Problems: []desired.Problem{problem}}
}

func withLocalNames(problems []desired.Problem, name func(string) string) []desired.Problem {
	for i, p := range problems {
		problems[i].File = name(p.File)
	}
	return problems
}

// templateDocuments are those of a templated unit: its cluster, even if the templates fail, and what they make for that cluster.
func (m *Reader) templateDocuments(u gitrepo.Unit, e expansion) []document {
	in := u.Template
	if in == nil || in.Cluster == "" {
		return nil
	}
	documents := []document{{Identity: kopsspec.Identity{Kind: kopsspec.KindCluster, Name: in.Cluster, Cluster: in.Cluster, Line: 1}, file: in.Config, unit: u.Path}}
	for _, id := range m.identifyOnce(fmt.Sprint(u.TreeHash, " expanded ", len(e.text)), e.text) {
		if id.Cluster == in.Cluster && id.Kind != kopsspec.KindCluster {
			documents = append(documents, document{Identity: id, file: templates.OutputName(in.Config), unit: u.Path})
		}
	}
	return documents
}
