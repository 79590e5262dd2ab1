package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/awssim"
	"github.com/quorate/quorate/sync/report/audit"
	"github.com/quorate/quorate/sync/report/notify"
)

// A class says what is at stake when a rule is broken.
type class string

const (
	safety   class = "safety"
	truth    class = "truth"
	liveness class = "liveness"
)

// A rule is a promise of Quorate. Its check returns how the promise is broken, or "".
type rule struct {
	name  string
	class class

	// These judge an action of Quorate at the moment when it takes effect.
	onTakeOut  func(*cluster, *instance) string
	onEviction func(*cluster, *instance) string
	onRemoval  func(*cluster, *instance) string
	onRetag    func(*cluster, *instance) string
	onSwitch   func(c *cluster, g *group, from awssim.Template) string
	onResize   func(c *cluster, g *group, from awssim.Group) string
	onWrite    func(*cluster, *group) string
	onHalt     func(*cluster, *group) string
	onNotice   func(*cluster, notify.Notice) string
	// onSuccess judges the moment at which a reconcile makes a commit a success.
	onSuccess func(*cluster) string
	// onScaleIn judges the moment at which Auto Scaling or the autoscaler has chosen an instance to terminate.
	onScaleIn func(*cluster, *instance) string

	// These judge a state once a minute. The rule is broken once they have returned the same text for the time in within. That
	// time starts again while Quorate is blind, because it is dead, cannot reach AWS, or has just lost its records.
	cluster  func(*cluster) string
	group    func(*cluster, *group) string
	anyGroup func(*cluster, *group) string // node pools too
	instance func(*cluster, *instance) string
	within   time.Duration

	// auditLog judges the audit log at the end of a history.
	auditLog func(*world, audit.Trail) string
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
	writes  []acceptedWrite
	// effects is set while a run is recorded for a comparison with another.
	effects effects

	// suspectedSince has the states that will break a rule if they last.
	suspectedSince map[suspicion]time.Time
	// blindAt is when Quorate last could not act. cutOffAt is when it last could not act or read Git.
	blindAt, cutOffAt time.Time
	// unsavedAt is when it last could not save its state.
	unsavedAt time.Time
}

type suspicion struct{ rule, cluster, text string }

func newChecker(w *world) *checker { return &checker{world: w, reached: map[string]int{}} }

func (k *checker) report(r rule, text string) {
	if text == "" || isBroken(k.findings, r.name) {
		return
	}

	f := finding{
		rule:  r.name,
		class: r.class,
		at:    k.world.format(time.Now()),
		text:  text,
	}
	k.findings = append(k.findings, f)
	k.world.logf("!! %s", f)
}

func isBroken(findings []finding, rule string) bool {
	return slices.ContainsFunc(findings, func(f finding) bool { return f.rule == rule })
}

// reportIn reports what a rule has found in a cluster.
func (k *checker) reportIn(c *cluster, r rule, text string) {
	if text != "" {
		k.report(r, c.label()+text)
	}
}

func (k *checker) onTakeOut(c *cluster, i *instance) {
	k.effects.add("takes out " + c.describeNode(i))
	for _, r := range rules {
		if r.onTakeOut != nil {
			k.reportIn(c, r, r.onTakeOut(c, i))
		}
	}
}

func (k *checker) onEviction(c *cluster, from *instance) {
	k.effects.addOnce("evicts a pod from " + c.describeNode(from))
	for _, r := range rules {
		if r.onEviction != nil {
			k.reportIn(c, r, r.onEviction(c, from))
		}
	}
}

func (k *checker) onRemoval(c *cluster, i *instance) {
	k.effects.add("terminates " + c.describeNode(i))
	for _, r := range rules {
		if r.onRemoval != nil {
			k.reportIn(c, r, r.onRemoval(c, i))
		}
	}
}

func (k *checker) onScaleIn(c *cluster, i *instance) {
	for _, r := range rules {
		if r.onScaleIn != nil {
			k.reportIn(c, r, r.onScaleIn(c, i))
		}
	}
}

func (k *checker) onRetag(c *cluster, i *instance) {
	k.effects.addOnce("retags " + c.describeNode(i))
	for _, r := range rules {
		if r.onRetag != nil {
			k.reportIn(c, r, r.onRetag(c, i))
		}
	}
}

func (k *checker) onSwitch(c *cluster, g *group, from awssim.Template) {
	k.effects.add(fmt.Sprintf("%sswitches %s to %s", c.label(), g.name, g.Launches.Type))
	for _, r := range rules {
		if r.onSwitch != nil {
			k.reportIn(c, r, r.onSwitch(c, g, from))
		}
	}
}

func (k *checker) onResize(c *cluster, g *group, from awssim.Group) {
	k.effects.addOnce(fmt.Sprintf("%sresizes %s to %d and %d", c.label(), g.name, g.Min, g.Max))
	for _, r := range rules {
		if r.onResize != nil {
			k.reportIn(c, r, r.onResize(c, g, from))
		}
	}
}

func (k *checker) onHalt(c *cluster, g *group) {
	for _, r := range rules {
		if r.onHalt != nil {
			k.reportIn(c, r, r.onHalt(c, g))
		}
	}
}

func (k *checker) onNotice(c *cluster, n notify.Notice) {
	for _, r := range rules {
		if r.onNotice != nil {
			k.reportIn(c, r, r.onNotice(c, n))
		}
	}
}

func (k *checker) onSuccess(c *cluster) {
	for _, r := range rules {
		if r.onSuccess != nil {
			k.reportIn(c, r, r.onSuccess(c))
		}
	}
}

// onWrite counts the writes of a group's settings and template. Its capacity and its tags may return to earlier values.
func (k *checker) onWrite(by *process, write call) {
	if by != k.world.service.leader {
		k.report(oneWriterRule, "a replica that does not lead sent "+write.action)
	}

	isSetting := write.action == "UpdateAutoScalingGroup" && !write.parameters.Has("DesiredCapacity")
	isTemplate := write.action == "CreateLaunchTemplateVersion"
	if !isSetting && !isTemplate {
		return
	}

	target := cmp.Or(write.parameters.Get("AutoScalingGroupName"), write.parameters.Get("LaunchTemplateName"), write.parameters.Get("LaunchTemplateId"))
	for _, c := range k.world.clusters {
		g := find(c.groups, func(g *group) bool { return g.Name == target || g.TemplateID == target })
		if g == nil {
			continue
		}

		// The maximum may follow a surge up and down for each node.
		if isSetting && g.resizedAt.Equal(time.Now()) {
			continue
		}

		// A request that names $Latest asks for something else after each new version.
		request := write.parameters.Encode()
		if isSetting && strings.Contains(request, "Latest") {
			request += " since " + c.format(g.writtenAt)
		}

		g.change.writes[request]++
		if isTemplate {
			g.writtenAt = time.Now()
			g.hasForeignSetting = false
		}

		for _, r := range rules {
			if r.onWrite != nil {
				k.reportIn(c, r, r.onWrite(c, g))
			}
		}
	}
}

func (k *checker) recordBlindness() {
	w := k.world
	if w.service.isAway() || w.outages.aws == "down" || w.outages.s3 != "" {
		k.blindAt = time.Now()
		k.cutOffAt = time.Now()
	}
	if w.outages.s3 != "" {
		k.unsavedAt = time.Now()
	}
	if !w.outages.gitDownAt.IsZero() {
		k.cutOffAt = time.Now()
	}
}

// checkStates applies the rules about states.
func (k *checker) checkStates() {
	suspected := map[suspicion]time.Time{}
	for _, c := range k.world.clusters {
		for _, r := range rules {
			for _, text := range r.suspect(c) {
				key := suspicion{r.name, c.name, text}
				suspected[key] = cmp.Or(k.suspectedSince[key], time.Now())
				if time.Since(latest(suspected[key], k.blindAt, c.lostAt(rolloutRecord))) >= r.within {
					k.reportIn(c, r, text)
				}
			}
		}
	}
	k.suspectedSince = suspected
}

// suspect returns what the rule objects to in the present state.
func (r rule) suspect(c *cluster) (texts []string) {
	switch {
	case r.cluster != nil:
		texts = append(texts, r.cluster(c))
	case r.group != nil:
		for _, g := range c.groups {
			texts = append(texts, r.group(c, g))
		}
	case r.anyGroup != nil:
		for _, g := range c.allGroups() {
			texts = append(texts, r.anyGroup(c, g))
		}
	case r.instance != nil:
		for _, i := range c.instances {
			texts = append(texts, r.instance(c, i))
		}
	}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
