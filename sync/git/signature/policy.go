package signature

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/pathpattern"
)

// File is where the policy stands, at the root of the repository, beside the other rules.
const File = "quorate.yaml"

// A Policy says who may sign for what. The zero value is not in force, and refuses nothing.
type Policy struct {
	ssh     []allowed
	pgp     []pgpSigner
	rules   []rule
	revoked map[string]bool // fingerprints
	sources []string        // files that it was read from
	lost    bool
}

type rule struct {
	path    string // a pattern of paths; ** matches folders
	signers []string
}

// InForce reports whether there is a policy at all.
func (p Policy) InForce() bool { return p.lost || len(p.rules) > 0 }

// Lost is a policy that is known to have been in force and cannot be read any more. It allows nothing.
func Lost() Policy { return Policy{lost: true} }

// document is the part of quorate.yaml about signatures; see docs/how-to/require-signed-commits.md.
type document struct {
	AllowedSigners     string          `yaml:"allowedSigners" doc:"SSH keys, in OpenSSH's format of allowed signers"`
	AllowedSignersFile string          `yaml:"allowedSignersFile" doc:"a file of the repository with the same"`
	RevokedKeys        string          `yaml:"revokedKeys" doc:"keys, authorities or fingerprints that no longer count, one on each line"`
	RevokedKeysFile    string          `yaml:"revokedKeysFile" doc:"a file of the repository with the same"`
	OpenPGP            []keyDocument   `yaml:"openpgp" doc:"OpenPGP keys"`
	Allow              []allowDocument `yaml:"allow" doc:"who may change which paths; the last rule that matches decides"`
}

type keyDocument struct {
	Name    string `yaml:"name" doc:"what the rules call the key's owner"`
	Key     string `yaml:"key" doc:"the armored public key"`
	KeyFile string `yaml:"keyFile" doc:"a file of the repository with the same"`
}

type allowDocument struct {
	Path    string   `yaml:"path" doc:"a pattern of paths"`
	Signers []string `yaml:"signers" doc:"patterns of signers"`
}

// Read makes the policy of a quorate.yaml, none if it says nothing of signatures. file reads the
// files that it names, from the same commit. With any problem the policy must not be gone by.
func Read(data []byte, file func(path string) ([]byte, error)) (Policy, []desired.Problem) {
	var doc struct {
		Signatures document `yaml:"signatures"`
	}
	section, problems := kopsspec.Strict(File, data, "signatures", &doc)
	if len(problems) > 0 || !section.Has("signatures") {
		return Policy{}, problems
	}
	r := &reader{kopsspec.Report{Source: section}, file}
	p := r.policy(doc.Signatures)
	if len(r.Problems) > 0 {
		return Policy{}, r.Problems
	}
	return p, nil
}

type reader struct {
	kopsspec.Report
	file func(path string) ([]byte, error)
}

// text is what is written inline, or the file that is named instead; place is where its first line
// stands, for problems with one of its lines.
func (r *reader) text(path, inline, name string, sources *[]string) (text string, place lines) {
	if inline != "" && name != "" {
		r.Errorf(path, "it is written here and in a file; keep one")
	}
	if name == "" {
		return inline, lines{file: File, before: r.TextLine(path) - 1, path: path}
	}
	data, err := r.file(name)
	if err != nil {
		r.Errorf(path+"File", "%s cannot be read: %v", name, err)
		return "", lines{}
	}
	*sources = append(*sources, name)
	return string(data), lines{file: name}
}

// lines says where a line of a text stands.
type lines struct {
	file   string
	before int
	path   string
}

func (r *reader) lineProblem(l lines, line int, message string) {
	r.Problems = append(r.Problems, desired.Problem{File: l.file, Line: l.before + line, Column: 1, Path: l.path, Severity: desired.Error, Message: message})
}

func (r *reader) policy(doc document) Policy {
	p := Policy{revoked: map[string]bool{}, sources: []string{File}}
	text, place := r.text("signatures.allowedSigners", doc.AllowedSigners, doc.AllowedSignersFile, &p.sources)
	p.ssh = r.allowedSigners(text, place)
	text, place = r.text("signatures.revokedKeys", doc.RevokedKeys, doc.RevokedKeysFile, &p.sources)
	r.revokedKeys(text, place, p.revoked)
	for i, k := range doc.OpenPGP {
		r.openPGP(fmt.Sprintf("signatures.openpgp[%d]", i), k, &p)
	}
	if len(doc.Allow) == 0 {
		r.Errorf("signatures.allow", "no signer may change anything; write which signers may change which paths")
	}
	for i, a := range doc.Allow {
		r.rule(fmt.Sprintf("signatures.allow[%d]", i), a, &p)
	}
	return p
}

func (r *reader) openPGP(path string, k keyDocument, p *Policy) {
	if k.Name == "" {
		r.Errorf(path+".name", "the key needs the name by which rules call its owner")
	}
	text, _ := r.text(path+".key", k.Key, k.KeyFile, &p.sources)
	entity, err := readKey(text)
	if err != nil {
		r.Errorf(path+".key", "%v", err)
		return
	}
	s := pgpSigner{k.Name, entity}
	p.pgp = append(p.pgp, s)
	for _, fingerprint := range s.withdrawn() {
		p.revoked[fingerprint] = true
	}
}

func (r *reader) rule(path string, a allowDocument, p *Policy) {
	if err := pathpattern.Check(a.Path); err != nil {
		r.Errorf(path+".path", "%q %v", a.Path, err)
	}
	if len(a.Signers) == 0 {
		r.Errorf(path+".signers", "no signer may change %s; name who may", a.Path)
	}
	for i, name := range a.Signers {
		if !p.knows(name) {
			r.Errorf(fmt.Sprintf("%s.signers[%d]", path, i), "%q has no key here", name)
		}
	}
	p.rules = append(p.rules, rule{a.Path, a.Signers})
}

// knows reports whether a rule's signer can ever match: a name or a pattern of names, or a user for
// whom an authority vouches.
func (p Policy) knows(signer string) bool {
	for _, a := range p.ssh {
		for _, principal := range a.principals {
			if matches(signer, principal) || a.authority && anyMatches(a.principals, signer) {
				return true
			}
		}
	}
	return slices.ContainsFunc(p.pgp, func(s pgpSigner) bool { return matches(signer, s.name) })
}
