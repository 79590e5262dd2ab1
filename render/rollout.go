package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/topology"
)

// A Rollout is how the instances of a plan are replaced: who, in which order, behind which gate, and how
// long that takes. It has ids, zones, moments and counts, and nothing that an instance is made from.
type Rollout struct {
	// QuorumLost says that etcd has none now. The margins are those after it has recovered.
	QuorumLost bool `json:"-"`
	// UpgradeStep is nil unless the way goes through several minor versions of Kubernetes.
	UpgradeStep *diff.UpgradeStep `json:"upgradeStep,omitempty"`
	// Stages are in the order in which they begin.
	Stages []Stage `json:"stages"`
	// Seconds are expected from the beginning of the first stage to the end of the last.
	Seconds int `json:"seconds"`
	// Members says where the counts of etcd members come from.
	Members string `json:"members,omitempty"`
}

// A Stage is the roll of one group.
type Stage struct {
	Group topology.Ref  `json:"group"`
	Role  topology.Role `json:"role"`
	Zones []string      `json:"zones"`
	// Instances are those that go, by zone and id.
	Instances []Going `json:"instances"`
	// Warm instances wait in the group's pool; they go at once.
	Warm int `json:"warm,omitempty"`
	// Order is why the group stands where it stands.
	Order string `json:"order"`
	// Gate is what has to hold before an instance goes, and Now what the gate says at this moment; empty if
	// it was not asked.
	Gate string `json:"gate"`
	Now  string `json:"now,omitempty"`
	// Margins are of the etcd clusters that have a member on the instance, sorted by name.
	Margins []Margin `json:"margins,omitempty"`
	// Pace is nil for control-plane nodes, of which one goes at a time.
	Pace *Pace `json:"pace,omitempty"`
	// Each is how long one instance is expected to take until its successor does its work, and Seconds the
	// whole stage. Learned is from how many instances that is known; with none it is a guess.
	Each    int `json:"each"`
	Seconds int `json:"seconds"`
	Learned int `json:"learned"`
	// Within is how many seconds an instance may take before the roll halts.
	Within int `json:"within"`
}

// GateOpen is [Stage.Now] if the instance could be replaced at this moment.
const GateOpen = "it may go"

// Going is an instance that is to be replaced.
type Going struct {
	ID   string `json:"id"`
	Zone string `json:"zone"`
	// Why ends the sentence "it was …".
	Why string `json:"why"`
}

// A Margin is how many members of an etcd cluster are healthy before, during and after a stage.
type Margin struct {
	Etcd   string `json:"etcd"`
	Voters int    `json:"voters"`
	// Majority is how many have to be healthy.
	Majority int `json:"majority"`
	Before   int `json:"before"`
	During   int `json:"during"`
	After    int `json:"after"`
}

func (m Margin) String() string {
	return fmt.Sprintf("%s %d/%d → %d/%d → %d/%d, majority %d", m.Etcd, m.Before, m.Voters, m.During, m.Voters, m.After, m.Voters, m.Majority)
}

// A Pace is how many instances of a group are replaced side by side.
type Pace struct {
	Surge       int `json:"surge"`
	Unavailable int `json:"unavailable"`
	// Batches is how often that many go; the first instance goes alone if none of the group is of the new
	// template yet.
	Batches int  `json:"batches"`
	Canary  bool `json:"canary"`
	// SurgeOnly leaves it to the operator to end the instances (drainAndTerminate: false).
	SurgeOnly bool `json:"surgeOnly,omitempty"`
}

func (p Pace) String() string {
	if p.SurgeOnly {
		return fmt.Sprintf("%d at a time leave their group and keep running; drainAndTerminate is false, so you terminate them", p.Surge)
	}
	var parts []string
	if p.Surge > 0 {
		parts = append(parts, printable.Count(p.Surge, "extra instance"))
	}
	if p.Unavailable > 0 {
		parts = append(parts, printable.Count(p.Unavailable, "instance")+" out of service")
	}
	text := strings.Join(parts, " and ") + " at a time, " + printable.Count(p.Batches, "batch", "batches")
	if p.Canary {
		text += ", beginning with one instance alone"
	}
	return text
}

// title says what is replaced, and how long that takes.
func (r Rollout) title() string {
	instances := 0
	for _, s := range r.Stages {
		instances += len(s.Instances)
	}
	return fmt.Sprintf("Rollout of %s in %s, %s", printable.Count(instances, "instance"), printable.Count(len(r.Stages), "stage"), About(r.Seconds))
}

// takes is the time of a stage, and where that is known from.
func (s Stage) takes() string {
	if len(s.Instances) == 0 {
		return "no instance runs; the next one is made from the new template"
	}
	known := "a guess, as no instance has told yet"
	if s.Learned > 0 {
		known = "as " + printable.Count(s.Learned, "instance") + " of this role took"
	}
	text := About(s.Seconds)
	if len(s.Instances) > 1 {
		text += ", " + About(s.Each) + " each"
	}
	return text + " (" + known + "); halts if one is not ready within " + printable.Duration(time.Duration(s.Within)*time.Second)
}

// About is an estimate in whole minutes, rounded up.
func About(seconds int) string {
	return "about " + printable.Duration(time.Duration((seconds+59)/60)*time.Minute)
}

// mostInstances are named in text output; JSON has all.
const mostInstances = 12

// going tells the instances by what makes them old.
func (s Stage) going() []string {
	ids := map[string][]string{}
	for _, m := range s.Instances {
		ids[m.Why] = append(ids[m.Why], m.ID+" ("+m.Zone+")")
	}
	var lines []string
	for _, why := range slices.Sorted(maps.Keys(ids)) {
		lines = append(lines, printable.Some(ids[why], mostInstances, ", ")+": "+why)
	}
	if s.Warm > 0 {
		lines = append(lines, printable.Count(s.Warm, "instance")+" of the warm pool: at once")
	}
	return lines
}

// facts are the lines about a stage, below its title.
func (s Stage) facts() []string {
	lines := s.going()
	lines = append(lines, "gate: "+s.Gate)
	if s.Now != "" {
		lines = append(lines, "now: "+s.Now)
	}
	for _, m := range s.Margins {
		lines = append(lines, "etcd "+m.String())
	}
	if s.Pace != nil && len(s.Instances) > 0 {
		lines = append(lines, "pace: "+s.Pace.String())
	}
	return append(lines, s.takes())
}

// textRollout writes the rollout for a terminal.
func textRollout(b *strings.Builder, r Rollout) {
	if r.UpgradeStep != nil {
		fmt.Fprintf(b, "  %s\n", r.UpgradeStep)
	}
	if len(r.Stages) == 0 {
		return
	}
	fmt.Fprintf(b, "  %s\n", r.title())
	if r.Members != "" {
		fmt.Fprintf(b, "       (%s)\n", r.Members)
	}
	for i, s := range r.Stages {
		fmt.Fprintf(b, "  %3d. %s in %s: %s\n", i+1, s.Role, strings.Join(s.Zones, ", "), s.Group)
		for _, fact := range s.facts() {
			fmt.Fprintf(b, "       %s\n", fact)
		}
	}
}

// markdownRollout lists the stages.
func markdownRollout(r Rollout) string {
	b := &strings.Builder{}
	if r.UpgradeStep != nil {
		fmt.Fprintf(b, "**%s**\n\n", Prose(r.UpgradeStep.String()))
	}
	for i, s := range r.Stages {
		facts := []string{printable.Count(len(s.Instances)+s.Warm, string(s.Role)+" instance") + " in " + strings.Join(s.Zones, ", "), About(s.Seconds)}
		if margin, has := (Rollout{Stages: []Stage{s}}).LowestMargin(); has {
			facts = append(facts, fmt.Sprintf("etcd at %d of %d members", margin.During, margin.Voters))
		}
		if s.Pace != nil && len(s.Instances) > 0 {
			facts = append(facts, s.Pace.String())
		}
		fmt.Fprintf(b, "%d. `%s`: %s\n", i+1, Code(s.Group.Name), Prose(strings.Join(facts, "; ")))
	}
	return b.String()
}

// Seconds are whole ones of a duration.
func Seconds(d time.Duration) int { return int(d.Round(time.Second) / time.Second) }
