package pace

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/topology"
)

// parseInstances parses instances separated by spaces or "|". Each has a letter for its zone, "o" (old) or "n" (new), and
// optional flags: "-" (not ready), "d" (detached), "e" (draining), "b" (blocked) and "l" (leaving).
func parseInstances(text string) []Instance {
	var instances []Instance
	for i, word := range strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || r == '|' }) {
		m := Instance{ID: fmt.Sprintf("%d", i), Zone: word[:1], Ready: true, Launched: time.Unix(int64(i), 0)}
		if word[1] == 'o' {
			m.Old = true
		}
		m.Ready = !strings.Contains(word[2:], "-")
		m.Detached, m.Draining = strings.Contains(word[2:], "d"), strings.Contains(word[2:], "e")
		m.Blocked, m.Leaving = strings.Contains(word[2:], "b"), strings.Contains(word[2:], "l")
		instances = append(instances, m)
	}
	return instances
}

func formatDecision(d Batch) string {
	var words []string
	for _, a := range d.Actions {
		words = append(words, string(a.Verb)+" "+a.Instance)
	}
	if d.Wait.IsSet() {
		words = append(words, "wait: "+d.Wait.String())
	}
	return strings.Join(words, ", ")
}

func TestNextChoosesTheInstanceToReplace(t *testing.T) {
	surge := topology.RollingUpdate{MaxSurge: topology.Count{N: 1}}
	oneUnavailable := topology.RollingUpdate{MaxUnavailable: topology.Count{N: 1}}
	for name, c := range map[string]struct {
		desired   int
		instances string
		settings  topology.RollingUpdate
		want      string
	}{
		"nothing is old": {3, "an bn cn", surge, ""},
		"the first is a surge, of the one whose turn is last": {3, "ao bo co", surge, "surge 2"},
		"nothing more until its successor is ready":           {3, "ao bo cod cn-", surge, "wait: the first new instance must be ready before the others are replaced"},
		"the canary comes from a fullest zone":                {5, "ao|ao|bo|bo|co", surge, "surge 3"},
		"so does its second attempt":                          {4, "aod|ao|bo|bo|co", surge, "replace 2"},
		"nor before it is there":                              {3, "ao bo cod", surge, "wait: the first new instance must be ready before the others are replaced"},
		"then the others go one by one":                       {3, "ao bo cod cn", surge, "replace 0"},
		"what was begun goes on":                              {3, "aoe bo cod cn", surge, "replace 0"},
		"and its successor is waited for":                     {3, "aol bo cod cn", surge, "wait: 3 of 3 instances are ready, and 0 may be unavailable, so the next drain waits for one more"},
		"the surge goes last":                                 {3, "cod cn an bn", surge, "replace 0"},
		"AWS is waited for at the end":                        {3, "codl cn an bn", surge, "wait: AWS is terminating 1 instance"},
		"without a surge the first one goes alone":            {4, "ao|ao|bo|co", topology.RollingUpdate{MaxUnavailable: topology.Count{N: 2}}, "replace 0"},
		"and after that as many as may be missing":            {4, "ao|ao|bo|cn", topology.RollingUpdate{MaxUnavailable: topology.Count{N: 2}}, "replace 0, replace 1"},
		"the zone with most of them comes first":              {4, "ao|bo|bo|cn", oneUnavailable, "replace 1"},
		"a broken instance goes first, and costs nothing":     {3, "ao bo- co", surge, "replace 1"},
		"a broken one is the canary, alone":                   {3, "ao- bo- co", surge, "replace 0"},
		"a blocked one makes room for others":                 {3, "aoeb bo co cod cn", surge, "set aside 0, replace 2"},
		"a blocked one that is not ready makes no room":       {3, "aoeb- bo cod cn", surge, "replace 0"},
		"also for a detached one":                             {3, "aob bn cn cod", surge, "replace 3"},
		"and is tried again when it is the last":              {3, "aob bn cn", oneUnavailable, "replace 0"},
		"and goes on being tried":                             {3, "aoeb bn cn", oneUnavailable, "replace 0"},
		"an interrupted roll's surge is no canary":            {3, "ao bo co cod", surge, "replace 2"},
		"a new template during a roll starts over":            {3, "ao bo cod co-", surge, "replace 3"},
		"both at once":                                        {3, "ao bo cn", topology.RollingUpdate{MaxSurge: topology.Count{N: 1}, MaxUnavailable: topology.Count{N: 1}}, "replace 0, surge 1"},
		"a share of a group":                                  {8, "ao|ao|bo|bo|co|co|cn|cn", topology.RollingUpdate{MaxUnavailable: topology.Count{N: 25, Percent: true}}, "replace 0, replace 1"},
		"a share too small for one still moves":               {3, "ao bo cn", topology.RollingUpdate{MaxUnavailable: topology.Count{N: 10, Percent: true}}, "replace 0"},
		"a group that is scaled to nothing has no old":        {0, "", surge, ""},
	} {
		t.Run(name, func(t *testing.T) {
			if d := cmp.Diff(c.want, formatDecision(Next(Group{Desired: c.desired, Instances: parseInstances(c.instances), Settings: c.settings}))); d != "" {
				t.Error(d)
			}
		})
	}
}

func TestARevertLeavesAPlaceForEachDetachedInstanceThatReturns(t *testing.T) {
	group := Group{
		Desired:  3,
		Settings: topology.RollingUpdate{MaxSurge: topology.Count{N: 3}},
		Instances: []Instance{
			{ID: "serving", Zone: "a", Ready: true},
			{ID: "booting", Zone: "b"},
			{ID: "reverted", Zone: "c", Ready: true, Old: true},
			{ID: "returning", Zone: "c", Ready: true, Detached: true},
		},
	}

	if batch := Next(group); len(batch.Actions) > 0 {
		t.Errorf("Next() = %s, want a wait for the booting instance", formatDecision(batch))
	}
}

// The test calls Next for every group of up to four instances in every state, with maxSurge and maxUnavailable up to two.
// checkDecision computes the effect of each decision independently of the implementation.
func TestNoDecisionExceedsMaxSurgeOrMaxUnavailable(t *testing.T) {
	states := []string{"n", "n-", "nl", "o", "o-", "oe", "oeb", "ob", "od", "ode", "odl", "ol"}
	groups := 0
	var build func(words []string)
	build = func(words []string) {
		for desired := range 4 {
			for pace := range 9 {
				g := Group{Desired: desired, Instances: parseInstances(strings.Join(words, " ")), Settings: topology.RollingUpdate{MaxSurge: topology.Count{N: pace / 3}, MaxUnavailable: topology.Count{N: pace % 3}}}
				groups++
				if violation := checkDecision(g, Next(g)); violation != "" {
					t.Fatalf("desired %d, maxSurge %d, maxUnavailable %d, instances %v: decision %s violates an invariant: %s", desired, pace/3, pace%3, words, formatDecision(Next(g)), violation)
				}
			}
		}
		if len(words) == 4 {
			return
		}
		for i, m := range states {
			// The order of instances does not matter, so each combination is tested only once.
			if len(words) == 0 || i >= slices.Index(states, words[len(words)-1][1:]) {
				build(append(slices.Clone(words), string(rune('a'+len(words)%2))+m))
			}
		}
	}
	build(nil)
	t.Logf("%d groups", groups)
}

func checkDecision(g Group, d Batch) (violation string) {
	surge, maxUnavailable := g.Settings.MaxSurge.N, g.Settings.MaxUnavailable.N
	if surge+maxUnavailable == 0 {
		maxUnavailable = 1
	}
	touched := map[string]bool{}
	available, replaced, detached, newReady, old := 0, 0, 0, 0, 0
	for _, m := range g.Instances {
		verb := Verb("")
		for _, a := range d.Actions {
			if a.Instance != m.ID {
				continue
			}
			if touched[m.ID] {
				return "one instance is touched twice"
			}
			touched[m.ID], verb = true, a.Verb
		}
		switch {
		case verb != "" && m.Leaving:
			return "an instance that is ending is touched"
		case verb != "" && !m.Old:
			return "an instance that is as wanted is touched"
		case verb == Surge && m.Detached:
			return "a detached instance is detached"
		}
		if m.Old && !m.Leaving {
			old++
		}
		if !m.Old && m.Ready && !m.Leaving {
			newReady++
		}
		if m.isAvailable() && verb != Replace {
			available++
		}
		if m.isAvailable() && verb == Replace {
			replaced++
		}
		if m.Detached && !m.Leaving || verb == Surge {
			detached++
		}
	}
	detaches := slices.ContainsFunc(d.Actions, func(a Action) bool { return a.Verb == Surge })
	switch {
	case replaced > 0 && available < g.Desired-maxUnavailable:
		return fmt.Sprintf("only %d would work", available)
	case detaches && detached > surge:
		return fmt.Sprintf("%d would be detached", detached)
	case newReady == 0 && replaced > 1:
		return "several go before the new template has shown that it works"
	case old == 0 && len(d.Actions) > 0:
		return "something is done although nothing is old"
	case old > 0 && d.done():
		return "it says that it is done"
	}
	return ""
}

// The test simulates rollouts to completion. Instances boot and sometimes fail, some drains are blocked for a while, and an
// autoscaler changes the desired capacity.
func TestRandomRolloutsReplaceEveryOldInstance(t *testing.T) {
	for seed := range uint64(2000) {
		w := &simulation{Rand: rand.New(rand.NewPCG(seed, 1))}
		w.group.Desired = 1 + w.IntN(7)
		w.group.Settings = topology.RollingUpdate{MaxSurge: topology.Count{N: w.IntN(3)}, MaxUnavailable: topology.Count{N: w.IntN(3)}}
		for range w.group.Desired {
			w.launch(true, true)
		}
		for turn := 0; ; turn++ {
			if turn > 2000 {
				t.Fatalf("seed %d: the rollout does not finish: %+v", seed, w.group)
			}
			d := Next(w.group)
			if d.done() {
				break
			}
			if violation := checkDecision(w.group, d); violation != "" {
				t.Fatalf("seed %d: decision %s violates an invariant: %s", seed, formatDecision(d), violation)
			}
			w.applyDecision(d)
			w.advanceAWS(turn)
		}
		if i := slices.IndexFunc(w.group.Instances, func(m Instance) bool { return m.Old }); i >= 0 {
			t.Fatalf("seed %d: old instance %+v was not replaced", seed, w.group.Instances[i])
		}
	}
}

// simulation models a group and how AWS manages its instances.
type simulation struct {
	*rand.Rand
	group    Group
	launched int
}

func (w *simulation) launch(old, ready bool) {
	w.launched++
	w.group.Instances = append(w.group.Instances, Instance{
		ID: fmt.Sprintf("i-%d", w.launched), Zone: string(rune('a' + w.launched%3)), Launched: time.Unix(int64(w.launched), 0), Old: old, Ready: ready,
	})
}

func (w *simulation) applyDecision(d Batch) {
	for _, a := range d.Actions {
		m := &w.group.Instances[slices.IndexFunc(w.group.Instances, func(m Instance) bool { return m.ID == a.Instance })]
		switch a.Verb {
		case Surge:
			m.Detached = true
		case PostponeDrain:
			m.Draining = false
		case Replace:
			if m.Draining && !m.Blocked {
				m.Leaving = true
			}
			m.Draining, m.Blocked = true, w.IntN(4) == 0
		}
	}
}

func (w *simulation) advanceAWS(turn int) {
	w.group.Instances = slices.DeleteFunc(w.group.Instances, func(m Instance) bool { return m.Leaving && w.IntN(2) == 0 })
	attached := 0
	for i := range w.group.Instances {
		m := &w.group.Instances[i]
		m.Ready = m.Ready && w.IntN(200) != 0 || !m.Ready && w.IntN(3) == 0
		if !m.Detached && !m.Leaving {
			attached++
		}
	}
	if turn < 200 && w.IntN(20) == 0 {
		w.group.Desired = max(1, w.group.Desired+w.IntN(3)-1)
	}
	for ; attached < w.group.Desired; attached++ {
		w.launch(false, false)
	}
	for i := range w.group.Instances {
		if m := &w.group.Instances[i]; attached > w.group.Desired && !m.Detached && !m.Leaving {
			m.Leaving = true
			attached--
		}
	}
}

func TestRetireRespectsRollingUpdateSettings(t *testing.T) {
	surge := topology.RollingUpdate{MaxSurge: topology.Count{N: 1}}
	two := topology.RollingUpdate{MaxUnavailable: topology.Count{N: 2}}
	for name, c := range map[string]struct {
		instances string // "o" marks the instances to remove
		settings  topology.RollingUpdate
		want      string
	}{
		"one at a time":                    {"ao bo cn", surge, "end 0"},
		"the one that is being drained":    {"ao boe cn", surge, "end 1"},
		"the next when the last has ended": {"aol bo cn", surge, "wait: AWS is terminating 1 instance"},
		"two where two may be missing":     {"ao bo co cn", two, "end 0, end 1"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := formatDecision(Retire(Group{Desired: 3, Instances: parseInstances(c.instances), Settings: c.settings})); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// done reports whether the decision has no action and no reason to wait.
func (d Batch) done() bool { return len(d.Actions) == 0 && !d.Wait.IsSet() }

func TestAGroupGivesUpOneInstanceForACanary(t *testing.T) {
	for name, tc := range map[string]struct{ instances, want string }{
		"a surge costs no instance":  {"ao bo", "surge 1"},
		"there is no third attempt":  {"ao bo cod", "wait: the new instances were removed"},
		"a broken one costs nothing": {"ao bo- cod", "replace 1"},
		"a new one has become ready": {"ao bn", "replace 0"},
	} {
		got := formatDecision(Next(Group{Desired: 2, Instances: parseInstances(tc.instances), CanarySpent: true}))
		if !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestAnUntriedTemplateGetsAnotherSurge(t *testing.T) {
	group := Group{Desired: 2, Instances: parseInstances("ao bo cod"), CanarySpent: true, Untried: true}

	if got := formatDecision(Next(group)); got != "surge 1" {
		t.Errorf("got %q, want another instance detached", got)
	}
}

func TestOldInstancesThatTakeNoPodsGetRoomFirst(t *testing.T) {
	for instances, want := range map[string]string{
		"ao bo":     "surge 1",
		"ao bo cod": "replace 0", // only once
	} {
		group := Group{Desired: 2, Instances: parseInstances(instances), NeedsRoom: true}

		if got := formatDecision(Next(group)); got != want {
			t.Errorf("%s: got %q, want %q", instances, got, want)
		}
	}
}

func TestAGroupThatRunsQuorateSurges(t *testing.T) {
	for name, c := range map[string]struct {
		desired, surge, unavailable int
		instances, want             string
	}{
		"the only worker is detached first":         {1, 0, 1, "ao", "surge 0"},
		"it is drained once its successor is ready": {1, 0, 1, "aod an", "replace 0"},
		"a new node may be full already":            {2, 0, 1, "ao an", "surge 0"},
		"a batch does not grow":                     {3, 0, 2, "ao|ao aod an", "replace 0, replace 1"},
		"the manifest's surge is kept":              {3, 2, 0, "ao|ao an", "surge 1, surge 0"},
	} {
		group := Group{
			Desired:     c.desired,
			Instances:   parseInstances(c.instances),
			Settings:    topology.RollingUpdate{MaxSurge: topology.Count{N: c.surge}, MaxUnavailable: topology.Count{N: c.unavailable}},
			RunsQuorate: true,
		}
		if got := formatDecision(Next(group)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAValidatingInstanceGoesOnlyIfEnoughOthersServe(t *testing.T) {
	for name, c := range map[string]struct {
		desired int
		want    []Action
	}{
		"the group can spare it": {desired: 1, want: []Action{{Verb: Replace, Instance: "validating"}}},
		"the group needs it":     {desired: 2},
	} {
		t.Run(name, func(t *testing.T) {
			batch := Next(Group{
				Desired:   c.desired,
				Instances: []Instance{{ID: "new", Ready: true}, {ID: "validating", Old: true, Validating: true}},
				Settings:  topology.RollingUpdate{MaxSurge: topology.Count{N: 1}},
			})

			if diff := cmp.Diff(c.want, batch.Actions); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestWhichDrainsContinue(t *testing.T) {
	canary := Instance{ID: "new", Ready: true}
	first := Instance{ID: "1", Old: true, Ready: true, Draining: true}
	second := Instance{ID: "2", Old: true, Ready: true, Draining: true}
	blocked := Instance{ID: "3", Old: true, Ready: true, Draining: true, Blocked: true}
	postponed := Instance{ID: "4", Old: true, Ready: true, Blocked: true}
	untried := Instance{ID: "5", Old: true, Ready: true}

	for name, c := range map[string]struct {
		instances []Instance
		want      []Action
	}{
		"all do once the template has worked": {
			instances: []Instance{canary, first, second},
			want:      []Action{{Verb: Replace, Instance: "1"}, {Verb: Replace, Instance: "2"}},
		},
		"only one does for a template that has not": {
			instances: []Instance{first, second},
			want:      []Action{{Verb: Replace, Instance: "1"}, {Verb: PostponeDrain, Instance: "2"}},
		},
		"a blocked one makes way for another": {
			instances: []Instance{canary, blocked, postponed, untried},
			want:      []Action{{Verb: PostponeDrain, Instance: "3"}},
		},
		"after two blocked batches it stays, so that it becomes overdue": {
			instances: []Instance{canary, blocked, postponed, postponed, untried},
			want:      []Action{{Verb: Replace, Instance: "3"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			state := newGroupState(Group{Instances: c.instances, Settings: topology.RollingUpdate{MaxSurge: topology.Count{N: 1}}})

			if diff := cmp.Diff(c.want, state.continueDrains()); diff != "" {
				t.Error(diff)
			}
		})
	}
}
