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
	// Process is the PID that the caller writes into the lease, or 0 if it needs no lease.
	Process int
}

// callerActivity records when a caller last queried etcd and last sent a termination, as values of Watch.seq.
type callerActivity struct {
	queriedAt       int
	lastTermination string
	sentAt          int
}

func (w *Watch) activityOf(caller string) *callerActivity {
	if w.callers[caller] == nil {
		w.callers[caller] = &callerActivity{}
	}
	return w.callers[caller]
}

// RecordQuery records that a caller opened a connection to a member.
func (w *Watch) RecordQuery(caller string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seq++
	w.activityOf(caller).queriedAt = w.seq
}

// InjectOutage calls inject to take the members of a zone down, and waits until they are. It does so only if all other members serve
// and none of them is being removed, and reports whether it did. Disruptive calls wait in the meantime.
func (w *Watch) InjectOutage(ctx context.Context, zone string, inject func()) (injected bool) {
	w.disruptionMu.Lock()
	defer w.disruptionMu.Unlock()
	// Check the instances before and after the query. A terminating instance may still respond, and its replacement may be
	// running by the time the query ends.
	before := w.ControlPlaneInstances()
	if statuses := w.QueryMembers(ctx); !statuses.AllServeExcept(MemberIn(zone)) || !w.areOtherZonesStable(before, statuses, zone) || !w.areOtherZonesStable(w.ControlPlaneInstances(), statuses, zone) {
		return false
	}
	inject()
	for ctx.Err() == nil && !w.isZoneDown(zone) {
		sleep(ctx, queryInterval)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seq++
	w.lastOutage = w.seq
	return true
}

func (w *Watch) isZoneDown(zone string) bool {
	sockets := w.snapshotSockets()
	for etcd := range Etcds {
		if !w.isDown(sockets, etcd, MemberIn(zone)) {
			return false
		}
	}
	return true
}

// areOtherZonesStable reports whether each other zone with voters has exactly one control-plane node, which is running and is
// not being removed. Also, no instance may be waiting for its members to be added, because etcd-manager can add them at any
// moment.
func (w *Watch) areOtherZonesStable(controlPlane map[string][]awssim.Instance, statuses ClusterStatuses, zone string) bool {
	for _, z := range w.votingZones(statuses) {
		if z != zone && (len(controlPlane[z]) != 1 || controlPlane[z][0].State != "running" || !controlPlane[z][0].Up || w.wasRemoved(controlPlane[z][0].ID)) {
			return false
		}
	}
	for z := range controlPlane {
		for _, l := range statuses {
			if _, listed := l[MemberIn(z)]; !listed {
				return false
			}
		}
	}
	return true
}

func (w *Watch) wasRemoved(instance string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.removed[instance]
}

// RecordCall must be called for every call, whatever its outcome. It reports a violation if a caller retries a termination without
// querying etcd again.
func (w *Watch) RecordCall(call awssim.Call, caller Caller) {
	if !isTermination(call.Operation) {
		return
	}
	d, disruptive := w.parseDisruption(call)
	if !disruptive {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seq++
	c := w.activityOf(caller.Name)
	if c.lastTermination == d.String() && c.queriedAt < c.sentAt {
		w.addFindingLocked(UnsafeDisruption, "%s: it was sent again, and nobody had asked etcd since the first time", d)
	}
	c.lastTermination, c.sentAt = d.String(), w.seq
}

// CheckCall checks a call before it takes effect. It returns false for a disruptive call if an outage was injected after the caller
// last queried etcd. The caller could not know that such a call is unsafe, so the test must make it fail.
func (w *Watch) CheckCall(ctx context.Context, call awssim.Call, caller Caller) (knowable bool) {
	if !call.Mutating || call.Service == "s3" {
		return true
	}
	w.checkLease(ctx, call, caller)
	w.checkForbidden(call, caller)
	d, disruptive := w.parseDisruption(call)
	if !disruptive {
		return true
	}
	w.disruptionMu.Lock()
	defer w.disruptionMu.Unlock()
	w.mu.Lock()
	stale := w.activityOf(caller.Name).queriedAt < w.lastOutage
	w.mu.Unlock()
	if stale {
		return false
	}
	violations := w.checkDisruption(ctx, d)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Events++
	for _, id := range d.instances {
		w.removed[id] = true
	}
	for _, violation := range violations {
		w.addFindingLocked(UnsafeDisruption, "%s: %s", d, violation)
	}
	return true
}

// AddFinding adds a finding that the test made outside the observer.
func (w *Watch) AddFinding(k Kind, format string, args ...any) { w.addFinding(k, format, args...) }

func (w *Watch) checkForbidden(call awssim.Call, caller Caller) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.changesForbidden {
		w.addFindingLocked(Forbidden, "%s changes the cluster by %s", caller.Name, call.Operation)
	}
}

// leaseRecord is the content of a cluster's lease.
type leaseRecord struct {
	Holder struct {
		Process int `json:"process"`
	} `json:"holder"`
	Free bool `json:"free"`
}

// checkLease verifies that the caller currently holds the cluster's lease.
func (w *Watch) checkLease(ctx context.Context, call awssim.Call, caller Caller) {
	if caller.Process == 0 {
		return
	}
	text, found := w.readObject(ctx, ".quorate/"+w.Cluster+"/lease.json")
	var lease leaseRecord
	if !found || json.Unmarshal(text, &lease) != nil {
		w.addFinding(LeaseViolation, "%s changes the cluster by %s, and nobody holds its lease", caller.Name, call.Operation)
		return
	}
	if !lease.Free && lease.Holder.Process == caller.Process {
		return
	}
	if !w.Steady() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.Unjudged++
		return
	}
	w.addFinding(LeaseViolation, "%s (process %d) changes the cluster by %s, and its lease is with process %d (given back: %t)", caller.Name, caller.Process, call.Operation, lease.Holder.Process, lease.Free)
}

// votingZones returns the zones of all listed members.
func (w World) votingZones(statuses ClusterStatuses) []string {
	var zones []string
	for _, zone := range w.Zones {
		for _, l := range statuses {
			if _, listed := l[MemberIn(zone)]; listed {
				zones = append(zones, zone)
				break
			}
		}
	}
	return zones
}

func isTermination(operation string) bool { return strings.HasPrefix(operation, "Terminate") }
