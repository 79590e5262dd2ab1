package desired

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/instancetype"
)

// Problem is an error or warning about a manifest, with its position in the file.
type Problem = kopsspec.Problem

// The severities of a [Problem].
const (
	Error   = kopsspec.Error
	Warning = kopsspec.Warning
)

// Problem converts an error message of another program, such as kops, to an error with a position in the manifests. path is a
// field of the named instance group, or of the Cluster document if group is empty. If path is empty, the position is that of
// the first value that the message quotes.
func (c Cluster) Problem(group, path, message string) Problem {
	source := c.manifest.Source
	if group != "" {
		source = c.manifest.findGroup(group).Source
	}
	if path == "" {
		path = source.FindQuotedPath(message)
	}
	return source.Problem(Error, source.TranslateKopsPath(path), message)
}

// KopsVersionProblem returns an error at the annotation quorate.dev/kops-version, or at the Cluster document if that annotation
// is not set.
func (c Cluster) KopsVersionProblem(message string) Problem {
	path := ""
	if c.Policy.KopsVersion != "" {
		path = annotationPath(kopsVersion)
	}
	return c.manifest.Source.Problem(Error, path, message)
}

// VersionProblem returns an error at the cluster's spec.kubernetesVersion.
func (c Cluster) VersionProblem(message string) Problem {
	return c.manifest.Source.Problem(Error, "spec.kubernetesVersion", message)
}

// report collects problems.
type report struct{ problems []Problem }

// hasUnreadableDocument reports whether a file in the folder has an error that concerns a whole document. The content of such a
// document is unknown.
func (r *report) hasUnreadableDocument(folder string) bool {
	return slices.ContainsFunc(r.problems, func(p Problem) bool {
		return isError(p) && p.Path == "" && path.Dir(p.File) == folder
	})
}

func (r *report) errorf(s kopsspec.Source, path, format string, args ...any) {
	r.add(s.Problem(Error, path, fmt.Sprintf(format, args...)))
}

func (r *report) warnf(s kopsspec.Source, path, format string, args ...any) {
	r.add(s.Problem(Warning, path, fmt.Sprintf(format, args...)))
}

// addUnlessDuplicate adds the problems, but skips those at a position that already has a problem of the same kind. This keeps
// one mistake from being reported twice.
func (r *report) addUnlessDuplicate(problems []Problem) {
	withoutMessage := func(p Problem) Problem {
		p.Message = ""
		return p
	}

	seen := map[Problem]bool{}
	for _, p := range r.problems {
		seen[withoutMessage(p)] = true
	}

	for _, p := range problems {
		if !seen[withoutMessage(p)] {
			seen[withoutMessage(p)] = true
			r.add(p)
		}
	}
}

func (r *report) add(problems ...Problem) { r.problems = append(r.problems, problems...) }

func isError(p Problem) bool { return p.Severity == Error }

func isPastLimit(p Problem) bool { return p.PastLimit }

// SummarizeProblems summarizes problems in one sentence: their number and the first one, preferring a syntax error. It returns
// the zero value if there are none. The short form omits the YAML path if there is a line number.
func SummarizeProblems(problems []Problem) condition.Long {
	if len(problems) == 0 {
		return condition.Long{}
	}

	first := problems[0]
	if i := slices.IndexFunc(problems, func(p Problem) bool { return p.Syntax }); i >= 0 {
		first = problems[i]
	}

	count := ""
	if len(problems) > 1 {
		count = fmt.Sprintf("%d problems, the first: ", len(problems))
	}

	short := first
	if first.Line > 0 {
		short.Path = ""
	}
	return condition.Long{Whole: count + first.String(), Short: count + short.String()}
}

// Remedy returns advice on fixing a field of an instance group that kops has rejected, for cases where kops's own message gives
// none. path is the field's YAML path. It returns "" if there is nothing to add.
func (c Cluster) Remedy(group, path string) string {
	spec := c.manifest.findGroup(group).Spec
	if path == "spec.machineType" {
		return instanceTypeRemedy(strings.Split(spec.MachineType, ",")...)
	}

	if policy := spec.MixedInstancesPolicy; policy != nil {
		for i, name := range policy.Instances {
			if path == itemPath("spec.mixedInstancesPolicy.instances", i) {
				return instanceTypeRemedy(name)
			}
		}
	}

	for i, name := range spec.Subnets {
		if path == itemPath("spec.subnets", i) {
			return c.manifest.subnetRemedy(name)
		}
	}
	return ""
}

// subnetRemedy lists the cluster's subnets if name is not one of them. It returns "" otherwise.
func (m manifest) subnetRemedy(name string) string {
	var names []string
	for _, subnet := range m.Spec.Subnets {
		names = append(names, subnet.Name)
	}

	if len(names) == 0 || slices.Contains(names, name) {
		return ""
	}
	return "name a subnet of the cluster: " + strings.Join(names, ", ")
}

// instanceTypeRemedy returns advice for the first name that is not a known instance type, or "" if all are known.
func instanceTypeRemedy(names ...string) string {
	for _, name := range names {
		if _, ok := instancetype.Find(name); !ok && name != "" {
			return cmp.Or(suggestType(name), "write an EC2 instance type such as m5.large")
		}
	}
	return ""
}

// itemPath returns the YAML path of item i of the list at path.
func itemPath(path string, i int) string { return fmt.Sprintf("%s[%d]", path, i) }

// stringsAt returns the strings below value that match a pattern, keyed by YAML path. path is the YAML path of value itself.
// The pattern is a dotted path in which [] stands for every item of a list, as in etcdClusters[].name.
func stringsAt(value any, path, pattern string) map[string]string {
	found := map[string]string{}
	if text, ok := value.(string); ok && pattern == "" {
		found[path] = text
	}

	fields, ok := value.(map[string]any)
	if !ok {
		return found
	}

	key, rest, _ := strings.Cut(pattern, ".")
	key, isList := strings.CutSuffix(key, "[]")
	if !isList {
		return stringsAt(fields[key], path+"."+key, rest)
	}

	items, _ := fields[key].([]any)
	for i, v := range items {
		maps.Copy(found, stringsAt(v, itemPath(path+"."+key, i), rest))
	}
	return found
}

// Locate returns the file and line of a field, such as "InstanceGroup nodes spec.hooks" or "Cluster spec.sshAccess", or of an addon
// object, such as "ConfigMap shop/web". It returns "" for a document that the manifests lack.
func (c Cluster) Locate(field string) string {
	sources := map[string]kopsspec.Source{"Cluster": c.manifest.Source}
	for _, group := range c.manifest.groups {
		sources["InstanceGroup "+group.Name()] = group.Source
	}
	for _, addon := range c.manifest.addons {
		sources[addon.Kind+" "+strings.TrimPrefix(addon.Namespace+"/"+addon.Name, "/")] = addon.Source
	}

	for document, source := range sources {
		if path, found := strings.CutPrefix(field+" ", document+" "); found {
			at := source.At(strings.TrimSpace(path))
			return fmt.Sprintf("%s:%d", at.File, at.Line)
		}
	}
	return ""
}
