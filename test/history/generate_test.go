package history

import (
	"cmp"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The minutes after an event. The short waits land in each phase of an operation, and the long ones outlast its deadlines.
var (
	waits     = []int{0, 1, 1, 2, 2, 3, 4, 5, 7, 10, 18}
	lastWaits = []int{2, 10, longestWait}
)

const longestWait = 35

// generate draws a history. One world in five with a single cluster has Karpenter, and one in twenty of the others rotates its keys.
func generate(seed int) history {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	h := drawHistory(random)
	if (len(h.clusterNames()) == 1 && random.IntN(5) == 0) || *alwaysKarpenter {
		return h.withKarpenter(random)
	}
	if random.IntN(20) == 0 {
		return h.asRotation(random)
	}
	return h
}

// drawHistory draws a history without Karpenter. A seed uses only some kinds of event, so that rare kinds meet ("swarm testing").
func drawHistory(random *rand.Rand) (h history) {
	for _, t := range traits {
		isForced := *alwaysBalancers && (t.name == "ingress" || t.name == "service")
		if (t.percent > 0 && random.IntN(100) < t.percent) || isForced {
			h = append(h, "with="+t.name)
		}
	}

	openers, kinds := h.drawKinds(random)
	opener := h.drawWord(random, pick(random, openers))
	h = append(h, opener.text)

	ending := opener.ending()
	if random.IntN(3) > 0 {
		before, after := h.drawAim(random, opener)
		h = slices.Concat(h[:len(h)-1], before, history{opener.text}, after)
	} else if opener.event.isFault && random.IntN(2) == 0 {
		// Some faults show only if nothing disturbs them until all deadlines are over.
		h = append(h, strconv.Itoa(longestWait))
	}

	for range random.IntN(4) {
		if wait := pick(random, waits); wait > 0 {
			h = append(h, strconv.Itoa(wait))
		}

		if ending != "" && random.IntN(3) == 0 {
			h = append(h, ending)
			ending = ""
			continue
		}

		next := h.drawWord(random, pick(random, kinds))
		h = append(h, next.text)
		ending = cmp.Or(next.ending(), ending)
	}
	return joinWaits(append(h, strconv.Itoa(pick(random, lastWaits))))
}

// An aim has the events that make a guard of some rollouts necessary, and the moments at which they do. At a random minute they
// would hardly ever hit.
type aim struct {
	// opener matches the words that start such a rollout.
	opener *regexp.Regexp
	// trait, unless it is empty, is what the world must have.
	trait string
	// before has short histories, one of which precedes the opener. Without moments, the events follow it at once.
	before  []string
	moments []string
	// events are short histories. An event that lacks its value gets a random one.
	events []string
	weight int
}

var aims = []aim{
	{ // The publisher releases another image in the middle of a rollout, or of its soak.
		opener:  regexp.MustCompile(`(refresh|follow)-image`),
		trait:   "floating",
		moments: []string{"switch", "termination", "staging:@switch", "staging:@finished"},
		events:  []string{"publish", "publish 2 kill"},
		weight:  10,
	},
	{ // Another member fails while a control-plane node is on its way out.
		opener:  regexp.MustCompile(`=(cp.*|all)$|upgrade|volumes|member`),
		moments: []string{"switch", "take-out", "take-out", "termination", "join"},
		events:  []string{"dead-member", "dead-member", "cut-off", "hang=cp-a", "hang=cp-c", "lose=cp-a", "outage 10", "hang=cp-c lose=cp-a"},
		weight:  4,
	},
	{ // Only the quorum gate helps if the failed member cannot simply go first, because its node stays, or because two have failed.
		opener:  regexp.MustCompile(`=(cp.*|all)$|upgrade|volumes|member`),
		moments: []string{"switch", "take-out"},
		events:  []string{"dead-member=events-c 5", "dead-member=main-a dead-member=events-c 7", "dead-member=main-b dead-member=events-a 7"},
		weight:  3,
	},
	{ // Only maxUnavailable stops the drains if the next workers do not come.
		opener:  regexp.MustCompile(`(type|image|kubelet|expire|update)=(nodes|workers|spot)`),
		moments: []string{"join", "termination"},
		events:  []string{"no-capacity=workers 10"},
		weight:  3,
	},
	{ // Only the gate keeps the healthy targets if the nodes that should take over are not healthy yet, or never will be.
		opener:  regexp.MustCompile(`(type|image|kubelet|expire|update)=(nodes|workers)|rename|bad-target`),
		trait:   anyBalancer,
		moments: []string{"switch", "launch", "take-out", "take-out"},
		events:  []string{"1 revert 18", "3 revert 18", "unhealthy-target 35", "bad-target 35", "rename 35", "scale-down=nodes 18"},
		weight:  8,
	},
	{ // A Service's last target is on a node that is to be replaced.
		opener:  regexp.MustCompile(`(type|image|kubelet|expire|update)=(nodes|workers)`),
		trait:   "local-service",
		moments: []string{"switch", "launch"},
		events:  []string{"crowd 35"},
		weight:  8,
	},
	{ // Others change a group that is raised for a surge.
		opener:  regexp.MustCompile(`(type|image|kubelet|expire|update)=(nodes|workers)`),
		moments: []string{"join", "take-out", "termination"},
		events:  []string{"pause 4 kops=update 10", "kops=update 10", "4 scale-in-busy=nodes 10", "halve 18"},
		weight:  5,
	},
	{ // The rollout must stop with its work half done.
		opener:  regexp.MustCompile(``),
		moments: []string{"switch", "take-out", "eviction", "termination", "launch"},
		events:  []string{"pause", "freeze", "closes-in", "typo", "arm-type", "hold", "revert", "block-drains"},
		weight:  2,
	},
	{ // It must stop when it has just done damage.
		opener:  regexp.MustCompile(`bad-app=(nodes|workers|spot|all)`),
		moments: []string{"eviction"},
		events:  []string{"pause 35", "freeze 35", "closes-in 35", "closes-in 10 revert 35"},
		weight:  6,
	},
	{ // A remedy arrives while nothing else may start.
		opener:  regexp.MustCompile(``),
		moments: []string{"launch", "termination"},
		events: []string{
			"freeze 2 revert 18", "closes-in=0 2 grow 10", "freeze raise-max 10", "arm-type 2 grow 10",
			"pause 4 revert grow 10", "typo 10 hang=cp-a 35", "pause 10 hang=cp-a 35", "git-down hang=cp-a 35",
		},
		weight: 2,
	},
	{ // The bad template of an empty group shows only when pods need it.
		opener:  regexp.MustCompile(`bad-batch|(no-boot|recycled)=batch`),
		moments: []string{"switch"},
		events:  []string{"5 demand=batch 35"},
		weight:  12,
	},
	{ // An upgrade fails where there is no way back, or a fix would overtake it.
		opener:  regexp.MustCompile(`upgrade`),
		moments: []string{"switch", "termination"},
		events:  []string{"bad-cni=cp 35", "hold=cp 10", "no-capacity=workers scale-out=nodes 5 heal"},
		weight:  4,
	},
	{ // Quorate forgets what it has just done.
		opener:  regexp.MustCompile(``),
		moments: moments[:len(moments)-1], // without "keyset"
		events:  []string{"kill", "kill", "shut-down", "lose-record", "kops"},
		weight:  1,
	},
	{ // Others work against the limits on a bad template.
		opener:  regexp.MustCompile(`no-boot|recycled|bad-cni`),
		moments: []string{"switch", "launch", "halt"},
		events:  []string{"rival-undoes", "demand", "demand", "lose-record", "unrelated", "reclaim", "kill", "5 kops=update 35"},
		weight:  3,
	},
	{ // The next commit arrives while prod is rolling.
		opener:  regexp.MustCompile(`^(every:|prod:)?(type|image|kubelet|upgrade|enlarge)`),
		trait:   "staging",
		moments: []string{"switch", "termination"},
		events:  []string{"staging:type=cp", "staging:type=cp-a", "staging:grow=nodes", "every:type=nodes", "every:no-boot=nodes"},
		weight:  8,
	},
	{ // Staging fails with a change that it has applied: during the soak, or while prod is rolling.
		opener:  regexp.MustCompile(`^every:(type|image|kubelet|upgrade)`),
		trait:   "staging",
		moments: []string{"staging:@finished", "switch"},
		events:  []string{"1 staging:hang=cp-b 35", "1 staging:cut-off=cp-b 7 staging:heal 10"},
		weight:  8,
	},
	{ // A change is merged while a peer is unhealthy.
		opener:  regexp.MustCompile(`^(peer:)?(type|image|kubelet|scale-down|rename)`),
		trait:   "peer",
		moments: []string{"finished"},
		events:  []string{"2 peer:hang=cp-b 5 prod-1:image=nodes 10"},
		weight:  8,
	},
	{ // Something happens between an instance's tags and its Node, or between the first node and the rest.
		opener:  regexp.MustCompile(`-tag|-label|cost-center`),
		moments: []string{"retag"},
		events: []string{
			"kill", "kill-at-write", "lose-record", "pause 10", "revert", "revert", "hold", "kops", "aws=stale", "scale-out", "lose",
			"change-label", "remove-label", "type", "no-boot=workers 35",
		},
		weight: 12,
	},
	{ // Tags and labels change in the middle of a rollout, or of its rollback.
		opener:  regexp.MustCompile(`type|image|kubelet|upgrade|no-boot|bad-cni`),
		moments: []string{"switch", "launch", "join", "termination", "halt"},
		events:  []string{"change-label=all", "remove-label=all", "cost-center", "add-label=all 2 revert", "revert change-tag=all"},
		weight:  2,
	},
	{ // A pod fails just when the commit arrives, which must not excuse it for the whole rollout.
		opener: regexp.MustCompile(`(bad|leaky|late)-app=(nodes|workers)`),
		before: []string{"blip"},
		events: []string{"35", "50"},
		weight: 6,
	},
	{ // So does a target.
		opener: regexp.MustCompile(`(bad|late)-target|deny`),
		before: []string{"unhealthy-target=2 1", "unhealthy-target=2 2"},
		events: []string{"35", "50"},
		weight: 6,
	},
	{ // Damage shows after the success, and lasts: through a restart, a later commit, and the end of the watch's hour.
		opener: regexp.MustCompile(`(leaky|late)-(app|target)|deny`),
		events: []string{"50", "50", "14 kill 35", "14 lose-record 35", "20 add-tag=cp 30", "20 unrelated 30", "95"},
		weight: 16,
	},
	{ // A second commit arrives while the application is on trial.
		opener:  regexp.MustCompile(`(type|image|kubelet|leaky-app)=(nodes|workers)`),
		trait:   "slow-start",
		moments: []string{"eviction"},
		events:  []string{"1 type=spot 10", "1 type=batch 10", "1 kubelet=batch 10", "1 kubelet=nodes 10", "1 add-tag=nodes 10", "1 kill 10"},
		weight:  8,
	},
	{ // The rollout stops, or changes its mind, when successors have booted ahead in all zones.
		opener:  regexp.MustCompile(`=(workers|all)$|upgrade`),
		trait:   "zonal",
		moments: []string{"take-out", "eviction", "termination"},
		events:  []string{"3 pause 10", "3 freeze 10", "3 revert 18", "3 kubelet=workers 18", "1 type=nodes 18", "3 kill 10", "2 no-capacity=workers 18"},
		weight:  12,
	},
	{ // The owner breaks the application, or needs less of it, during a rollout or soon after.
		opener:  regexp.MustCompile(`(type|image|kubelet|expire|update)=(nodes|workers|all)`),
		moments: []string{"eviction", "termination", "finished", "finished"},
		events:  []string{"break-app 25 mend-app 5", "break-app 4 replicas=2 4 mend-app 25", "replicas 25", "replicas=2 3 break-app 25"},
		weight:  6,
	},
	{ // Quorate restarts while a problem lasts.
		opener:  regexp.MustCompile(`refused|misread|no-boot`),
		moments: []string{"halt", "blocked"},
		events:  []string{"7 kill 10", "7 shut-down 10"},
		weight:  2,
	},
}

// drawAim draws a moment of the rollout that the opener starts, an event for that moment, and perhaps a long wait. It returns the
// words for both sides of the opener.
func (h history) drawAim(random *rand.Rand, opener word) (before, after history) {
	var fitting []aim
	for _, a := range aims {
		if a.opener.MatchString(opener.text) && h.has(a.trait) {
			fitting = append(fitting, slices.Repeat([]aim{a}, a.weight)...)
		}
	}
	chosen := pick(random, fitting)

	// A bad commit gets no further than staging.
	scope := opener.scope()
	if scope == "every:" && opener.event.isFault && h.has("staging") {
		scope = "staging:"
	} else if slices.Contains(opener.clusters, prodName) {
		scope = ""
	}

	if len(chosen.before) > 0 {
		before = h.drawWords(random, scope, pick(random, chosen.before))
	}
	if len(chosen.moments) > 0 {
		moment := pick(random, chosen.moments)
		if !strings.Contains(moment, "@") {
			moment = scope + "@" + moment
		}
		after = history{moment}
	}

	after = append(after, h.drawWords(random, scope, pick(random, chosen.events))...)
	if _, hasWait := parseMinutes(after[len(after)-1]); !hasWait && random.IntN(3) == 0 {
		after = append(after, strconv.Itoa(longestWait))
	}
	return before, after
}

// drawWords gives the events of a short history the values and the scope that they lack.
func (h history) drawWords(random *rand.Rand, scope, line string) (words history) {
	for text := range strings.FieldsSeq(line) {
		if at := slices.IndexFunc(events, func(e event) bool { return e.name == text }); at >= 0 {
			text = h.drawValue(random, events[at])
		}
		if parsed, _ := parseWord(text); parsed.isEvent() && parsed.scope() == "" && !parsed.event.isShared {
			text = scope + text
		}
		words = append(words, text)
	}
	return words
}

// drawKinds selects about a third of the events, and lists each as often as its weight says. One seed in five has no faults.
func (h history) drawKinds(random *rand.Rand) (openers, kinds []event) {
	allowsFaults := random.IntN(5) > 0
	for len(openers) == 0 {
		for _, e := range slices.Concat(events, imageEvents) {
			if random.IntN(3) > 0 || (e.isFault && !allowsFaults) || !h.has(e.trait) {
				continue
			}

			weighted := slices.Repeat([]event{e}, e.weight)
			kinds = append(kinds, weighted...)
			if e.opens {
				openers = append(openers, weighted...)
			}
		}
	}
	return openers, kinds
}

// drawWord draws a scope and a value for the event. Most commits that start a rollout are for every cluster.
func (h history) drawWord(random *rand.Rand, e event) word {
	prefixes := []string{""}
	for _, other := range []string{"staging", "peer"} {
		if !h.has(other) || e.isShared {
			continue
		}

		prefixes = append(prefixes, other+":", "every:")
		if e.opens {
			prefixes = append(prefixes, "every:")
		}
	}

	drawn, _ := parseWord(pick(random, prefixes) + h.drawValue(random, e))
	return drawn
}

// drawValue returns the event's name with one of its values, other than a group that the clusters lack.
func (h history) drawValue(random *rand.Rand, e event) string {
	values := slices.DeleteFunc(slices.Clone(e.values), func(value string) bool {
		_, exists := h.firstSpec().Groups[value]
		return slices.Contains(workerGroups, value) && !exists
	})
	if len(values) == 0 {
		return e.name
	}
	return e.name + "=" + pick(random, values)
}

func pick[T any](random *rand.Rand, items []T) T { return items[random.IntN(len(items))] }

// shrink returns a history that still fails, and from which no word can be left out. Each attempt costs a whole history, so it
// first tries to drop all traits at once, and does not shorten the waits.
func shrink(h history, fails func(history) bool) history {
	tried := map[string]bool{h.String(): true}
	try := func(shorter history) {
		shorter = joinWaits(shorter)
		if tried[shorter.String()] {
			return
		}

		tried[shorter.String()] = true
		if fails(shorter) {
			h = shorter
		}
	}

	try(slices.DeleteFunc(slices.Clone(h), func(word string) bool { return strings.HasPrefix(word, "with=") }))
	for before := 0; len(h) != before; {
		before = len(h)
		for at := len(h) - 1; at >= 0; at = min(at, len(h)) - 1 {
			try(slices.Concat(h[:at], h[at+1:]))
		}
	}
	return h
}

// joinWaits adds up consecutive numbers.
func joinWaits(h history) (joined history) {
	total := 0
	for _, word := range h {
		minutes, isWait := parseMinutes(word)
		if !isWait {
			total = 0
			joined = append(joined, word)
			continue
		}

		if total > 0 {
			joined = joined[:len(joined)-1]
		}
		total += minutes
		joined = append(joined, strconv.Itoa(total))
	}
	return joined
}

func TestSeedsDrawEveryEvent(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range 1000 {
		words, err := generate(seed).parse()
		if err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}

		for _, parsed := range words {
			drawn[parsed.event.name] = true
		}
	}

	for _, e := range slices.Concat(events, poolEvents, imageEvents, keyEvents) {
		if !drawn[e.name] {
			t.Errorf("no seed draws %s", e.name)
		}
	}
}

func TestShrink(t *testing.T) {
	const line = "with=db with=budget upgrade 2 kill 3 pause 10"
	for _, needed := range []string{"pause", "with=db upgrade pause", "upgrade 2 kill", line} {
		fails := func(h history) bool {
			return !slices.ContainsFunc(strings.Fields(needed), func(word string) bool { return !slices.Contains(h, word) })
		}
		if got := shrink(strings.Fields(line), fails).String(); got != needed {
			t.Errorf("shrank to %q, want %q", got, needed)
		}
	}
}
