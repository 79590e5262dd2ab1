package signature

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/pathpattern"
)

// File is the path of the file that contains the signature policy, along with the repository's other rules.
const File = "quorate.yaml"

// A Policy defines which signers may change which paths. The zero value requires no signatures and refuses nothing.
type Policy struct {
	ssh     []allowedSigner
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

// LostPolicy returns the stand-in for a policy that was in force but can no longer be read. It allows nothing.
func LostPolicy() Policy { return Policy{lost: true} }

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

// Read parses the policy in a quorate.yaml. It returns the zero Policy if there is no signatures section. file reads the
// files that the policy refers to, from the same commit. If there are problems, the policy must not be used.
func Read(data []byte, file func(path string) ([]byte, error)) (Policy, []desired.Problem) {
	var doc struct {
		Signatures document `yaml:"signatures"`
	}
	section, problems := kopsspec.DecodeStrict(File, data, "signatures", &doc)
	if len(problems) > 0 || !section.Has("signatures") {
		return Policy{}, problems
	}
	r := &reader{kopsspec.Report{Source: section}, file}
	p := r.parsePolicy(doc.Signatures)
	if len(r.Problems) > 0 {
		return Policy{}, r.Problems
	}
	return p, nil
}

type reader struct {
	kopsspec.Report
	readFile func(path string) ([]byte, error)
}

// readInlineOrFile returns the inline text of the field at path or, if name is set, the content of that file. It adds the
// file to sources. origin locates the text for error messages.
func (r *reader) readInlineOrFile(path, inline, name string, sources *[]string) (text string, origin textOrigin) {
	if inline != "" && name != "" {
		r.Errorf(path, "it is written here and in a file; keep one")
	}
	if name == "" {
		return inline, textOrigin{file: File, lineOffset: r.TextLine(path) - 1, path: path}
	}
	data, err := r.readFile(name)
	if err != nil {
		r.Errorf(path+"File", "%s cannot be read: %v", name, err)
		return "", textOrigin{}
	}
	*sources = append(*sources, name)
	return string(data), textOrigin{file: name}
}

// textOrigin locates a multi-line text: its file, the number of lines before it, and its YAML path if it is inline.
type textOrigin struct {
	file       string
	lineOffset int
	path       string
}

func (r *reader) addLineProblem(origin textOrigin, line int, message string) {
	r.Problems = append(r.Problems, desired.Problem{File: origin.file, Line: origin.lineOffset + line, Column: 1, Path: origin.path, Severity: desired.Error, Message: message})
}

func (r *reader) parsePolicy(doc document) Policy {
	p := Policy{revoked: map[string]bool{}, sources: []string{File}}
	text, origin := r.readInlineOrFile("signatures.allowedSigners", doc.AllowedSigners, doc.AllowedSignersFile, &p.sources)
	p.ssh = r.parseAllowedSigners(text, origin)
	text, origin = r.readInlineOrFile("signatures.revokedKeys", doc.RevokedKeys, doc.RevokedKeysFile, &p.sources)
	r.parseRevokedKeys(text, origin, p.revoked)
	for i, k := range doc.OpenPGP {
		r.addPGPSigner(fmt.Sprintf("signatures.openpgp[%d]", i), k, &p)
	}
	if len(doc.Allow) == 0 {
		r.Errorf("signatures.allow", "no signer may change anything; write which signers may change which paths")
	}
	for i, a := range doc.Allow {
		r.addRule(fmt.Sprintf("signatures.allow[%d]", i), a, &p)
	}
	return p
}

func (r *reader) addPGPSigner(path string, k keyDocument, p *Policy) {
	if k.Name == "" {
		r.Errorf(path+".name", "the key needs the name by which rules call its owner")
	}
	text, _ := r.readInlineOrFile(path+".key", k.Key, k.KeyFile, &p.sources)
	entity, err := parsePGPKey(text)
	if err != nil {
		r.Errorf(path+".key", "%v", err)
		return
	}
	s := pgpSigner{k.Name, entity}
	p.pgp = append(p.pgp, s)
	for _, fingerprint := range s.revokedFingerprints() {
		p.revoked[fingerprint] = true
	}
}

func (r *reader) addRule(path string, a allowDocument, p *Policy) {
	if err := pathpattern.Check(a.Path); err != nil {
		r.Errorf(path+".path", "%q %v", a.Path, err)
	}
	if len(a.Signers) == 0 {
		r.Errorf(path+".signers", "no signer may change %s; name who may", a.Path)
	}
	for i, name := range a.Signers {
		if !p.hasKeyFor(name) {
			r.Errorf(fmt.Sprintf("%s.signers[%d]", path, i), "%q has no key here", name)
		}
	}
	p.rules = append(p.rules, rule{a.Path, a.Signers})
}

// hasKeyFor reports whether a rule's signer pattern can ever match: it matches the name of a key, or is a user that a
// certificate authority may certify.
func (p Policy) hasKeyFor(signer string) bool {
	for _, a := range p.ssh {
		for _, principal := range a.principals {
			if matchesPattern(signer, principal) || a.authority && matchesPatternList(a.principals, signer) {
				return true
			}
		}
	}
	return slices.ContainsFunc(p.pgp, func(s pgpSigner) bool { return matchesPattern(signer, s.name) })
}
