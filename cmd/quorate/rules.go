package main

import (
	"os"
	"path/filepath"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/approval/rules"
	"github.com/quorate/quorate/sync/git/signature"
)

// checkRules takes the rules of a repository out of its files, and finds what is wrong with them.
func checkRules(files []desired.File) (manifests []desired.File, problems []desired.Problem) {
	for _, f := range files {
		if filepath.Base(f.Name) != rules.File {
			manifests = append(manifests, f)
			continue
		}
		_, wrong := rules.Read(f.Data)
		if len(wrong) == 0 {
			_, wrong = signature.Read(f.Data, func(path string) ([]byte, error) {
				return os.ReadFile(filepath.Join(filepath.Dir(f.Name), filepath.FromSlash(path)))
			})
		}
		for _, p := range wrong {
			if p.File == rules.File {
				p.File = f.Name
			}
			problems = append(problems, p)
		}
	}
	return manifests, problems
}
