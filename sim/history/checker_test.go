package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// A class says what is at stake when a rule is broken.
type class string

const (
	safety   class = "safety"
	truth    class = "truth"
	liveness class = "liveness"
)

// A rule is a promise of Quorate. It has one check, which returns how the promise is broken, or "".
type rule struct {
	name  string
	class class

	// These judge an action of Quorate at the moment when it takes effect.
	onRemoval  func(*world, *instance) string
	onEviction func(*world, *instance) string
	onSwitch   func(w *world, g *group, from awssim.Template) string
	onWrite    func(*world, *group) string

	// These judge a state once a minute. The rule is broken once they have returned the same text for the time in within. That
	// time starts again while Quorate is blind, because it is dead or cannot reach AWS.
	cluster  func(*world) string
	group    func(*world, *group) string
	anyGroup func(*world, *group) string // node pools too
	instance func(*world, *instance) string
	within   time.Duration
}

// A finding is the first violation of a rule in a history.
type finding struct {
	rule  string
	class class
	at    string // see [world.format]
	text  string
}

func (f finding) String() string {
	return fmt.Sprintf("%s rule %s is broken at %s: %s", f.class, f.rule, f.at, f.text)
}

// A checker applies the rules to a world.
type checker struct {
	world    *world
	findings []finding
	// reached counts what the service did, as in "halt validation-failed".
	reached map[string]int

	// suspectedSince has the states that will break a rule if they last.
	suspectedSince map[suspicion]time.Time
	// blindAt is when Quorate last could not act. cutOffAt is when it last could not act or read Git.
	blindAt, cutOffAt time.Time
}

type suspicion struct{ rule, text string }

func newChecker(w *world) *checker { return &checker{world: w, reached: map[string]int{}} }

func (c *checker) report(r rule, text string) {
	if text == "" || isBroken(c.findings, r.name) {
		return
	}

	f := finding{
		rule:  r.name,
		class: r.class,
		at:    c.world.format(time.Now()),
		text:  text,
	}
	c.findings = append(c.findings, f)
	c.world.logf("!! %s", f)
}

func isBroken(findings []finding, rule string) bool {
	return slices.ContainsFunc(findings, func(f finding) bool { return f.rule == rule })
}

func (c *checker) onRemoval(i *instance) {
	// The replacement of a member is a change of its own, and can happen only once to a volume.
	replacesMember := i.isControlPlane() && i.volumes["main"] == c.world.operator.head().Annotations["replace-volume"]

	// So is that of a marked node, until its group gets the template of a later commit.
	g := i.group
	isForEarlierMark := i.needsUpdate && i.Template == g.Launches && g.Launches != c.world.operator.wanted(g)
	if c.world.isReplacement(i) && !replacesMember && !isForEarlierMark {
		g.change.removed[i.Template]++
		if !g.proven[g.Launches] {
			g.change.risked++
		}
	}

	for _, r := range rules {
		if r.onRemoval != nil {
			c.report(r, r.onRemoval(c.world, i))
		}
	}
}

func (c *checker) onEviction(from *instance) {
	for _, r := range rules {
		if r.onEviction != nil {
			c.report(r, r.onEviction(c.world, from))
		}
	}
}

func (c *checker) onSwitch(g *group, from awssim.Template) {
	for _, r := range rules {
		if r.onSwitch != nil {
			c.report(r, r.onSwitch(c.world, g, from))
		}
	}
}

// onWrite counts the writes of a group's settings and template. Its capacity and its tags may return to earlier values.
func (c *checker) onWrite(write call) {
	isSetting := write.action == "UpdateAutoScalingGroup" && !write.parameters.Has("DesiredCapacity")
	if !isSetting && write.action != "CreateLaunchTemplateVersion" {
		return
	}

	target := cmp.Or(write.parameters.Get("AutoScalingGroupName"), write.parameters.Get("LaunchTemplateName"), write.parameters.Get("LaunchTemplateId"))
	g := find(c.world.groups, func(g *group) bool { return g.Name == target || g.TemplateID == target })
	if g == nil {
		return
	}
	g.change.writes[write.parameters.Encode()]++

	for _, r := range rules {
		if r.onWrite != nil {
			c.report(r, r.onWrite(c.world, g))
		}
	}
}

// checkStates applies the rules about states.
func (c *checker) checkStates() {
	w := c.world
	if w.service.isAway() || w.faults.aws == "down" {
		c.blindAt = time.Now()
		c.cutOffAt = time.Now()
	}
	if !w.faults.gitDownAt.IsZero() {
		c.cutOffAt = time.Now()
	}

	suspected := map[suspicion]time.Time{}
	for _, r := range rules {
		for _, text := range r.suspect(w) {
			key := suspicion{r.name, text}
			suspected[key] = cmp.Or(c.suspectedSince[key], time.Now())
			if time.Since(latest(suspected[key], c.blindAt)) >= r.within {
				c.report(r, text)
			}
		}
	}
	c.suspectedSince = suspected
}

// suspect returns what the rule objects to in the present state.
func (r rule) suspect(w *world) (texts []string) {
	switch {
	case r.cluster != nil:
		texts = append(texts, r.cluster(w))
	case r.group != nil:
		for _, g := range w.groups {
			texts = append(texts, r.group(w, g))
		}
	case r.anyGroup != nil:
		for _, g := range w.allGroups() {
			texts = append(texts, r.anyGroup(w, g))
		}
	case r.instance != nil:
		for _, i := range w.instances {
			texts = append(texts, r.instance(w, i))
		}
	}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// knew reports whether Quorate must have known at a moment that the commits match, and they still do.
func (c *checker) knew(at time.Time, matches func(spec) bool) bool {
	since := c.world.operator.since(matches)
	return !since.IsZero() && at.Sub(latest(since, c.cutOffAt)) > reactionTime
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
