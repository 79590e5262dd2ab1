package topology

// MemberHealth is the observed health of one member. The zero value is MemberUnknown, which never counts as healthy.
type MemberHealth int

// The values of MemberHealth.
const (
	MemberUnknown MemberHealth = iota
	MemberHealthy
	MemberUnhealthy
)

// String is the word used in messages.
func (h MemberHealth) String() string {
	switch h {
	case MemberHealthy:
		return "healthy"
	case MemberUnhealthy:
		return "unhealthy"
	default:
		return "unknown"
	}
}

// EtcdMember is one etcd member as it was last observed.
type EtcdMember struct {
	Name    string
	Zone    string // the availability zone its instance and its volume live in
	Health  MemberHealth
	Learner bool // receives the log but does not vote yet
}

// EtcdCluster is one etcd cluster: all its members, and the zones whose control-plane node has not recovered yet.
type EtcdCluster struct {
	Name       string // as in the manifest: "main", "events"
	Members    []EtcdMember
	InProgress []string // zones whose control plane was taken out and has not recovered yet
}
