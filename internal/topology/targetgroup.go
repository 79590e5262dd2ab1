package topology

// TargetGroup is the target group of a listener. Auto Scaling groups register their instances with it.
type TargetGroup struct {
	// Name is the Name tag, shortened and hashed by kops's rule. It is also the AWS name, unless there is a [TagRevision].
	Name     string `json:"name"`
	VPC      Ref    `json:"vpc"`
	Port     int    `json:"port"`
	Protocol string `json:"protocol"`

	// HealthProtocol is TCP or HTTPS; HealthPath is empty for TCP.
	HealthProtocol string `json:"healthProtocol"`
	HealthPath     string `json:"healthPath,omitempty"`
	// HealthInterval is in seconds.
	HealthInterval     int `json:"healthInterval"`
	HealthyThreshold   int `json:"healthyThreshold"`
	UnhealthyThreshold int `json:"unhealthyThreshold"`

	// DeregistrationDelay is in seconds.
	DeregistrationDelay   int       `json:"deregistrationDelay"`
	ConnectionTermination bool      `json:"connectionTermination"`
	Tags                  Tags      `json:"tags"`
	Ownership             Ownership `json:"ownership"`
}

func (g TargetGroup) Ref() Ref { return Ref{Kind: KindTargetGroup, Name: g.Name} }

// TagRevision is set by kops on a network load balancer that replaces another, and on its target groups. Its value is in Unix
// seconds. kops 1.29 replaced every older one, to give it a security group.
const TagRevision = "kops.k8s.io/revision"
