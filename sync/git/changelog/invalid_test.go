package changelog

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/desired"
	"github.com/quorate/quorate/sync/git/manifests"
)

var commitHash = regexp.MustCompile(`[0-9a-f]{40}`)

func TestListInvalid(t *testing.T) {
	for script, want := range map[string][]string{
		"edit Eve s/a1/bad-a/; touch README; by Carl":                                         {"Eve"},
		"edit Eve s/a1/bad-a/; edit Dan '1i # a comment'":                                     {"Eve"},
		"edit Eve s/a1/bad-a/; edit Dan s/b1/bad-b/":                                          {"Eve", "Dan"},
		"edit Eve s/a1/bad-a/; edit Dan 's/b1/bad-b/; s/bad-a/a1/'":                           {"Dan"},
		"git checkout -qb topic; edit Eve s/a1/bad-a/; git checkout -q main; merge Mia topic": {"Eve"},
		"edit Eve s/a1/a2/; touch twin; by Carl":                                              nil,
	} {
		t.Run(script, func(t *testing.T) {
			reader, output := openRepository(t, setUp+script+printCommits)
			commits := commitHash.FindAllString(output, -1)

			// Each word that begins with "bad-" is an error, and so is a file elsewhere with the name twin.
			reader.Units = func(commit string) (map[string]manifests.Unit, error) {
				var unit manifests.Unit
				text, err := reader.Repository.File(commit, "prod/cluster.yaml")
				if _, err := reader.Repository.File(commit, "twin"); err == nil {
					text = append(text, " bad-twin"...)
				}
				for line, word := range strings.Fields(string(text)) {
					if strings.HasPrefix(word, "bad-") {
						unit.Problems = append(unit.Problems, desired.Problem{Line: line, Severity: desired.Error, Message: word})
					}
				}
				return map[string]manifests.Unit{"prod": unit}, err
			}

			listed, err := reader.ListInvalid(commits[1], "prod")
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, commit := range listed {
				if commit.AddsError {
					got = append(got, JoinAuthors(commit))
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("the errors are by %q, want %q", got, want)
			}
		})
	}
}

func TestAMergeKnowsWhichParentARevertKeeps(t *testing.T) {
	for script, want := range map[string]int{
		"edit Eve s/b1/b2/": 0,
		"git checkout -qb topic; edit Eve s/b1/b2/; git checkout -q main; merge Mia topic": 1,
		"git reset -q --hard applied^; edit Eve s/b1/b2/; merge Eve applied":               2,
	} {
		reader, output := openRepository(t, setUp+script+printCommits)
		commits := commitHash.FindAllString(output, -1)
		listed, err := reader.List(Query{Cluster: cluster, Base: commits[0], Head: commits[1]})
		if err != nil {
			t.Fatal(err)
		}
		if got := listed.Commits[0].Mainline; got != want {
			t.Errorf("%s: Mainline = %d, want %d", script, got, want)
		}
	}
}
