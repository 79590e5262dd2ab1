package history

import (
	"cmp"
	"math/rand/v2"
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

// generate draws a history. One cluster in four has Karpenter.
func generate(seed int) history {
	h := drawHistory(seed)
	if random := rand.New(rand.NewPCG(uint64(seed), 1)); random.IntN(4) == 0 || *alwaysKarpenter {
		return h.withKarpenter(random)
	}
	return h
}

// drawHistory draws a history without Karpenter. A seed uses only some kinds of event, so that rare kinds meet ("swarm testing").
func drawHistory(seed int) (h history) {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	for _, t := range traits {
		if t.percent > 0 && random.IntN(100) < t.percent {
			h = append(h, "with="+t.name)
		}
	}

	openers, kinds := drawKinds(random)
	e := pick(random, openers)
	h = append(h, h.drawWord(random, e))

	// Some faults show only if nothing disturbs them until all deadlines are over.
	wait := pick(random, waits)
	if e.isFault && random.IntN(3) == 0 {
		wait = longestWait
	}

	ending := e.endedBy
	for range 1 + random.IntN(4) {
		if wait > 0 {
			h = append(h, strconv.Itoa(wait))
		}
		wait = pick(random, waits)

		if ending != "" && random.IntN(4) == 0 {
			h = append(h, ending)
			ending = ""
			continue
		}

		e = pick(random, kinds)
		h = append(h, h.drawWord(random, e))
		ending = cmp.Or(e.endedBy, ending)
	}
	return append(h, strconv.Itoa(pick(random, lastWaits)))
}

// drawKinds selects about a third of the events, and lists each as often as its weight says. One seed in five has no faults.
func drawKinds(random *rand.Rand) (openers, kinds []event) {
	allowsFaults := random.IntN(5) > 0
	for len(openers) == 0 {
		for _, e := range events {
			if random.IntN(3) > 0 || (e.isFault && !allowsFaults) {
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

// drawWord draws a value for the event, other than a group that the cluster lacks.
func (h history) drawWord(random *rand.Rand, e event) string {
	values := slices.DeleteFunc(slices.Clone(e.values), func(value string) bool {
		_, exists := h.firstSpec().Groups[value]
		return (value == "db" || value == "batch") && !exists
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
	for seed := range 300 {
		h := generate(seed)
		if err := h.validate(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}

		for _, word := range h {
			e, _, _ := parseEvent(word)
			drawn[e.name] = true
		}
	}

	for _, e := range slices.Concat(events, poolEvents) {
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
