package awssim

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// target is an instance (or an address) registered with a target group.
type target struct {
	ID    string // instance ID or IP address
	Port  int
	Zone  string // as registered, for addresses outside the VPC; otherwise empty
	Since string // a unique ID that distinguishes this registration from earlier ones of the same target
	State targetState
	// Streak counts consecutive probes with the same result: positive for successes, negative for failures.
	Streak int
	// Mismatch is set if the last probe got a response with an unexpected status code.
	Mismatch bool
	// FailedAt is when the target last became unhealthy.
	FailedAt time.Time
}

// targetState is the health of a target as the load balancer sees it.
type targetState string

// The stored states of a target. The state "unused" is computed for each request; see targetCondition.
const (
	targetRegistering targetState = "registering" // reported as initial
	targetInitial     targetState = "initial"
	targetHealthy     targetState = "healthy"
	targetUnhealthy   targetState = "unhealthy"
	targetDraining    targetState = "draining"
)

func (t *target) key() string { return targetKey(t.ID, t.Port) }

func targetKey(id string, port int) string { return id + ":" + strconv.Itoa(port) }

// targetXML identifies a target in requests and responses.
type targetXML struct {
	ID   string `wire:"Id" xml:"Id"`
	Port int    `xml:",omitempty"`
	Zone string `wire:"AvailabilityZone" xml:"AvailabilityZone,omitempty"`
}

type targetsInput struct {
	TargetGroupARN string `wire:"TargetGroupArn"`
	Targets        []targetXML
}

func (w *world) registerTargets(in targetsInput) (none, error) {
	g, err := w.targetGroup(in.TargetGroupARN)
	if err != nil {
		return none{}, err
	}
	if len(in.Targets) == 0 {
		return none{}, invalidELB("At least one target must be specified")
	}
	for _, t := range in.Targets {
		if err := w.checkRegistration(g, t); err != nil {
			return none{}, err
		}
	}
	for _, t := range in.Targets {
		w.registerTarget(g, t)
	}
	return none{}, nil
}

func (w *world) checkRegistration(g *targetGroup, t targetXML) error {
	if g.TargetType == "ip" {
		if a, err := netip.ParseAddr(t.ID); err != nil || !a.IsPrivate() && !w.isInVPC(g.VPCID, a) {
			return refuse("InvalidTarget", "The IP address '%s' is not a valid IPv4 address of a target", t.ID)
		}
		return nil
	}
	i, exists := w.Instances[t.ID]
	switch {
	case !exists:
		return refuse("InvalidTarget", "Instance ID '%s' is not valid", t.ID)
	case i.State != "running":
		return refuse("InvalidTarget", "The following targets are not in a running state and cannot be registered: '%s'", t.ID)
	case i.VPCID != g.VPCID:
		return refuse("InvalidTarget", "The following targets are not in the target group VPC '%s': '%s'", g.VPCID, t.ID)
	}
	return nil
}

// registerTarget adds a target and starts probing it. It does nothing if the target is already registered, unless the target
// is draining: then it is registered anew.
func (w *world) registerTarget(g *targetGroup, in targetXML) {
	port := cmp.Or(in.Port, g.Port)
	if t, registered := g.Targets[targetKey(in.ID, port)]; registered && t.State != targetDraining {
		return
	}
	t := &target{ID: in.ID, Port: port, Zone: in.Zone, Since: w.region.ids.uuid(), State: targetRegistering}
	g.Targets[t.key()] = t
	w.region.probeAfter(cmp.Or(g.RegisterDelay, targetRegisterDelay), targetRegistration{g.ARN, t.key(), t.Since})
}

// SetRegisterDelay sets the time from a registration with a target group, if that exists, until the first health check.
func (r *Region) SetRegisterDelay(arn string, delay time.Duration) {
	r.update(func(w *world) {
		if g, exists := w.TargetGroups[arn]; exists {
			g.RegisterDelay = delay
		}
	})
}

func (w *world) deregisterTargets(in targetsInput) (none, error) {
	g, err := w.targetGroup(in.TargetGroupARN)
	if err != nil {
		return none{}, err
	}
	for _, t := range in.Targets {
		w.deregister(g, t.ID, t.Port)
	}
	return none{}, nil
}

// deregister starts draining the targets with the given ID and port, or with any port if port is 0. Like AWS, it ignores
// unknown targets. It returns how long draining takes.
func (w *world) deregister(g *targetGroup, id string, port int) time.Duration {
	delay := g.deregistrationDelay()
	found := false
	for _, t := range g.Targets {
		if t.ID != id || (port != 0 && t.Port != port) || t.State == targetDraining {
			continue
		}
		found = true
		t.State = targetDraining
		w.after(delay, func(w *world) { w.removeDrainedTarget(g.ARN, t.key(), t.Since) })
	}
	if !found || len(w.loadBalancersOf(g.ARN)) == 0 {
		delay = 0
	}
	return delay
}

func (g *targetGroup) deregistrationDelay() time.Duration {
	seconds, _ := strconv.Atoi(g.Attributes["deregistration_delay.timeout_seconds"])
	return time.Duration(seconds) * time.Second
}

// removeDrainedTarget removes a target after draining, unless it was registered again meanwhile.
func (w *world) removeDrainedTarget(groupARN, key, since string) {
	if g, exists := w.TargetGroups[groupARN]; exists {
		if t, registered := g.Targets[key]; registered && t.Since == since {
			delete(g.Targets, key)
		}
	}
}

// locateTarget returns the address and the zone of a target. ok is false if the target is not running.
func (w *world) locateTarget(g *targetGroup, t *target) (at netip.Addr, zone string, ok bool) {
	if g.TargetType == "ip" {
		at, err := netip.ParseAddr(t.ID)
		return at, cmp.Or(t.Zone, w.zoneOfAddress(g.VPCID, at)), err == nil
	}
	i, exists := w.Instances[t.ID]
	if !exists || i.State != "running" {
		return at, zone, false
	}
	return i.PrivateIP, i.Zone, true
}

func (w *world) zoneOfAddress(vpcID string, at netip.Addr) string {
	for _, s := range w.Subnets {
		if s.VPCID == vpcID && s.CIDR.Contains(at) {
			return s.Zone
		}
	}
	return ""
}

type describeTargetHealthInput struct {
	TargetGroupARN string `wire:"TargetGroupArn"`
	Targets        []targetXML
}

type describeTargetHealthOutput struct {
	Descriptions members[targetHealthXML] `xml:"TargetHealthDescriptions"`
}

type targetHealthXML struct {
	Target          targetXML
	HealthCheckPort string
	Health          targetConditionXML `xml:"TargetHealth"`
}

type targetConditionXML struct {
	State       string
	Reason      string `xml:",omitempty"`
	Description string `xml:",omitempty"`
}

func (w *world) describeTargetHealth(in describeTargetHealthInput) (describeTargetHealthOutput, error) {
	g, err := w.targetGroup(in.TargetGroupARN)
	if err != nil {
		return describeTargetHealthOutput{}, err
	}
	var out describeTargetHealthOutput
	if len(in.Targets) == 0 {
		for _, t := range sortedRows(g.Targets) {
			out.Descriptions.Members = append(out.Descriptions.Members, w.targetHealthXML(g, t))
		}
		return out, nil
	}
	for _, requested := range in.Targets {
		requested.Port = cmp.Or(requested.Port, g.Port)
		x := targetHealthXML{requested, "", targetConditionXML{"unused", "Target.NotRegistered", "Target is not registered to the target group"}}
		if t, registered := g.Targets[targetKey(requested.ID, requested.Port)]; registered {
			x = w.targetHealthXML(g, t)
		}
		out.Descriptions.Members = append(out.Descriptions.Members, x)
	}
	return out, nil
}

func (w *world) targetHealthXML(g *targetGroup, t *target) targetHealthXML {
	port := g.Check.Port
	if port == trafficPort {
		port = strconv.Itoa(t.Port)
	}
	return targetHealthXML{targetXML{t.ID, t.Port, t.Zone}, port, w.targetCondition(g, t)}
}

// targetCondition returns the health of a target as AWS reports it. Reasons why the target is unused take precedence over
// probe results.
func (w *world) targetCondition(g *targetGroup, t *target) targetConditionXML {
	_, zone, running := w.locateTarget(g, t)
	switch {
	case t.State == targetDraining && w.region.traits.KeepsFailedReason:
		return targetConditionXML{"unhealthy.draining", "Target.FailedHealthChecks", "Health checks failed"}
	case t.State == targetDraining:
		return targetConditionXML{"draining", "Target.DeregistrationInProgress", "Target deregistration is in progress"}
	case len(w.loadBalancersOf(g.ARN)) == 0:
		return targetConditionXML{"unused", "Target.NotInUse", "Target group is not configured to receive traffic from the load balancer"}
	case !running:
		return targetConditionXML{"unused", "Target.InvalidState", "Target is in the stopped state"}
	case !w.isZoneServed(g, zone):
		return targetConditionXML{"unused", "Target.NotInUse", "Target is in an Availability Zone that is not enabled for the load balancer"}
	}
	switch t.State {
	case targetRegistering:
		return targetConditionXML{"initial", "Elb.RegistrationInProgress", "Target registration is in progress"}
	case targetInitial:
		return targetConditionXML{"initial", "Elb.InitialHealthChecking", "Initial health checks in progress"}
	case targetUnhealthy:
		if w.keepsConnections(g, t) {
			return targetConditionXML{"unhealthy.draining", "Target.FailedHealthChecks", "Health checks failed"}
		}
		if t.Mismatch {
			return targetConditionXML{"unhealthy", "Target.ResponseCodeMismatch", "Health checks failed with an unexpected response code"}
		}
		return targetConditionXML{"unhealthy", "Target.FailedHealthChecks", "Health checks failed"}
	default:
		return targetConditionXML{State: "healthy"}
	}
}

// keepsConnections reports whether an unhealthy target is within the interval in which its group lets its connections last.
func (w *world) keepsConnections(g *targetGroup, t *target) bool {
	seconds, _ := strconv.Atoi(g.Attributes["target_health_state.unhealthy.draining_interval_seconds"]) // other groups have none
	return w.now().Before(t.FailedAt.Add(w.scaled(time.Duration(seconds) * time.Second)))
}

// isZoneServed reports whether targets in a zone get traffic. They do if the load balancer has a node in that zone or uses
// cross-zone load balancing.
func (w *world) isZoneServed(g *targetGroup, zone string) bool {
	for _, arn := range w.loadBalancersOf(g.ARN) {
		b := w.LoadBalancers[arn]
		if w.isCrossZone(b, g) || slices.ContainsFunc(b.Nodes, func(n loadBalancerNode) bool { return n.Zone == zone }) {
			return true
		}
	}
	return false
}

// isCrossZone reports whether a load balancer's nodes use the targets in all zones. The target group can override the load
// balancer's setting.
func (w *world) isCrossZone(b *loadBalancer, g *targetGroup) bool {
	const setting = "load_balancing.cross_zone.enabled"
	if own := g.Attributes[setting]; !strings.HasPrefix(own, "use_load_balancer") {
		return own == "true"
	}
	return b.Attributes[setting] == "true"
}
