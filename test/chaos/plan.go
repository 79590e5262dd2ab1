package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Kind is a type of fault.
type Kind string

// The kinds of fault. They affect the service's AWS calls, the cluster's instances, the network, or the service itself.
const (
	Throttled              Kind = "calls throttled"
	ServerErrors           Kind = "server errors"
	LostResponses          Kind = "answers lost"
	EmptyResponses         Kind = "empty answers"
	StaleReads             Kind = "stale reads"
	SlowAttach             Kind = "slow attachments"
	SlowDetach             Kind = "slow detachments"
	NeverBoots             Kind = "instance never boots"
	ZoneLost               Kind = "zone lost"
	ZoneLostWhileThrottled Kind = "zone lost while a termination is throttled"
	ZoneLostBetweenChecks  Kind = "zone lost between two checks of an instance that goes"
	InstanceKilled         Kind = "etcd members killed"
	CutOff                 Kind = "service cut off from a member"
	ProxyDown              Kind = "service cut off from all members"
	ServiceKilled          Kind = "service killed"
	ServiceStopped         Kind = "service stopped, and gone on"
	ConcurrentApply        Kind = "apply beside the service"
)

// kinds lists all kinds, in the order in which the statistics show them.
var kinds = []Kind{
	Throttled, ServerErrors, LostResponses, EmptyResponses, StaleReads, SlowAttach, SlowDetach, NeverBoots,
	ZoneLost, ZoneLostWhileThrottled, ZoneLostBetweenChecks, InstanceKilled, CutOff, ProxyDown, ServiceKilled, ServiceStopped, ConcurrentApply,
}

// A Fault is one injected failure. Its times are simulated, and At is relative to the commit.
type Fault struct {
	Kind    Kind
	At, For time.Duration
	Zone    string  // of the affected instances, volumes or members
	Rate    float64 // fraction of the calls that fail
	Call    int     // the number of the mutating call that triggers the fault; 0 means use At
	Effect  bool    // the call takes effect before the service dies
}

// String describes the fault in one line.
func (f Fault) String() string {
	text := fmt.Sprintf("%s at %s for %s", f.Kind, f.At, f.For)
	switch {
	case f.Kind == ServiceStopped && f.Call > 0:
		text = fmt.Sprintf("%s after mutating call %d, for %s", f.Kind, f.Call, f.For)
	case f.Kind == ServiceKilled && f.Call > 0 && f.Effect:
		text = fmt.Sprintf("%s after the effect of mutating call %d, back after %s", f.Kind, f.Call, f.For)
	case f.Kind == ServiceKilled && f.Call > 0:
		text = fmt.Sprintf("%s before mutating call %d, back after %s", f.Kind, f.Call, f.For)
	case f.Rate > 0:
		text += fmt.Sprintf(", %.0f%%", 100*f.Rate)
	case f.Zone != "":
		text += " in " + f.Zone
	}
	return text
}

// A Plan is everything that a seed determines about a run.
type Plan struct {
	Seed     uint64
	Course   Course
	Services int // the leader and its standbys
	// Wrong is the clock skew of the second service.
	Wrong  time.Duration
	Faults []Fault
}

// String describes the plan, with one line for each fault.
func (p Plan) String() string {
	lines := []string{fmt.Sprintf("seed %d: %s, %d services, clocks %s apart", p.Seed, p.Course.Name, p.Services, p.Wrong)}
	for _, f := range p.Faults {
		lines = append(lines, "  "+f.String())
	}
	return strings.Join(lines, "\n")
}

// changes is sampled uniformly. Changes with five control-plane nodes are rarer, because they cost twice as much.
var changes = []Course{Roll, Roll, Roll, Roll, Roll, RollOfFive, ThreeToFive}

// rolloutDuration is typical for three control-plane nodes, which take seven to ten simulated minutes without faults.
const rolloutDuration = 8 * time.Minute

// RandomPlan returns the random plan for a seed.
func RandomPlan(seed uint64) Plan {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := Plan{Seed: seed, Services: 1, Course: changes[rng.IntN(len(changes))]}
	zones := zonesOf(p.Course.After)
	if rng.IntN(2) == 0 {
		p.Services = 2
		p.Wrong = []time.Duration{0, time.Hour, -time.Hour}[rng.IntN(3)]
		p.Faults = append(p.Faults, randomFault(rng, zones, []Kind{ServiceKilled, ServiceStopped}[rng.IntN(2)]))
	}
	for range 2 + rng.IntN(3) {
		p.Faults = append(p.Faults, randomFault(rng, zones, kinds[rng.IntN(len(kinds))]))
	}
	slices.SortStableFunc(p.Faults, func(a, b Fault) int { return int(a.At - b.At) })
	return p
}

func randomFault(rng *rand.Rand, zones []string, k Kind) Fault {
	minutes := func(least, most float64) time.Duration {
		return time.Duration((least + rng.Float64()*(most-least)) * float64(time.Minute)).Round(time.Second)
	}
	f := Fault{Kind: k, At: time.Duration(rng.Int64N(int64(rolloutDuration))).Round(time.Second), For: minutes(1, 4)}
	zone := zones[rng.IntN(len(zones))]
	switch f.Kind {
	case Throttled, ServerErrors:
		f.Rate = 0.1 + 0.4*rng.Float64()
	case EmptyResponses:
		f.Rate = 0.1 + 0.2*rng.Float64()
	case LostResponses:
		f.Rate = 0.2 + 0.5*rng.Float64()
		f.At, f.For = 0, rolloutDuration // a rollout makes few mutating calls
	case SlowAttach, SlowDetach, NeverBoots:
		f.Zone, f.For = zone, minutes(1, 6)
		f.At = 0 // instances start and stop throughout the rollout
		if f.Kind == NeverBoots && rng.IntN(3) == 0 {
			f.For = minutes(17, 20) // longer than the timeout for a new instance
		}
	case ZoneLostWhileThrottled, ZoneLostBetweenChecks:
		f.At = 0 // it is triggered by a call
	case ZoneLost, InstanceKilled:
		f.Zone = zone
	case CutOff:
		f.Zone = zone
		if rng.IntN(3) == 0 {
			f.At, f.For = 0, minutes(17, 20)
		}
	case ServiceKilled:
		f.For = minutes(0, 1.5)
		if rng.IntN(3) > 0 {
			f.Call, f.Effect = 1+rng.IntN(12), rng.IntN(2) == 0
		}
	case ServiceStopped:
		f.For = minutes(2, 8) // a lease lasts three minutes
		if rng.IntN(3) > 0 {
			f.Call = 1 + rng.IntN(12)
		}
	case StaleReads, ProxyDown, ConcurrentApply: // the default timing applies
	}
	return f
}

// FixedPlans are handwritten plans. Each tests a rule about which process may change a cluster.
var FixedPlans = map[string]Plan{
	"stopped": {Course: Roll, Services: 2, Wrong: time.Hour, Faults: []Fault{{Kind: ServiceStopped, Call: 3, For: 8 * time.Minute}}},
}
