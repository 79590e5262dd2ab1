package notify

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sync/status"
)

// place returns the environment of a cluster, or its last known one, and saves a change. n.store must be locked.
func (n *Notifier) place(cluster string) placement {
	if !isCluster(cluster) {
		return placement{}
	}

	last, wasKnown := n.saved.Environments[cluster]
	current, isKnown := n.cfg.Environment(cluster)
	if !isKnown {
		return placement{Environment: last, IsUnknown: !wasKnown}
	}

	if !wasKnown || current != last {
		n.saved.Environments[cluster] = current
		n.saveState()
	}
	return placement{Environment: current}
}

// enqueueSelected queues a notice for the receivers that select it. n.store must be locked.
func (n *Notifier) enqueueSelected(notice Notice) {
	n.enqueue(func(route Route) (Notice, bool) { return notice, route.Selector.selects(notice) })
}

// enqueueEvent queues a problem for the receivers that select it, or a recovery for those that got a problem that it ends. ends is
// [status.Event.Ends]. n.store must be locked.
func (n *Notifier) enqueueEvent(notice Notice, ends []Kind) {
	problems := n.saved.Problems[notice.Cluster]
	if notice.Kind != status.EventRecovered {
		isOlder := func(other Notice) bool { return other.Kind == notice.Kind && other.Placement == notice.Placement }
		n.saved.Problems[notice.Cluster] = append(slices.DeleteFunc(problems, isOlder), notice)
		n.enqueueSelected(notice)
		return
	}

	n.enqueue(func(route Route) (Notice, bool) { return adaptRecovery(notice, ends, problems, route.Selector) })
}

// adaptRecovery returns a recovery that repeats a problem that the selector has matched, or false if it ends no such problem.
func adaptRecovery(recovery Notice, ends []Kind, problems []Notice, selector Selector) (Notice, bool) {
	for i, kind := range ends {
		at := slices.IndexFunc(problems, func(problem Notice) bool { return problem.Kind == kind && selector.selects(problem) })
		if at < 0 {
			continue
		}

		if repeatsOtherKind := i > 0; repeatsOtherKind {
			recovery.Code = problems[at].Code
			recovery.MessageID = problems[at].MessageID
			recovery.Sentence = problems[at].Sentence
			recovery.Since = problems[at].Since
		}
		return recovery, true
	}
	return Notice{}, false
}

// CheckEnvironments logs each line that selects an environment which is not among the names in quorate.yaml, and tells its receiver once.
// That receiver then gets all environments. The service goes on, or a commit could keep it from starting.
func (n *Notifier) CheckEnvironments(commit string, names []string) {
	n.store.Lock()
	defer n.store.Unlock()

	for _, route := range n.currentRoutes() {
		unknown := slices.IndexFunc(route.Selector.Environments, func(name string) bool { return !slices.Contains(names, name) })
		wasWarned := n.warned[route.Source]
		n.warned[route.Source] = unknown >= 0
		if unknown < 0 || wasWarned {
			continue
		}

		remedy := "add the environment to quorate.yaml"
		if len(names) > 0 {
			remedy += ", or write one of these: " + strings.Join(names, ", ")
		}

		notice := Notice{
			Cluster:  status.RepositoryName,
			Commit:   commit,
			Kind:     status.EventWarning,
			Sentence: fmt.Sprintf("%s: value %d of environments is not in quorate.yaml, so all are selected", route.Source, unknown+1),
			Remedy:   remedy,
			Since:    time.Now(),
		}
		n.cfg.Log.Error("a receiver selects an unknown environment", "cause", notice.Sentence, "remedy", notice.Remedy)
		n.enqueue(func(other Route) (Notice, bool) { return notice, other.Source == route.Source })
		n.saveState()
	}
}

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
	otherKinds = []Kind{Started, Finished, Corrected, Due}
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
