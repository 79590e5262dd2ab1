package awssim

import (
	"context"
	"net/netip"
	"slices"
	"time"
)

// classicMember is an instance registered with a Classic load balancer.
type classicMember struct {
	ID       string
	Since    string // a unique ID that distinguishes this registration from an earlier one of the same instance
	Known    bool   // the registration has reached the nodes
	Healthy  bool
	Streak   int // consecutive probe results: positive for successes, negative for failures
	Draining bool
}

// classicInstance identifies an instance in requests and responses.
type classicInstance struct {
	ID string `wire:"InstanceId" xml:"InstanceId"`
}

type classicInstancesInput struct {
	LoadBalancerName string
	Instances        []classicInstance
}

type classicInstancesOutput struct{ Instances members[classicInstance] }

func (w *world) registerClassic(in classicInstancesInput) (classicInstancesOutput, error) {
	b, err := w.classic(in.LoadBalancerName)
	if err != nil {
		return classicInstancesOutput{}, err
	}
	for _, i := range in.Instances {
		if instance, exists := w.Instances[i.ID]; !exists || instance.VPCID != b.VPCID {
			return classicInstancesOutput{}, refuse("InvalidInstance", "Could not find EC2 instance %s.", i.ID)
		}
	}
	for _, i := range in.Instances {
		w.addClassicMember(b, i.ID)
	}
	return classicInstancesOutput{w.classicXML(b).Instances}, nil
}

// addClassicMember registers an instance and starts probing it. Registering a draining instance ends the draining. Registering
// any other member again does nothing.
func (w *world) addClassicMember(b *classicBalancer, id string) {
	if m, registered := b.Members[id]; registered && !m.Draining {
		return
	}
	m := &classicMember{ID: id, Since: w.region.ids.uuid()}
	b.Members[id] = m
	w.region.probeClassicAfter(targetRegisterDelay, classicRegistration{b.Name, id, m.Since})
}

func (w *world) deregisterClassic(in classicInstancesInput) (classicInstancesOutput, error) {
	b, err := w.classic(in.LoadBalancerName)
	if err != nil {
		return classicInstancesOutput{}, err
	}
	for _, i := range in.Instances {
		if _, registered := b.Members[i.ID]; !registered {
			return classicInstancesOutput{}, refuse("InvalidInstance", "EC2 instance %s is not registered with the load balancer.", i.ID)
		}
	}
	for _, i := range in.Instances {
		w.removeClassicMember(b, i.ID)
	}
	return classicInstancesOutput{w.classicXML(b).Instances}, nil
}

// removeClassicMember deregisters an instance, after connection draining if that is enabled. It returns the draining time.
func (w *world) removeClassicMember(b *classicBalancer, id string) time.Duration {
	m, registered := b.Members[id]
	if !registered {
		return 0
	}
	if !b.Settings.Draining.Enabled {
		delete(b.Members, id)
		return 0
	}
	delay := time.Duration(b.Settings.Draining.Timeout) * time.Second
	if m.Draining {
		return delay
	}
	m.Draining = true
	gone := classicRegistration{b.Name, id, m.Since}
	w.after(delay, func(w *world) {
		if b, _, current := gone.find(w); current {
			delete(b.Members, id)
		}
	})
	return delay
}

type describeClassicHealthOutput struct {
	States members[classicStateXML] `xml:"InstanceStates"`
}

type classicStateXML struct {
	InstanceID  string `xml:"InstanceId"`
	State       string
	ReasonCode  string
	Description string
}

func (w *world) describeClassicHealth(in classicInstancesInput) (describeClassicHealthOutput, error) {
	b, err := w.classic(in.LoadBalancerName)
	if err != nil {
		return describeClassicHealthOutput{}, err
	}
	var out describeClassicHealthOutput
	for _, m := range sortedRows(b.Members) {
		if len(in.Instances) == 0 || slices.Contains(in.Instances, classicInstance{m.ID}) {
			out.States.Members = append(out.States.Members, m.xml(w.isInZoneOfClassic(b, m)))
		}
	}
	for _, i := range in.Instances {
		if _, registered := b.Members[i.ID]; !registered {
			return describeClassicHealthOutput{}, refuse("InvalidInstance", "EC2 instance %s is not registered with the load balancer.", i.ID)
		}
	}
	return out, nil
}

// isInZoneOfClassic reports whether the load balancer has a node in the zone of an instance. Cross-zone load balancing does not reach
// other zones. One from [Region.AddClassicLoadBalancer] has no nodes, and stands for one in every zone.
func (w *world) isInZoneOfClassic(b *classicBalancer, m *classicMember) bool {
	instance, exists := w.Instances[m.ID]
	return !exists || len(b.Nodes) == 0 || slices.ContainsFunc(b.Nodes, func(n loadBalancerNode) bool { return n.Zone == instance.Zone })
}

// xml returns the health of an instance in AWS's wording.
func (m *classicMember) xml(isInZone bool) classicStateXML {
	switch {
	case m.Draining:
		return classicStateXML{m.ID, "InService", "N/A", "Instance deregistration currently in progress."}
	case !isInZone:
		const why = "Instance is in the EC2 Availability Zone for which LoadBalancer is not configured to route traffic to."
		return classicStateXML{m.ID, "OutOfService", "ELB", why}
	case m.Healthy:
		return classicStateXML{m.ID, "InService", "N/A", "N/A"}
	case !m.Known:
		return classicStateXML{m.ID, "OutOfService", "ELB", "Instance registration is still in progress."}
	}
	return classicStateXML{m.ID, "OutOfService", "Instance", "Instance has failed at least the UnhealthyThreshold number of health checks consecutively."}
}

// classicRegistration identifies one registration of an instance. It is probed periodically until it ends.
type classicRegistration struct{ balancer, instance, since string }

func (p classicRegistration) find(w *world) (*classicBalancer, *classicMember, bool) {
	b, exists := w.Classic[p.balancer]
	if !exists {
		return nil, nil, false
	}
	m, registered := b.Members[p.instance]
	return b, m, registered && m.Since == p.since
}

func (r *Region) probeClassicAfter(d time.Duration, p classicRegistration) {
	r.cfg.Clock.AfterFunc(r.probeDelay(d), func() { r.probeClassic(p) })
}

// probeClassic runs a health check without holding the region's lock, and schedules the next one.
func (r *Region) probeClassic(p classicRegistration) {
	var probe func(context.Context) probeResult
	r.update(func(w *world) { probe = w.prepareClassicProbe(p) })
	if probe == nil {
		return
	}
	result := probe(context.Background())
	r.update(func(w *world) {
		b, m, current := p.find(w)
		if !current {
			return
		}
		m.observe(b.Check, result)
		r.probeClassicAfter(time.Duration(b.Check.Interval)*time.Second, p)
	})
}

// prepareClassicProbe returns a function that runs a health check. It returns nil if the registration or the instance is gone,
// which ends the probing.
func (w *world) prepareClassicProbe(p classicRegistration) func(context.Context) probeResult {
	b, m, current := p.find(w)
	if !current {
		return nil
	}
	instance, exists := w.Instances[m.ID]
	if !exists || instance.State == "terminated" {
		delete(b.Members, m.ID)
		return nil
	}
	protocol, port, path, _ := b.Check.parse()
	fixedResult := func(found probeResult) func(context.Context) probeResult {
		return func(context.Context) probeResult { return found }
	}
	switch {
	case instance.State != "running" || w.DownZones[instance.Zone]:
		return fixedResult(probeFailed)
	case w.region.cfg.Boot == nil && w.isAssumedUp(m.ID):
		return fixedResult(probePassed)
	case w.region.cfg.Boot == nil:
		return fixedResult(probeFailed)
	case protocolLayers[protocol] == 4:
		// A real SSL check also does a TLS handshake. The simulator only checks that the port is open.
		return prober{w.region, healthCheck{Protocol: "TCP"}, netip.AddrPortFrom(instance.PrivateIP, uint16(port))}.run
	}
	check := healthCheck{Protocol: protocol, Path: path, Matcher: "200"}
	return prober{w.region, check, netip.AddrPortFrom(instance.PrivateIP, uint16(port))}.run
}

// observe records a probe result. An instance starts out of service, and changes state when a streak reaches its threshold.
func (m *classicMember) observe(c classicCheck, found probeResult) {
	m.Known = true
	if found == probePassed {
		m.Streak = max(m.Streak, 0) + 1
		m.Healthy = m.Healthy || m.Streak >= c.Healthy
		return
	}
	m.Streak = min(m.Streak, 0) - 1
	m.Healthy = m.Healthy && -m.Streak < c.Unhealthy
}
