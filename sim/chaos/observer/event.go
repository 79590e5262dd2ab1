package observer

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/sim/awssim"
)

// event is a call by which somebody takes a control-plane instance, or one of its volumes, out.
type event struct {
	operation string
	zone      string
	instances []string // of the zone
}

func (d event) String() string { return d.operation + " in " + d.zone }

// eventOf reads what a call does to the control plane; ok is false for a call that takes nothing out.
func (w World) eventOf(c awssim.Call) (d event, ok bool) {
	form, err := url.ParseQuery(string(c.Body))
	if err != nil {
		return event{}, false // not of a protocol that ends instances
	}
	var ids []string
	switch c.Operation {
	case "TerminateInstanceInAutoScalingGroup", "TerminateInstances", "StopInstances", "RebootInstances":
		ids = values(form, "InstanceId")
	case "DetachVolume", "DeleteVolume":
		ids = values(form, "VolumeId")
	case "UpdateAutoScalingGroup", "SetDesiredCapacity":
		group := form.Get("AutoScalingGroupName")
		for _, size := range []string{"DesiredCapacity", "MaxSize"} {
			if n, err := strconv.Atoi(form.Get(size)); err == nil && n < max(1, len(w.Masters()[w.zoneOf(group)])) {
				ids = []string{group}
			}
		}
	case "DeleteAutoScalingGroup":
		ids = []string{form.Get("AutoScalingGroupName")}
	case "DeregisterTargets":
		if w.Members != nil { // elsewhere the others may be on their way back at this very moment
			ids = values(form, "Targets.member")
		}
	}
	for _, id := range ids {
		if zone := w.zoneOf(id); zone != "" {
			d := event{operation: c.Operation, zone: zone}
			for _, m := range w.Masters()[zone] {
				d.instances = append(d.instances, m.ID)
			}
			return d, true
		}
	}
	return event{}, false
}

// values are those of a parameter and of its numbered forms, InstanceId.1 and so on.
func values(form url.Values, name string) []string {
	var all []string
	for key, v := range form {
		if key == name || strings.HasPrefix(key, name+".") {
			all = append(all, v...)
		}
	}
	return all
}

// zoneOf says in which zone the control-plane node, the etcd volume or the control-plane node's group of an id is; empty if it is none of these.
func (w World) zoneOf(id string) string {
	for zone, instances := range w.Masters() {
		if slices.ContainsFunc(instances, func(i awssim.Instance) bool { return i.ID == id }) {
			return zone
		}
		if id == "master-"+zone+".masters."+w.Cluster {
			return zone
		}
	}
	for _, item := range w.Region.Inventory() {
		if member, _, etcd := strings.Cut(item.Tags["k8s.io/etcd/main"]+item.Tags["k8s.io/etcd/events"], "/"); item.ID == id && etcd {
			return w.ZoneOf(member)
		}
	}
	return ""
}

// What members say of each other changes while they choose a leader, so it is believed when they have said it so often.
const (
	sureOfFacts = 2
	sureOfWords = 30
	askPause    = 50 * time.Millisecond
)

// objections are what speaks against a deed: every sentence is a broken promise. What AWS and the kernel say is asked
// twice; what members say, until they have agreed or will not.
func (w *Watch) objections(ctx context.Context, d event) []string {
	for facts, words := 0, 0; ; {
		looks := w.Look(ctx)
		hard := slices.Concat(d.leavesNoMajority(looks), w.inProgress(d, looks), w.stepsMissing(d, looks))
		if w.Members != nil {
			return slices.Concat(hard, w.notReady(d, looks))
		}
		soft := d.leavesTooFewServing(looks)
		if len(hard) > 0 {
			facts++
		}
		if len(soft) > 0 {
			words++
		}
		switch {
		case facts == sureOfFacts:
			return hard
		case words == sureOfWords:
			return soft
		case len(hard)+len(soft) == 0, ctx.Err() != nil:
			return nil
		}
		pause(ctx, askPause)
	}
}

func (d event) leavesNoMajority(looks Looks) []string {
	var all []string
	for etcd, l := range looks {
		down := l.but(MemberIn(d.zone), Down)
		if majority := len(l)/2 + 1; len(l.others(MemberIn(d.zone)))-len(down) < majority {
			all = append(all, fmt.Sprintf("of etcd %s %v are down beside it, and a majority is %d of %d", etcd, down, majority, len(l)))
		}
	}
	return all
}

// leavesTooFewServing counts those that say nothing as if they served.
func (d event) leavesTooFewServing(looks Looks) []string {
	var all []string
	mine := MemberIn(d.zone)
	for etcd, l := range looks {
		stay := slices.DeleteFunc(l.Serving(), func(name string) bool { return name == mine })
		if majority := len(l)/2 + 1; len(stay)+len(l.but(mine, Silent)) < majority {
			all = append(all, fmt.Sprintf("of etcd %s only %v serve beside it, and a majority is %d", etcd, stay, majority))
		}
	}
	return all
}

// inProgress says of every other zone what its control-plane node still lacks: one zone goes at a time.
func (w *Watch) inProgress(d event, looks Looks) []string {
	var all []string
	masters := w.Masters()
	for _, zone := range w.voting(looks) {
		instances := masters[zone]
		switch {
		case zone == d.zone:
		case len(instances) != 1:
			all = append(all, fmt.Sprintf("%s is in progress: it has %d control-plane nodes", zone, len(instances)))
		case !instances[0].Up:
			all = append(all, fmt.Sprintf("%s is in progress: %s is not up", zone, instances[0].ID))
		case !w.Region.Registered(instances[0].ID):
			all = append(all, fmt.Sprintf("%s is in progress: no clients are sent to %s", zone, instances[0].ID))
		}
	}
	return all
}

// notReady says what others lack where nothing changes between a check and a deed. A control-plane node that is broken need not wait
// for the node of another one.
func (w *Watch) notReady(d event, looks Looks) []string {
	var all []string
	masters, nodes := w.Masters(), w.Nodes()
	for _, zone := range w.voting(looks) {
		if zone == d.zone || len(masters[zone]) != 1 {
			continue
		}
		id := masters[zone][0].ID
		if !w.Region.Healthy(id) {
			all = append(all, fmt.Sprintf("%s is in progress: %s does not serve clients yet", zone, id))
		}
		if !nodes[id].Ready && looks.Serves(MemberIn(d.zone)) {
			all = append(all, fmt.Sprintf("%s is in progress: node %s is not ready", zone, id))
		}
	}
	return all
}

const (
	// snapshotAge is the half hour for which a snapshot counts as fresh, and some minutes from the look to the deed.
	snapshotAge = 35 * time.Minute
	// ledFor is how often in a row somebody was seen to lead who did not hand over: leadership may come back between
	// the last look and the deed.
	ledFor = 5
	// lookToDeed is what a busy computer needs for both, by its own clock.
	lookToDeed = 3 * time.Second
)

// stepsMissing says what of the way to its end an instance that serves has not gone through: there is a reason, a fresh
// snapshot of each etcd, no leadership, no clients.
func (w *Watch) stepsMissing(d event, looks Looks) []string {
	instances := w.Masters()[d.zone]
	if !isTermination(d.operation) || len(instances) != 1 || !looks.Serves(MemberIn(d.zone)) || w.Members == nil && w.justCame(MemberIn(d.zone)) {
		return nil
	}
	w.mu.Lock()
	wanted, leaders := instances[0].Type == w.wanted && !w.outdated[templateOf(instances[0])], maps.Clone(w.leaders)
	w.mu.Unlock()
	var all []string
	if wanted {
		all = append(all, "the instance serves, and is as it is wanted, of type "+instances[0].Type)
	}
	for etcd, l := range looks {
		me, led := l[MemberIn(d.zone)], leaders[etcd]
		if len(l) > 1 && me.Leader == me.ID && (w.Members != nil || led.member == MemberIn(d.zone) && led.seen >= ledFor) {
			all = append(all, "the instance leads etcd "+etcd)
		}
		if !slices.ContainsFunc(w.Region.Snapshots(), func(s awssim.Snapshot) bool { return w.isFresh(s, etcd) }) {
			all = append(all, "there is no fresh snapshot of etcd "+etcd)
		}
	}
	if w.Region.Healthy(instances[0].ID) { // a load balancer sends none to one that it finds unhealthy, or has yet to check
		all = append(all, "clients are still sent to the instance")
	}
	if w.Nodes != nil && !w.Nodes()[instances[0].ID].Drained {
		all = append(all, "nobody has drained the instance")
	}
	return all
}

func (w World) isFresh(s awssim.Snapshot, etcd string) bool {
	return s.Completed && s.Tags["k8s.io/etcd/"+etcd] != "" && w.Region.Now().Sub(s.Begun) < snapshotAge
}
