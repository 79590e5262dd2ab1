package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/diff"
	"github.com/quorate/quorate/internal/printable"
	"github.com/quorate/quorate/internal/topology"
)

// A Rollout describes which instances a plan replaces, in which order, after which safety checks, and how long that takes. It
// holds only IDs, zones, times and counts, and no instance configuration.
type Rollout struct {
	// QuorumLost is set if etcd has no quorum now. The counts of healthy members in Stages are then those expected after it has
	// recovered.
	QuorumLost bool `json:"-"`
	// VolumesLost is set if too few volumes of etcd main are left for a quorum.
	VolumesLost bool `json:"-"`
	// UpgradeStep is nil unless an upgrade spans several Kubernetes minor versions. It then says which of them this rollout goes
	// to.
	UpgradeStep *diff.UpgradeStep `json:"upgradeStep,omitempty"`
	// Stages are in the order in which they begin.
	Stages []Stage `json:"stages"`
	// Seconds is the expected time from the start of the first stage to the end of the last.
	Seconds int `json:"seconds"`
	// Members is a note for the user that says where the counts of etcd members come from.
	Members string `json:"members,omitempty"`
}

// A Stage is the rolling update of one group.
type Stage struct {
	Group topology.Ref  `json:"group"`
	Role  topology.Role `json:"role"`
	Zones []string      `json:"zones"`

	// Instances lists the instances to replace, sorted by zone and ID.
	Instances []OutgoingInstance `json:"instances"`
	// Added counts the workers that the group launches with its old template before its turn, and then replaces too.
	Added int `json:"added,omitempty"`
	// Warm counts the old instances in the group's warm pool. They are all replaced at once.
	Warm int `json:"warm,omitempty"`
	// Held counts the outdated instances that stay, because the group has drainAndTerminate: false.
	Held int `json:"held,omitempty"`

	// Order explains the group's position in the rollout.
	Order string `json:"order"`
	// Gate describes the condition that must hold before an instance is terminated. Now says whether that condition holds at
	// present, or is empty if Quorate did not check it.
	Gate string `json:"gate"`
	Now  string `json:"now,omitempty"`
	// Margins has the numbers of healthy members for each etcd cluster with a member on the instance, sorted by name.
	Margins []Margin `json:"margins,omitempty"`

	// Pace is nil for control-plane nodes, which are replaced one at a time.
	Pace *Pace `json:"pace,omitempty"`
	// SecondsPerInstance is the expected number of seconds until one instance's replacement is ready, and Seconds is the expected
	// duration of the stage. SampleSize is the number of earlier instances that the estimate is based on; if it is zero, the
	// estimate is a guess.
	SecondsPerInstance int `json:"each"`
	Seconds            int `json:"seconds"`
	SampleSize         int `json:"learned"`
	// ReadyWithin is how many seconds an instance may take to become ready before the rollout halts.
	ReadyWithin int `json:"within"`
}

// GateOpen is the value of [Stage.Now] if the instance could be replaced right now.
const GateOpen = "the node can be replaced"

// OutgoingInstance is an instance that is to be replaced.
type OutgoingInstance struct {
	ID   string `json:"id"`
	Zone string `json:"zone"`
	// Reason is the reason for the replacement, worded to follow "it was".
	Reason string `json:"why"`
}

// A Margin is how many members of an etcd cluster are healthy before, during and after a stage.
type Margin struct {
	Etcd   string `json:"etcd"`
	Voters int    `json:"voters"`
	// Majority is how many members must be healthy for quorum.
	Majority int `json:"majority"`
	Before   int `json:"before"`
	During   int `json:"during"`
	After    int `json:"after"`
}

// String formats the margin, such as "main 3/3 → 2/3 → 3/3, majority 2".
func (m Margin) String() string {
	return fmt.Sprintf("%s %d/%d → %d/%d → %d/%d, majority %d",
		m.Etcd, m.Before, m.Voters, m.During, m.Voters, m.After, m.Voters, m.Majority)
}

// spare returns how many more members could fail during the stage before etcd loses quorum.
func (m Margin) spare() int { return m.During - m.Majority }

// LowestMargin returns the member counts of the etcd cluster that comes closest to losing quorum during the rollout. It returns
// false if the rollout affects no etcd member.
func (r Rollout) LowestMargin() (Margin, bool) {
	var all []Margin
	for _, stage := range r.Stages {
		all = append(all, stage.Margins...)
	}
	return lowestMargin(all)
}

func lowestMargin(margins []Margin) (Margin, bool) {
	if len(margins) == 0 {
		return Margin{}, false
	}
	return slices.MinFunc(margins, func(a, b Margin) int { return a.spare() - b.spare() }), true
}

// A Pace is how many instances of a group are replaced at the same time.
type Pace struct {
	Surge       int `json:"surge"`
	Unavailable int `json:"unavailable"`
	// Batches is the number of batches. Canary is set if the first instance is replaced alone, because no instance of the group
	// uses the new template yet.
	Batches int  `json:"batches"`
	Canary  bool `json:"canary"`
	// SlowStart is set if the pace is the cluster's. Surge is then the peak of all Groups that share it, and HourlyCost its list price, or
	// zero. Drains is how many of their nodes are drained at once.
	SlowStart  bool    `json:"slowStart,omitempty"`
	Groups     int     `json:"groups,omitempty"`
	Drains     int     `json:"drains,omitempty"`
	HourlyCost float64 `json:"hourlyCost,omitempty"`
	Currency   string  `json:"currency,omitempty"`
}

// String formats the pace, such as "1 extra instance at a time, 3 batches".
func (p Pace) String() string {
	if p.SlowStart {
		text := "up to " + printable.Count(p.Surge, "extra instance")
		if p.HourlyCost > 0 {
			text += fmt.Sprintf(" for %.2f %s an hour", p.HourlyCost, p.Currency)
		}
		text += ", and " + printable.Count(p.Drains, "drain") + " at a time"
		if p.Groups > 1 {
			text += fmt.Sprintf(", shared by %d groups", p.Groups)
		}
		return text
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
		text += ", starting with a single instance"
	}
	return text
}

// FormatEstimate formats an estimated number of seconds as "about" and a duration, rounded up to whole minutes.
func FormatEstimate(seconds int) string {
	minutes := (seconds + 59) / 60
	return "about " + printable.Duration(time.Duration(minutes)*time.Minute)
}

// RoundToSeconds rounds a duration to whole seconds.
func RoundToSeconds(d time.Duration) int { return int(d.Round(time.Second) / time.Second) }

// writeRollout writes the rollout as text for a terminal.
func writeRollout(b *strings.Builder, rollout Rollout) {
	if rollout.UpgradeStep != nil {
		fmt.Fprintf(b, "  %s\n", rollout.UpgradeStep)
	}
	if len(rollout.Stages) == 0 {
		return
	}

	fmt.Fprintf(b, "  %s\n", rollout.title())
	if rollout.Members != "" {
		fmt.Fprintf(b, "       (%s)\n", rollout.Members)
	}

	for i, stage := range rollout.Stages {
		if len(rollout.Stages) > maxRepeats && i > 0 && stage.isLike(rollout.Stages[i-1]) {
			fmt.Fprintf(b, "  %3d. %s: %s\n", i+1, stage.Group.Name, stage.summarize())
			continue
		}

		fmt.Fprintf(b, "  %3d. %s in %s: %s\n", i+1, stage.Role, strings.Join(stage.Zones, ", "), stage.Group)
		for _, fact := range stage.detailLines() {
			fmt.Fprintf(b, "       %s\n", fact)
		}
	}
}

// markdownRollout formats the stages as a numbered Markdown list.
func markdownRollout(rollout Rollout) string {
	b := &strings.Builder{}
	if rollout.UpgradeStep != nil {
		fmt.Fprintf(b, "**%s**\n\n", EscapeProse(rollout.UpgradeStep.String()))
	}

	for i, stage := range rollout.Stages {
		fmt.Fprintf(b, "%d. %s: %s\n", i+1, codeSpan(stage.Group.Name), EscapeProse(stage.summarize()))
	}
	return b.String()
}

// summarize returns the size, duration and pace of the stage in one line.
func (s Stage) summarize() string {
	instances := printable.Count(len(s.Instances)+s.Added+s.Warm, string(s.Role)+" instance")
	facts := []string{instances + " in " + strings.Join(s.Zones, ", "), FormatEstimate(s.Seconds)}
	if margin, touchesEtcd := lowestMargin(s.Margins); touchesEtcd {
		facts = append(facts, fmt.Sprintf("etcd at %d of %d members", margin.During, margin.Voters))
	}
	if s.Pace != nil && len(s.Instances) > 0 {
		facts = append(facts, s.Pace.String())
	}
	return strings.Join(facts, "; ")
}

// isLike reports whether its summary is enough for a reader who has seen the details of the other stage.
func (s Stage) isLike(other Stage) bool {
	isOrdinary := s.Role != topology.ControlPlane && s.Held == 0 && s.Now == ""
	hasSameRules := s.Role == other.Role && s.Gate == other.Gate && s.ReadyWithin == other.ReadyWithin
	return isOrdinary && hasSameRules
}

// title returns a heading with the number of instances and stages, and the expected duration.
func (r Rollout) title() string {
	instances := 0
	for _, s := range r.Stages {
		instances += len(s.Instances) + s.Added
	}

	if instances == 0 {
		return "Rollout that replaces no instance"
	}
	return fmt.Sprintf("Rollout of %s in %s, %s",
		printable.Count(instances, "instance"), printable.Count(len(r.Stages), "stage"), FormatEstimate(r.Seconds))
}

// detailLines returns the lines that the text output prints below the title of a stage.
func (s Stage) detailLines() []string {
	lines := s.instanceLines()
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
	return append(lines, s.describeDuration())
}

// maxListedInstances is how many instances the text output names for each reason. The JSON output has all of them.
const maxListedInstances = 6

// instanceLines returns one line for each replacement reason, with the instances that it applies to, and one for the warm pool.
func (s Stage) instanceLines() []string {
	ids := map[string][]string{}
	for _, instance := range s.Instances {
		ids[instance.Reason] = append(ids[instance.Reason], instance.ID+" ("+instance.Zone+")")
	}

	var lines []string
	for _, why := range slices.Sorted(maps.Keys(ids)) {
		lines = append(lines, printable.JoinFirst(ids[why], maxListedInstances, ", ")+": "+why)
	}
	if s.Added > 0 {
		lines = append(lines, printable.Count(s.Added, "new instance")+": launched from the old template, because the API servers must have the new version first")
	}
	if s.Warm > 0 {
		lines = append(lines, printable.Count(s.Warm, "instance")+" in the warm pool: replaced immediately")
	}
	return lines
}

// describeDuration returns the expected duration of the stage, the basis of that estimate, and the readiness timeout.
func (s Stage) describeDuration() string {
	if len(s.Instances) == 0 && s.Held > 0 {
		return printable.Count(s.Held, "instance is", "instances are") + " held; only new instances launch from the new template"
	}
	if len(s.Instances) == 0 {
		return "no instance is replaced; the next one launches from the new template"
	}

	basis := "a default, because no instance has been timed yet"
	if s.SampleSize > 0 {
		basis = "measured on " + printable.Count(s.SampleSize, "instance") + " of this role"
	}

	estimate := FormatEstimate(s.Seconds)
	if len(s.Instances) > 1 {
		estimate += ", " + FormatEstimate(s.SecondsPerInstance) + " each"
	}

	timeout := printable.Duration(time.Duration(s.ReadyWithin) * time.Second)
	return fmt.Sprintf("%s (%s); halts if one is not ready within %s", estimate, basis, timeout)
}
