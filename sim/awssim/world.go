package awssim

import (
	"net/netip"
	"time"
)

// state is everything that exists in the account. It is plain data in maps by ID, without functions or channels, so that it
// can be copied for stale reads. For the same reason, its unexported types have exported fields.
type state struct {
	Tags   map[string]map[string]string // by resource ID (EC2) or ARN (other services)
	Tokens map[string]tokenUse

	VPCs               map[string]*vpc
	Subnets            map[string]*subnet
	DHCPOptions        map[string]*dhcpOptions
	InternetGateways   map[string]*internetGateway
	EgressOnlyGateways map[string]*egressOnlyGateway
	RouteTables        map[string]*routeTable
	NetworkACLs        map[string]*networkACL
	Addresses          map[string]*address
	NATGateways        map[string]*natGateway
	SecurityGroups     map[string]*securityGroup
	SecurityGroupRules map[string]*securityGroupRule
	Interfaces         map[string]*networkInterface
	KeyPairs           map[string]*keyPair
	Volumes            map[string]*volume
	Snapshots          map[string]*ebsSnapshot
	LaunchTemplates    map[string]*launchTemplate
	Instances          map[string]*instance

	DownZones map[string]bool

	Roles            map[string]*role            // by name
	Policies         map[string]string           // documents of managed policies by ARN
	InstanceProfiles map[string]*instanceProfile // by name
	OIDCProviders    map[string]*oidcProvider    // by ARN

	LoadBalancers map[string]*loadBalancer    // by ARN
	Listeners     map[string]*listener        // by ARN
	Classic       map[string]*classicBalancer // by name
	TargetGroups  map[string]*targetGroup     // by ARN

	ScalingGroups     map[string]*scalingGroup // by name
	ScalingActivities map[string]*scalingActivity
	ActivitySerial    int

	Queues        map[string]*queue    // by name
	DeletedQueues map[string]time.Time // deletion times by name
	EventRules    map[string]*eventRule

	Buckets       map[string]*bucket // by name
	Alarms        map[string]*alarm  // by name
	Notifications []Notification

	HostedZones map[string]*hostedZone // by ID
	ZoneChanges map[string]*zoneChange // by ID
}

func newState() *state {
	return &state{
		Tags:               map[string]map[string]string{},
		Classic:            map[string]*classicBalancer{},
		Tokens:             map[string]tokenUse{},
		VPCs:               map[string]*vpc{},
		Subnets:            map[string]*subnet{},
		DHCPOptions:        map[string]*dhcpOptions{},
		InternetGateways:   map[string]*internetGateway{},
		EgressOnlyGateways: map[string]*egressOnlyGateway{},
		RouteTables:        map[string]*routeTable{},
		NetworkACLs:        map[string]*networkACL{},
		Addresses:          map[string]*address{},
		NATGateways:        map[string]*natGateway{},
		SecurityGroups:     map[string]*securityGroup{},
		SecurityGroupRules: map[string]*securityGroupRule{},
		Interfaces:         map[string]*networkInterface{},
		KeyPairs:           map[string]*keyPair{},
		Volumes:            map[string]*volume{},
		Snapshots:          map[string]*ebsSnapshot{},
		LaunchTemplates:    map[string]*launchTemplate{},
		Instances:          map[string]*instance{},
		DownZones:          map[string]bool{},

		Roles:            map[string]*role{},
		Policies:         map[string]string{},
		InstanceProfiles: map[string]*instanceProfile{},
		OIDCProviders:    map[string]*oidcProvider{},

		LoadBalancers: map[string]*loadBalancer{},
		Listeners:     map[string]*listener{},
		TargetGroups:  map[string]*targetGroup{},

		ScalingGroups:     map[string]*scalingGroup{},
		ScalingActivities: map[string]*scalingActivity{},

		Queues:        map[string]*queue{},
		DeletedQueues: map[string]time.Time{},
		EventRules:    map[string]*eventRule{},

		Buckets: map[string]*bucket{},
		Alarms:  map[string]*alarm{},

		HostedZones: map[string]*hostedZone{},
		ZoneChanges: map[string]*zoneChange{},
	}
}

// world is the state and the region that an operation works on. Operations run one at a time under the region's lock, and
// must not block.
type world struct {
	*state
	region *Region
	// indexes are cached for the duration of one read. The map is nil in mutating operations; see rowsWith.
	indexes map[string]any
	// byLoopback has the network interfaces by the loopback address of their private address. It is nil in reads.
	byLoopback map[netip.Addr][]*networkInterface
}

// now returns the simulated time.
func (w *world) now() time.Time { return w.region.cfg.Clock.Now() }

// newID returns a new ID, such as vpc-0123456789abcdef0 for the prefix "vpc".
func (w *world) newID(prefix string) string { return w.region.ids.next(prefix) }

// account returns the twelve-digit account ID.
func (w *world) account() string { return w.region.cfg.Account }

// arn returns the ARN of a resource in this region: arn("ec2", "subnet/subnet-0…").
func (w *world) arn(service, resource string) string {
	return "arn:aws:" + service + ":" + w.region.cfg.Region + ":" + w.account() + ":" + resource
}

// scaled converts a duration in real AWS to a duration in the simulation; see [Config.Speed].
func (w *world) scaled(d time.Duration) time.Duration { return w.region.scaled(d) }

// after runs a transition after the delay d, scaled by [Config.Speed]. The transition gets the world as it is then. It must
// find its objects again by ID, because they may have been deleted.
func (w *world) after(d time.Duration, transition func(*world)) {
	w.region.after(d, transition)
}
