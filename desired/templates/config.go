// Package templates expands a cluster's templates and values into manifests with kops toolbox template.
//
// A folder with a [ConfigFile] is a cluster whose manifests are generated. [ParseConfig] returns the files that it needs, the
// caller reads them from the repository into an [Input], and [Expander.Expand] runs kops on that.
package templates

import (
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/quorate/quorate/desired/kopsspec"
)

// ConfigFile is the name of the file that holds the arguments of kops toolbox template.
const ConfigFile = "quorate-template.yaml"

// OutputName returns the file name that problems use for the expanded text of a [ConfigFile]. Their line numbers refer to the
// output of quorate render.
func OutputName(config string) string { return config + " (quorate render)" }

// A File is a file of the repository.
type File struct {
	Path string // from the root of the repository
	Data []byte
}

// An Input has everything that the manifests of one cluster are generated from.
type Input struct {
	// Config is the path of the [ConfigFile].
	Config string
	// Cluster is the name of the one cluster that the templates must describe. It is empty if it cannot be read.
	Cluster string
	// KopsVersion is the kops that expands the templates; empty for the default one.
	KopsVersion string
	// AllowMissing expands a value that is not set to nothing, as --fail-on-missing=false does.
	AllowMissing bool
	// Templates, Values and Snippets are in the order in which kops reads them. Later values override earlier ones.
	Templates, Values, Snippets []File
}

// A Reference is a file or folder that a [ConfigFile] names.
type Reference struct {
	// Path is relative to the root of the repository. It starts with ".." if it points outside the repository.
	Path string
	// Into points to the list in the [Input] that the caller appends the files to.
	Into *[]File
	// At is the position of the reference in the [ConfigFile], as an error whose message the caller can fill in.
	At kopsspec.Problem
}

type configDocument struct {
	APIVersion    string   `yaml:"apiVersion"`
	Kind          string   `yaml:"kind"`
	Cluster       string   `yaml:"cluster"`
	Templates     []string `yaml:"templates"`
	Values        []string `yaml:"values"`
	Snippets      []string `yaml:"snippets"`
	KopsVersion   string   `yaml:"kopsVersion"`
	FailOnMissing *bool    `yaml:"failOnMissing"`
}

var (
	clusterName       = regexp.MustCompile(`^[a-z0-9][-a-z0-9.]{0,252}$`)
	clusterLine       = regexp.MustCompile(`(?m)^cluster: *["']?([^\s"']+)`)
	kopsVersionSyntax = regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9a-z.]+)?$`)
)

// maxReferences bounds each list of a [ConfigFile].
const maxReferences = 100

// ParseConfig parses a [ConfigFile]. The returned input has no files yet: the caller reads them from the references. The input
// has the cluster's name even if there are problems, so that a broken file is not mistaken for a deleted cluster.
func ParseConfig(config File) (*Input, []Reference, []kopsspec.Problem) {
	input := &Input{Config: config.Path}
	var doc configDocument
	source, problems := kopsspec.DecodeStrict(config.Path, config.Data, &doc)
	if problems != nil {
		if match := clusterLine.FindSubmatch(config.Data); match != nil {
			doc.Cluster = string(match[1])
		}
	}
	if clusterName.MatchString(doc.Cluster) {
		input.Cluster = doc.Cluster
	}
	if problems != nil {
		return input, nil, problems
	}

	input.KopsVersion = doc.KopsVersion
	input.AllowMissing = doc.FailOnMissing != nil && !*doc.FailOnMissing

	report := kopsspec.Report{Source: source}
	report.ExpectKind("Template", doc.APIVersion, doc.Kind)
	if input.Cluster == "" {
		report.Errorf("cluster", "write the DNS name of the cluster, as in cluster: dev.example.com")
	}
	if len(doc.Templates) == 0 {
		report.Errorf("templates", "list at least one template, as in templates: [../../templates/cluster.yaml]")
	}
	if doc.KopsVersion != "" && !kopsVersionSyntax.MatchString(doc.KopsVersion) {
		report.Errorf("kopsVersion", "write a whole version of kops, such as 1.36.2")
	}

	var references []Reference
	add := func(key string, paths []string, into *[]File) {
		if len(paths) > maxReferences {
			report.Errorf(key, "there are more than %d paths; name their folder", maxReferences)
			return
		}

		for i, written := range paths {
			at := fmt.Sprintf("%s[%d]", key, i)
			if written == "" || strings.HasPrefix(written, "/") {
				report.Errorf(at, "write the path relative to this file, as in ../../templates/cluster.yaml")
				continue
			}
			references = append(references, Reference{
				Path: path.Join(path.Dir(config.Path), written),
				Into: into,
				At:   source.Problem(kopsspec.Error, at, ""),
			})
		}
	}

	add("templates", doc.Templates, &input.Templates)
	add("values", doc.Values, &input.Values)
	add("snippets", doc.Snippets, &input.Snippets)
	return input, references, report.Problems
}
