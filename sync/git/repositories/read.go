package repositories

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/hosts/host"
)

// document is the YAML schema of the file.
type document struct {
	APIVersion   string  `yaml:"apiVersion"`
	Kind         string  `yaml:"kind"`
	Repositories []entry `yaml:"repositories"`
}

type entry struct {
	Name string `yaml:"name"`
	URL  string `yaml:"url"`
	ref  `yaml:",inline"`
	Path string `yaml:"path"`
	Git  struct {
		TokenFile    string `yaml:"tokenFile"`
		gitrepo.Auth `yaml:",inline"`
	} `yaml:"git"`
	Host              host.Config    `yaml:"host"`
	WebhookSecretFile string         `yaml:"webhookSecretFile"`
	TrustedCommit     string         `yaml:"trustedCommit"`
	Clusters          map[string]ref `yaml:"clusters"`
}

type ref struct {
	Branch string `yaml:"branch"`
	Tag    string `yaml:"tag"`
	Commit string `yaml:"commit"`
}

// reader validates the file and collects problems with their positions.
type reader struct{ kopsspec.Report }

// Read parses and validates data; file is its name for messages. If there is any problem, no repositories are returned,
// because a partial list would leave some of them unwatched.
func Read(file string, data []byte) ([]Repository, []desired.Problem) {
	r := &reader{}
	var doc document
	r.Source, r.Problems = kopsspec.DecodeStrict(file, data, "", &doc)
	if len(r.Problems) > 0 {
		return nil, r.Problems
	}
	all := r.parseDocument(doc)
	if len(r.Problems) > 0 {
		return nil, r.Problems
	}
	return all, nil
}

func (r *reader) parseDocument(doc document) []Repository {
	r.ExpectKind("Repositories", doc.APIVersion, doc.Kind)
	if len(doc.Repositories) == 0 {
		r.Errorf("repositories", "there is none; name one at least")
	}
	var all []Repository
	names := map[string]bool{}
	urls := map[string]string{}
	for i, e := range doc.Repositories {
		path := fmt.Sprintf("repositories[%d]", i)
		if names[e.Name] {
			r.Errorf(path+".name", "another repository is called %q, too", e.Name)
		}
		if other, isDuplicate := urls[e.URL]; isDuplicate {
			r.Errorf(path+".url", "%s is this repository, too; say under clusters which of them follow something else", other)
		}
		names[e.Name] = true
		urls[e.URL] = e.Name
		all = append(all, r.parseRepository(path, e))
	}
	return all
}

// validName matches names that are safe as a folder name and in a URL.
var validName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func (r *reader) parseRepository(path string, e entry) Repository {
	if !validName.MatchString(e.Name) {
		r.Errorf(path+".name", "%q is no name; write at most 63 lower-case letters, digits and dashes", e.Name)
	}
	if e.URL == "" {
		r.Errorf(path+".url", "it is missing: a path, or a file, https or ssh URL")
	}
	git := gitrepo.Config{URL: e.URL, Branch: e.Branch, Tag: e.Tag, Commit: e.Commit, Auth: e.Git.Auth}
	if err := git.ValidateRef(); err != nil {
		r.Errorf(path, "%v", err)
	}
	if e.TrustedCommit != "" && (gitrepo.Config{Commit: e.TrustedCommit}).ValidateRef() != nil {
		r.Errorf(path+".trustedCommit", "%q is no commit; write all 40 digits", e.TrustedCommit)
	}
	return Repository{
		Name: e.Name, Git: git, Path: e.Path, WebhookSecretFile: e.WebhookSecretFile, TrustedCommit: e.TrustedCommit,
		Host: r.validateHost(path+".host", e.Host), TokenFile: e.Git.TokenFile, Pins: r.parsePins(path+".clusters", e),
	}
}

func (r *reader) validateHost(path string, cfg host.Config) host.Config {
	if cfg.Kind != "" && !slices.Contains(host.Kinds(), string(cfg.Kind)) {
		r.Errorf(path+".kind", "%q is no Git host; write one of %s", cfg.Kind, strings.Join(host.Kinds(), ", "))
	}
	if cfg.App != (host.App{}) && cfg.TokenFile != "" {
		r.Errorf(path, "give a tokenFile or an app, not both")
	}
	return cfg
}

// parsePins validates the per-cluster refs, and returns one Pin for each distinct branch, tag or commit, with the clusters
// that follow it.
func (r *reader) parsePins(path string, e entry) []Pin {
	var pins []Pin
	for _, name := range slices.Sorted(maps.Keys(e.Clusters)) {
		target := e.Clusters[name]
		git := gitrepo.Config{URL: e.URL, Branch: target.Branch, Tag: target.Tag, Commit: target.Commit}
		if err := git.ValidateRef(); err != nil {
			r.Errorf(kopsspec.JoinYAMLPath(path, name), "%v", err)
		}
		if target == (ref{}) {
			r.Errorf(kopsspec.JoinYAMLPath(path, name), "say what it follows: a branch, a tag or a commit")
		}
		i := slices.IndexFunc(pins, func(p Pin) bool { return target == ref{p.Branch, p.Tag, p.Commit} })
		if i < 0 {
			i = len(pins)
			pins = append(pins, Pin{Branch: target.Branch, Tag: target.Tag, Commit: target.Commit})
		}
		pins[i].Clusters = append(pins[i].Clusters, name)
	}
	return pins
}
