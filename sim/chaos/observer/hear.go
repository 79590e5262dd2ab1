package observer

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/quorate/quorate/sim/awssim"
)

// A Caller is a process that may change the cluster.
type Caller struct {
	Name string
	// Process is what leases name; 0 is somebody who needs none.
	Process int
}

// conversation is what a caller asked of etcd and did at AWS, by the moments of the watch.
type conversation struct {
	asked int
	sent  string // the last call that took something out
	at    int
}

func (w *Watch) conversation(caller string) *conversation {
	if w.callers[caller] == nil {
		w.callers[caller] = &conversation{}
	}
	return w.callers[caller]
}

// Asked notes that a caller opened a connection to a member.
func (w *Watch) Asked(caller string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.moment++
	w.conversation(caller).asked = w.moment
}

// Blow takes members down by somebody else's doing. It is told whether that would be bearable: all others but those of one
// zone serve, and nobody is taking one of them out. No deed is judged meanwhile.
func (w *Watch) Blow(ctx context.Context, zone string, strike func()) (struck bool) {
	w.judging.Lock()
	defer w.judging.Unlock()
	// Asking takes time: an instance that is ending may still answer, and its successor run afterwards.
	before := w.Masters()
	if looks := w.Look(ctx); !looks.Whole(MemberIn(zone)) || !w.othersRun(before, looks, zone) || !w.othersRun(w.Masters(), looks, zone) {
		return false
	}
	strike()
	for ctx.Err() == nil && !w.fallen(zone) {
		pause(ctx, askPause)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.moment++
	w.struck = w.moment
	return true
}

func (w *Watch) fallen(zone string) bool {
	seen := w.doors()
	for etcd := range Etcds {
		if !w.down(seen, etcd, MemberIn(zone)) {
			return false
		}
	}
	return true
}

// othersRun reports whether each other zone with voters has one control-plane node, which runs and was not told to end. No instance may
// be waiting for its members to be taken in: etcd-manager does that at any moment, and asks nobody.
func (w *Watch) othersRun(masters map[string][]awssim.Instance, looks Looks, zone string) bool {
	for _, z := range w.voting(looks) {
		if z != zone && (len(masters[z]) != 1 || masters[z][0].State != "running" || !masters[z][0].Up || w.taken(masters[z][0].ID)) {
			return false
		}
	}
	for z := range masters {
		for _, l := range looks {
			if _, listed := l[MemberIn(z)]; !listed {
				return false
			}
		}
	}
	return true
}

func (w *Watch) taken(instance string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ended[instance]
}

// Sent hears of each call, whatever becomes of it. What takes an instance away is sent once for each time that etcd was
// asked.
func (w *Watch) Sent(call awssim.Call, by Caller) {
	if !isTermination(call.Operation) {
		return
	}
	d, takes := w.eventOf(call)
	if !takes {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.moment++
	c := w.conversation(by.Name)
	if c.sent == d.String() && c.asked < c.at {
		w.findLocked(NoSteps, "%s: it was sent again, and nobody had asked etcd since the first time", d)
	}
	c.sent, c.at = d.String(), w.moment
}

// Hear judges a call that arrives. Nothing of it has happened yet. If nobody could know whether it was right, since
// members went down after its caller had asked them, it answers false: such a call is to get lost, as calls do.
func (w *Watch) Hear(ctx context.Context, call awssim.Call, by Caller) (knowable bool) {
	if !call.Mutating || call.Service == "s3" {
		return true
	}
	w.judgeHand(ctx, call, by)
	w.judgeApproval(call, by)
	d, takes := w.eventOf(call)
	if !takes {
		return true
	}
	w.judging.Lock()
	defer w.judging.Unlock()
	w.mu.Lock()
	blind := w.conversation(by.Name).asked < w.struck
	w.mu.Unlock()
	if blind {
		return false
	}
	objections := w.objections(ctx, d)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Events++
	for _, id := range d.instances {
		w.ended[id] = true
	}
	for _, o := range objections {
		w.findLocked(NoSteps, "%s: %s", d, o)
	}
	return true
}

// Tell adds what somebody else saw who watches over the same day.
func (w *Watch) Tell(k Kind, format string, args ...any) { w.find(k, format, args...) }

func (w *Watch) judgeApproval(call awssim.Call, by Caller) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.refused {
		w.findLocked(Unapproved, "%s changes the cluster by %s", by.Name, call.Operation)
	}
}

// paper is what the lease of a cluster says.
type paper struct {
	Holder struct {
		Process int `json:"process"`
	} `json:"holder"`
	Free bool `json:"free"`
}

// judgeHand compares who calls with who may, as it stands beside the state store at this moment.
func (w *Watch) judgeHand(ctx context.Context, call awssim.Call, by Caller) {
	if by.Process == 0 {
		return
	}
	text, found := w.read(ctx, ".quorate/"+w.Cluster+"/lease.json")
	var p paper
	if !found || json.Unmarshal(text, &p) != nil {
		w.find(TwoHands, "%s changes the cluster by %s, and nobody holds its lease", by.Name, call.Operation)
		return
	}
	if !p.Free && p.Holder.Process == by.Process {
		return
	}
	if !w.Steady() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.Unjudged++
		return
	}
	w.find(TwoHands, "%s (process %d) changes the cluster by %s, and its lease is with process %d (given back: %t)", by.Name, by.Process, call.Operation, p.Holder.Process, p.Free)
}

// voting are the zones of all members.
func (w World) voting(looks Looks) []string {
	var zones []string
	for _, zone := range w.Zones {
		for _, l := range looks {
			if _, listed := l[MemberIn(zone)]; listed {
				zones = append(zones, zone)
				break
			}
		}
	}
	return zones
}

func isTermination(operation string) bool { return strings.HasPrefix(operation, "Terminate") }
