package upgrade

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/templates"
	"github.com/quorate/quorate/sync/git/gitrepo"
	"github.com/quorate/quorate/sync/git/manifests"
)

// An Editor changes versions and images in the files of a repository, and no other byte.
//
// It does not trace where a value comes from, which may be an anchor, a values file or a template. It replaces one occurrence of the
// old text, reads all clusters that use the file again, and keeps the replacement only if it had the wanted effect.
type Editor struct {
	Listing gitrepo.Listing
	Reader  *manifests.Reader
	// Store is the state store of clusters whose manifests name none.
	Store string
	// Partial says that there may be clusters which the listing lacks. No template input outside a cluster's folder is edited then.
	Partial bool
}

// Edits are the outcome of [Editor.Edit].
type Edits struct {
	// Files have the new contents, by their paths in the listing.
	Files  map[string][]byte
	Made   []Change
	Failed []Note
	// Digests are those of the changed clusters, after the edits.
	Digests []string
}

// Edit makes as many of the changes of [Recommend] as it can. A cluster whose version cannot be changed keeps its images, too.
func (e Editor) Edit(changes []Change) Edits {
	s := session{Editor: e, files: map[string][]byte{}, wanted: map[Field]string{}, units: map[string]gitrepo.Unit{}}
	byFile := map[string]gitrepo.Unit{}
	for _, u := range e.Listing.Units {
		for _, f := range u.Files {
			byFile[e.localName(f.Path)] = u
		}
		if u.Template != nil {
			byFile[e.localName(u.Template.Config)] = u
		}
	}
	for _, c := range changes {
		s.wanted[c.Field] = c.To
		s.units[c.Cluster] = byFile[c.file]
	}
	out := Edits{Files: s.files}
	changed := map[string]bool{}
	versions := slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return c.InstanceGroup != "" })
	images := slices.DeleteFunc(slices.Clone(changes), func(c Change) bool { return c.InstanceGroup == "" })
	for _, c := range slices.Concat(versions, images) {
		if s.wanted[c.Field] == "" {
			continue
		}
		if err := s.apply(c); err == nil {
			out.Made = append(out.Made, c)
			changed[c.Cluster] = true
		} else if out.Failed = append(out.Failed, Note{c.Field, fmt.Sprintf("cannot change it to %s: %v", c.To, err)}); c.InstanceGroup == "" {
			maps.DeleteFunc(s.wanted, func(f Field, _ string) bool { return f.Cluster == c.Cluster })
		}
	}
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		for _, c := range s.read(s.units[name], s.files).Clusters {
			out.Digests = append(out.Digests, c.Digest)
		}
	}
	return out
}

func (e Editor) localName(path string) string {
	if e.Listing.LocalName == nil {
		return path
	}
	return e.Listing.LocalName(path)
}

// A session is one call of [Editor.Edit].
type session struct {
	Editor
	files  map[string][]byte // as edited so far
	wanted map[Field]string
	units  map[string]gitrepo.Unit // by cluster
}

func (s session) apply(c Change) error {
	unit := s.units[c.Cluster]
	if fieldsOf(s.read(unit, s.files))[c.Field] == c.To {
		return nil // it shares the value with an earlier change
	}
	var refused, invalid error
	for _, file := range sourcesOf(withFiles(unit, s.files)) {
		for data := range replacements(file.Data, c) {
			trial := maps.Clone(s.files)
			trial[file.Path] = data
			after := s.read(unit, trial)
			if problems := after.Errors(); len(problems) > 0 {
				invalid = cmp.Or(invalid, errors.New(problems[0].String()))
				continue
			}
			if fieldsOf(after)[c.Field] != c.To {
				continue
			}
			err := s.checkOthers(unit, file.Path, trial)
			if err == nil {
				s.files[file.Path] = data
				return nil
			}
			refused = cmp.Or(refused, err)
		}
	}
	return cmp.Or(refused, invalid, fmt.Errorf("no file of the cluster sets it with the text %s; write the whole value in one place", strings.TrimPrefix(c.From, "v")))
}

// checkOthers refuses an edit of a file that changes a cluster, a version or an image that is not to change.
func (s session) checkOthers(edited gitrepo.Unit, path string, trial map[string][]byte) error {
	name := s.localName(path)
	if s.Partial && edited.Template != nil && edited.Path != "." && !strings.HasPrefix(path, edited.Path+"/") {
		return fmt.Errorf("it is set in %s, and outside a Git working copy it is unknown which other clusters use that file", name)
	}
	for _, u := range s.Listing.Units {
		if !slices.ContainsFunc(sourcesOf(u), func(f templates.File) bool { return f.Path == path }) {
			continue
		}
		before := s.read(u, s.files)
		after := s.read(u, trial)
		if problems := slices.Concat(before.Errors(), after.Errors()); len(problems) > 0 {
			return fmt.Errorf("it is set in %s, which %s uses, too, and there it cannot be checked: %s", name, u.Path, problems[0])
		}
		if other := s.findUnwanted(before, after); other != "" {
			return fmt.Errorf("it is set in %s, where it would also change %s; give each its own value, such as in the cluster's own values file", name, other)
		}
	}
	return nil
}

// findUnwanted names the first thing that differs and should not. A template may use a version in further fields of a cluster
// that is upgraded.
func (s session) findUnwanted(before, after manifests.Unit) string {
	was := fieldsOf(before)
	is := fieldsOf(after)
	fields := slices.SortedFunc(maps.Keys(was), func(a, b Field) int { return strings.Compare(a.String(), b.String()) })
	for _, c := range before.Clusters {
		upgraded := false
		for _, f := range fields {
			switch {
			case f.Cluster != c.Name || was[f] == is[f]:
			case s.wanted[f] == is[f] && is[f] != "":
				upgraded = true
			case f.InstanceGroup == "":
				return c.Name
			default:
				return "instance group " + f.InstanceGroup + " of " + c.Name
			}
		}
		if !upgraded && !slices.ContainsFunc(after.Clusters, func(other desired.Cluster) bool { return other.Digest == c.Digest }) {
			return c.Name
		}
	}
	return ""
}

func (s session) read(u gitrepo.Unit, files map[string][]byte) manifests.Unit {
	return s.Reader.Read(gitrepo.Listing{Units: []gitrepo.Unit{withFiles(u, files)}, LocalName: s.Listing.LocalName}, s.Store)[u.Path]
}

func fieldsOf(u manifests.Unit) map[Field]string {
	fields := map[Field]string{}
	for _, c := range u.Clusters {
		fields[Field{Cluster: c.Name}] = c.KubernetesVersion
		for _, g := range c.WrittenImages() {
			fields[Field{c.Name, g.InstanceGroup}] = g.Image
		}
	}
	return fields
}

// sourcesOf lists the files that a unit is made from, with the likeliest place of a value first.
func sourcesOf(u gitrepo.Unit) (files []templates.File) {
	for _, f := range u.Files {
		files = append(files, templates.File{Path: f.Path, Data: f.Data})
	}
	if in := u.Template; in != nil {
		values := slices.Clone(in.Values)
		slices.Reverse(values) // the last one wins
		return slices.Concat(values, files, in.Templates, in.Snippets)
	}
	return files
}

// withFiles returns a copy of the unit with some files replaced, and with another hash if any is: the reader caches by it.
func withFiles(u gitrepo.Unit, files map[string][]byte) gitrepo.Unit {
	replace := func(path string, data *[]byte) {
		if edited, found := files[path]; found {
			*data, u.TreeHash = edited, fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s %s\n%s", u.TreeHash, path, edited)))
		}
	}
	u.Files = slices.Clone(u.Files)
	for i := range u.Files {
		replace(u.Files[i].Path, &u.Files[i].Data)
	}
	if u.Template != nil {
		u.Template = new(*u.Template)
		for _, list := range []*[]templates.File{&u.Template.Templates, &u.Template.Values, &u.Template.Snippets} {
			*list = slices.Clone(*list)
			for i := range *list {
				replace((*list)[i].Path, &(*list)[i].Data)
			}
		}
	}
	return u
}

// replacements yields the text with one occurrence of the old value replaced. A template may add the v of a version, and all of an
// image's name but its build date.
func replacements(text []byte, c Change) iter.Seq[[]byte] {
	from := strings.TrimPrefix(c.From, "v")
	to := strings.TrimPrefix(c.To, "v")
	if c.InstanceGroup != "" {
		from = c.From
		to = c.To
		if date := strings.LastIndex(from, "-") + 1; strings.HasPrefix(to, from[:date]) {
			from = from[date:]
			to = to[date:]
		}
	}
	return func(yield func([]byte) bool) {
		for at := 0; from != ""; at += len(from) {
			offset := bytes.Index(text[at:], []byte(from))
			if at += offset; offset < 0 || !yield(slices.Concat(text[:at], []byte(to), text[at+len(from):])) {
				return
			}
		}
	}
}
