package notify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sync/status"
)

// place returns the environment of a cluster, or its last known one, and saves a change. n.mu must be locked.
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

// enqueueSelected queues a notice for the receivers that select it. n.mu must be locked.
func (n *Notifier) enqueueSelected(notice Notice) {
	n.enqueue(func(route Route) (Notice, bool) { return notice, route.Selector.selects(notice) })
}

// enqueueEvent queues a problem for the receivers that select it, or a recovery for those that got a problem that it ends. ends is
// [status.Event.Ends]. n.mu must be locked.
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
	n.mu.Lock()
	defer n.mu.Unlock()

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
