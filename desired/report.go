package desired

import (
	"fmt"
	"path"
	"slices"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/condition"
)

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
