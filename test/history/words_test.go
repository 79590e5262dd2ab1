package history

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A history is a line of words. Each is a trait of the world (with=NAME), a number of minutes, a moment (@NAME), or an [event].
// A moment or an event is about [prodName], unless it has one of the [scopes] as a prefix, as in staging:type=cp.
type history []string

func (h history) String() string { return strings.Join(h, " ") }

// has reports whether the world has a trait. Every world has the empty one.
func (h history) has(trait string) bool {
	if trait == anyBalancer {
		return h.has("ingress") || h.has("service") || h.has("local-service")
	}
	return trait == "" || slices.Contains(h, "with="+trait)
}

// anyBalancer stands for each of the traits that put a load balancer before the workers.
const anyBalancer = "any balancer"

// A trait is a way in which the world differs from the plain one, which has one cluster; see [newSpec].
type trait struct {
	name string
	// percent is the share of the generated histories that have it.
	percent int
	// edit is nil for a trait that is not in the manifests.
	edit func(*spec)
}

var traits = []trait{
	// The parts of the example that the plain world leaves out.
	{name: "staging", percent: 25},
	{name: "peer", percent: 15},
	{name: "long-soak", percent: 25},
	{name: "zones", percent: 50, edit: addExampleGroup("nodes")},
	{name: "spot", percent: 35, edit: addExampleGroup("spot")},
	{name: "batch", percent: 35, edit: addExampleGroup("batch")},

	{name: "floating", percent: 20, edit: floatImages},
	{name: "standby", percent: 20},
	{name: "db", percent: 10, edit: func(s *spec) { s.Groups["db"] = newGroupSpec(1, 2) }},
	{name: "held-db", percent: 15, edit: addHeldGroup},
	{name: "no-surge", percent: 20, edit: func(s *spec) { s.Surge, s.Unavailable = 0, 1 }},
	{name: "fast-roll", percent: 15, edit: func(s *spec) { s.Surge, s.Unavailable = 2, 1 }},
	{name: "wide", percent: 15, edit: widenBatches},
	{name: "slow-start", percent: 20, edit: leavePaceUnset},
	{name: "fixed-size", percent: 15, edit: func(s *spec) { s.edit("nodes", func(g *groupSpec) { g.Max = g.Min }) }},
	{name: "parallel-groups", percent: 15, edit: func(s *spec) { s.Annotations["parallel-groups"] = "2" }},
	{name: "drift-report", percent: 20, edit: func(s *spec) { s.Annotations["drift"] = "report" }},
	{name: "budget", percent: 40},     // see [kubernetes.hasBudget]
	{name: "autoscaler", percent: 50}, // has added two workers; see also [cluster.removeIfUnregistered]
	{name: "volumes", percent: 30},    // see [cluster.runVolumes]

	// See [cluster.addBalancers].
	{name: "ingress", percent: 25},
	{name: "service", percent: 25},
	{name: "local-service", percent: 15},

	// It comes last, because it replaces the sizes and the pace that other traits have set.
	{name: "zonal", percent: 25, edit: splitByZone},

	{name: "keys"}, // see [history.asRotation]

	// These are drawn by [history.withKarpenter].
	{name: "pool", edit: addPool(0, 6)}, // the application runs only there
	{name: "static-pool", edit: addPool(2, 3)},
}

// widenBatches gives the main workers enough nodes and surge for three drains at once. If one may be unavailable, two may.
func widenBatches(s *spec) {
	s.Surge = 3
	s.Unavailable *= 2
	s.edit("nodes", func(g *groupSpec) {
		g.Min = 5
		g.Max = 8
	})
}

// leavePaceUnset gives the main workers enough nodes for a batch of two.
func leavePaceUnset(s *spec) {
	s.SlowStart = true
	s.Surge, s.Unavailable = 1, 0
	s.edit("nodes", func(g *groupSpec) {
		g.Min = 5
		g.Max = 8
	})
}

// splitByZone gives the cluster the workers that kops create cluster makes: a group in each zone, and no pace.
func splitByZone(s *spec) {
	s.SlowStart = true
	s.Surge, s.Unavailable = 1, 0
	for _, name := range zonalGroups {
		s.Groups[name] = newGroupSpec(2, 4)
	}
}

func addExampleGroup(name string) func(*spec) {
	return func(s *spec) { s.Groups[name] = exampleGroup(name) }
}

func addPool(minSize, maxSize int) func(*spec) {
	return func(s *spec) {
		s.Karpenter = true
		s.Groups["flex"] = newGroupSpec(minSize, maxSize)
	}
}

func addHeldGroup(s *spec) {
	g := newGroupSpec(1, 2)
	g.Held = true
	s.Groups["db"] = g
}

// firstSpec returns the spec with which all clusters begin.
func (h history) firstSpec() spec {
	s := newSpec()
	for _, t := range traits {
		if h.has(t.name) && t.edit != nil {
			t.edit(&s)
		}
	}
	return s
}

func (h history) clusterNames() []string {
	names := []string{prodName}
	if h.has("peer") {
		names = append(names, peerName)
	}
	if h.has("staging") {
		names = append(names, stagingName)
	}
	return names
}

// scopes has the clusters that each prefix of a word selects.
var scopes = map[string][]string{
	"":         {prodName},
	"prod-1:":  {prodName},
	"peer:":    {peerName},
	"staging:": {stagingName},
	"prod:":    {prodName, peerName},
	"every:":   {prodName, peerName, stagingName},
}

// moments are the points of a rollout at which Quorate has just acted, and is about to decide again. The word @NAME waits for the
// next one. An event that follows it takes effect within Quorate's request, so the reconcile's observation is out of date.
var moments = []string{
	"switch",      // a group has got a template
	"take-out",    // a node is cordoned, deregistered or detached
	"eviction",    // of a pod of the application
	"handover",    // of etcd's leadership
	"termination", // by Quorate
	"retag",       // of an instance, in place
	"launch",
	"join",
	"halt",     // with a rollback
	"blocked",  // is notified
	"finished", // is notified
	"keyset",   // of a rotation, which has been written
}

// A word is a parsed word of a history. A trait has no field set.
type word struct {
	text    string
	minutes int

	clusters []string
	moment   string
	event    event
	value    string
}

func (w word) isEvent() bool { return w.event.name != "" }

// scope returns the prefix of an event.
func (w word) scope() string { return w.text[:strings.Index(w.text, ":")+1] }

// ending returns the word that ends the effect of an event, or "".
func (w word) ending() string {
	if w.event.endedBy == "" {
		return ""
	}
	return w.scope() + w.event.endedBy
}

// parse returns an error for the first word that has no meaning.
func (h history) parse() ([]word, error) {
	var words []word
	for _, text := range h {
		parsed, found := parseWord(text)
		if !found {
			return nil, fmt.Errorf("%q is not a number, a moment, an event or a trait", text)
		}
		words = append(words, parsed)
	}
	return words, nil
}

func parseWord(text string) (_ word, found bool) {
	if minutes, isWait := parseMinutes(text); isWait {
		return word{minutes: minutes}, true
	}
	if slices.ContainsFunc(traits, func(t trait) bool { return text == "with="+t.name }) {
		return word{}, true
	}

	scopeEnd := strings.Index(text, ":") + 1
	clusters, isScope := scopes[text[:scopeEnd]]
	if !isScope {
		return word{}, false
	}
	if moment, isMoment := strings.CutPrefix(text[scopeEnd:], "@"); isMoment {
		return word{clusters: clusters, moment: moment}, slices.Contains(moments, moment)
	}

	name, value, _ := strings.Cut(text[scopeEnd:], "=")
	for _, e := range slices.Concat(events, poolEvents, imageEvents, keyEvents, lossEvents) {
		if e.name == name && e.accepts(value) {
			return word{
				text:     text,
				clusters: clusters,
				event:    e,
				value:    value,
			}, true
		}
	}
	return word{}, false
}

func parseMinutes(word string) (minutes int, found bool) {
	minutes, err := strconv.Atoi(word)
	return minutes, err == nil
}

// asDuration converts the value of an event that takes minutes.
func asDuration(value string) time.Duration {
	minutes, _ := parseMinutes(value)
	return time.Duration(minutes) * time.Minute
}
