package notify

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/quorate/quorate/sync/status"
)

// A Selector says which notices a receiver gets. A notice must match each list that is not empty, so the zero value selects all.
type Selector struct {
	// Environments are names from quorate.yaml.
	Environments []string
	// Clusters are patterns for [path.Match].
	Clusters []string
	Kinds    []Kind
}

// A placement is the environment of a cluster.
type placement struct {
	// Environment is empty if the cluster is in none.
	Environment string `json:"environment,omitempty"`
	// IsUnknown is set if the service has never read valid rules and manifests for the cluster.
	IsUnknown bool `json:"isUnknown,omitempty"`
}

// selects reports whether the selector matches a notice. A cluster whose environment is unknown may be in any, and an outage that
// reaches nobody costs more than one that reaches too many.
func (s Selector) selects(notice Notice) bool {
	matchesCluster := func(pattern string) bool {
		matches, _ := path.Match(pattern, notice.Cluster) // parseSelector has checked the pattern
		return matches
	}

	hasEnvironment := len(s.Environments) == 0 || notice.Placement.IsUnknown || slices.Contains(s.Environments, notice.Placement.Environment)
	hasCluster := len(s.Clusters) == 0 || slices.ContainsFunc(s.Clusters, matchesCluster)
	hasKind := len(s.Kinds) == 0 || slices.Contains(s.Kinds, notice.Kind)
	return hasEnvironment && hasCluster && hasKind
}

// allProblems stands for problemKinds in a receiver's line.
const allProblems = "problems"

var (
	// problemKinds need a person, and otherKinds do not.
	problemKinds = []Kind{
		status.EventDown, status.EventDegraded, status.EventUnknown, status.EventBlocked, status.EventFailed, status.EventHalted,
		status.EventWarning, Audit,
	}
	otherKinds = []Kind{Started, Finished, Corrected}
)

// parseSelector parses the words after a receiver's URL, such as kinds=down,halted, and returns all of their problems. These quote
// no word, because a misplaced space would make it a part of the secret URL.
func parseSelector(words []string) (selector Selector, problems []error) {
	var seen []string
	for i, word := range words {
		key, list, _ := strings.Cut(word, "=")
		values := strings.Split(list, ",")

		var err error
		switch {
		case !slices.Contains([]string{"environments", "clusters", "kinds"}, key):
			err = fmt.Errorf("word %d after the URL is no selector; write environments=, clusters= or kinds=, "+
				"and a list without spaces", i+1)
		case slices.Contains(seen, key):
			err = fmt.Errorf("%s is set twice; write one list, separated by commas", key)
		case slices.Contains(values, ""):
			err = fmt.Errorf("%s has an empty value; write %s=A,B without spaces", key, key)
		case key == "environments":
			selector.Environments = values
		case key == "clusters":
			selector.Clusters = values
			err = checkClusterPatterns(values)
		default:
			selector.Kinds, err = parseKinds(values)
		}

		seen = append(seen, key)
		if err != nil {
			problems = append(problems, err)
		}
	}
	return selector, problems
}

func checkClusterPatterns(patterns []string) error {
	for i, pattern := range patterns {
		_, err := path.Match(pattern, "")
		canMatchName := strings.ContainsAny(pattern, ".*") || !isCluster(pattern)
		if err != nil || !canMatchName {
			return fmt.Errorf("value %d of clusters matches no cluster; write a whole name such as prod-1.example.com, "+
				"or a pattern such as prod-*", i+1)
		}
	}
	return nil
}

// isCluster reports whether the name in a notice is that of a cluster.
func isCluster(name string) bool { return name != status.RepositoryName && name != status.ReviewsName }

func parseKinds(names []string) ([]Kind, error) {
	known := slices.Concat(problemKinds, otherKinds)

	var kinds []Kind
	for i, name := range names {
		switch kind := Kind(name); {
		case name == allProblems:
			kinds = append(kinds, problemKinds...)
		case slices.Contains(known, kind):
			kinds = append(kinds, kind)
		case kind == status.EventRecovered:
			return nil, errors.New("kinds cannot select recovered, which goes to whoever got the problem; remove it")
		default:
			return nil, fmt.Errorf("value %d of kinds is unknown; write %s, or some of %v", i+1, allProblems, known)
		}
	}
	return kinds, nil
}
