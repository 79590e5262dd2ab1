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

// document is the file as it is written.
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

// reader collects the problems with where they stand.
type reader struct{ kopsspec.Report }

// Read decodes the file of that name. With any problem there are no repositories: one that is left out would
// go unwatched.
func Read(file string, data []byte) ([]Repository, []desired.Problem) {
	r := &reader{}
	var doc document
	r.Source, r.Problems = kopsspec.Strict(file, data, "", &doc)
	if len(r.Problems) > 0 {
		return nil, r.Problems
	}
	all := r.check(doc)
	if len(r.Problems) > 0 {
		return nil, r.Problems
	}
	return all, nil
}

func (r *reader) check(doc document) []Repository {
	r.Expect("Repositories", doc.APIVersion, doc.Kind)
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
		if other, twice := urls[e.URL]; twice {
			r.Errorf(path+".url", "%s is this repository, too; say under clusters which of them follow something else", other)
		}
		names[e.Name] = true
		urls[e.URL] = e.Name
		all = append(all, r.repository(path, e))
	}
	return all
}

// nameShape is of what can be a folder and a part of an address anywhere.
var nameShape = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func (r *reader) repository(path string, e entry) Repository {
	if !nameShape.MatchString(e.Name) {
		r.Errorf(path+".name", "%q is no name; write at most 63 lower-case letters, digits and dashes", e.Name)
	}
	if e.URL == "" {
		r.Errorf(path+".url", "it is missing: a path, or a file, https or ssh URL")
	}
	git := gitrepo.Config{URL: e.URL, Branch: e.Branch, Tag: e.Tag, Commit: e.Commit, Auth: e.Git.Auth}
	if err := git.Check(); err != nil {
		r.Errorf(path, "%v", err)
	}
	if e.TrustedCommit != "" && (gitrepo.Config{Commit: e.TrustedCommit}).Check() != nil {
		r.Errorf(path+".trustedCommit", "%q is no commit; write all 40 digits", e.TrustedCommit)
	}
	return Repository{
		Name: e.Name, Git: git, Path: e.Path, WebhookSecretFile: e.WebhookSecretFile, TrustedCommit: e.TrustedCommit,
		Host: r.host(path+".host", e.Host), TokenFile: e.Git.TokenFile, Pins: r.pins(path+".clusters", e),
	}
}

func (r *reader) host(path string, cfg host.Config) host.Config {
	if cfg.Kind != "" && !slices.Contains(host.Kinds(), string(cfg.Kind)) {
		r.Errorf(path+".kind", "%q is no Git host; write one of %s", cfg.Kind, strings.Join(host.Kinds(), ", "))
	}
	if cfg.App != (host.App{}) && cfg.TokenFile != "" {
		r.Errorf(path, "give a tokenFile or an app, not both")
	}
	return cfg
}

// pins are the clusters that follow something else, by what they follow.
func (r *reader) pins(path string, e entry) []Pin {
	var pins []Pin
	for _, name := range slices.Sorted(maps.Keys(e.Clusters)) {
		at := e.Clusters[name]
		git := gitrepo.Config{URL: e.URL, Branch: at.Branch, Tag: at.Tag, Commit: at.Commit}
		if err := git.Check(); err != nil {
			r.Errorf(kopsspec.Join(path, name), "%v", err)
		}
		if at == (ref{}) {
			r.Errorf(kopsspec.Join(path, name), "say what it follows: a branch, a tag or a commit")
		}
		i := slices.IndexFunc(pins, func(p Pin) bool { return at == ref{p.Branch, p.Tag, p.Commit} })
		if i < 0 {
			i = len(pins)
			pins = append(pins, Pin{Branch: at.Branch, Tag: at.Tag, Commit: at.Commit})
		}
		pins[i].Clusters = append(pins[i].Clusters, name)
	}
	return pins
}
