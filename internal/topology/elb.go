package topology

import (
	"fmt"
	"strings"
	"time"
)

// LoadBalancer is a network load balancer.
type LoadBalancer struct {
	// Name is the Name tag, "api.CLUSTER", which identifies the load balancer.
	Name string `json:"name"`
	// AWSName is the load balancer's name in AWS, which kops derives from the cluster name ([LoadBalancerName]).
	AWSName  string `json:"awsName"`
	Internal bool   `json:"internal"`
	// Subnets is sorted by subnet.
	Subnets        []SubnetMapping `json:"subnets"`
	SecurityGroups []Ref           `json:"securityGroups"` // sorted
	CrossZone      bool            `json:"crossZone"`
	// AccessLog is zero if logging is off. AWS only logs the traffic of TLS listeners.
	AccessLog AccessLog `json:"accessLog,omitzero"`
	// AddressType is "ipv4" or "dualstack".
	AddressType string    `json:"addressType"`
	Tags        Tags      `json:"tags"`
	Ownership   Ownership `json:"ownership"`
}

// SubnetMapping puts a node of the load balancer into a subnet.
type SubnetMapping struct {
	Subnet Ref `json:"subnet"`
	// PrivateIPv4 is a fixed address of an internal load balancer, or empty.
	PrivateIPv4 string `json:"privateIPv4,omitempty"`
	// Allocation is the Elastic IP of an internet-facing load balancer, or zero.
	Allocation Ref `json:"allocation,omitzero"`
}

func (l LoadBalancer) Ref() Ref { return Ref{Kind: KindLoadBalancer, Name: l.Name} }

// Listener is a port of a load balancer that forwards to one target group.
type Listener struct {
	LoadBalancer Ref `json:"loadBalancer"`
	Port         int `json:"port"`
	// Protocol is TCP or TLS.
	Protocol    string `json:"protocol"`
	TargetGroup Ref    `json:"targetGroup,omitzero"`
	// Certificate is an ACM ARN and SSLPolicy a policy name; both are for TLS only.
	Certificate string    `json:"certificate,omitempty"`
	SSLPolicy   string    `json:"sslPolicy,omitempty"`
	Ownership   Ownership `json:"ownership"`
}

// Ref identifies the listener by load balancer name and port, a combination that is unique in AWS.
func (l Listener) Ref() Ref {
	return Ref{Kind: KindListener, Name: fmt.Sprintf("%s:%d", l.LoadBalancer.Name, l.Port)}
}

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

// ClassicELB is a Classic load balancer, which older versions of kops put in front of the API servers. Quorate replaces it with
// a network load balancer when the manifest asks for one.
type ClassicELB struct {
	// Name is the Name tag, "api.CLUSTER", which identifies the load balancer.
	Name string `json:"name"`
	// AWSName is the load balancer's name in AWS, which kops derives from the cluster name ([LoadBalancerName]).
	AWSName        string            `json:"awsName"`
	Internal       bool              `json:"internal"`
	Subnets        []Ref             `json:"subnets"`        // sorted
	SecurityGroups []Ref             `json:"securityGroups"` // sorted
	Listeners      []ClassicListener `json:"listeners"`      // sorted by port
	HealthCheck    ClassicCheck      `json:"healthCheck"`
	CrossZone      bool              `json:"crossZone"`
	// IdleTimeout is in seconds.
	IdleTimeout int `json:"idleTimeout"`
	// DrainingTimeout is in seconds; zero for none.
	DrainingTimeout int `json:"drainingTimeout"`
	// AccessLog is zero for none.
	AccessLog AccessLog `json:"accessLog,omitzero"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

// ClassicListener maps a port of a [ClassicELB] to a port on its instances. The protocols are TCP, or SSL with a certificate.
type ClassicListener struct {
	Port             int    `json:"port"`
	Protocol         string `json:"protocol"`
	InstancePort     int    `json:"instancePort"`
	InstanceProtocol string `json:"instanceProtocol"`
	// Certificate is the ARN of an ACM or IAM certificate; for SSL only.
	Certificate string `json:"certificate,omitempty"`
}

// ClassicCheck is the health check of a [ClassicELB]. Times are in seconds.
type ClassicCheck struct {
	// Target is PROTOCOL:PORT.
	Target             string `json:"target"`
	Interval           int    `json:"interval"`
	Timeout            int    `json:"timeout"`
	HealthyThreshold   int    `json:"healthyThreshold"`
	UnhealthyThreshold int    `json:"unhealthyThreshold"`
}

// AccessLog is the S3 location of a load balancer's access log.
type AccessLog struct {
	Bucket string `json:"bucket"`
	Prefix string `json:"prefix,omitempty"`
	// Interval is 5 or 60 minutes. It is zero for a network load balancer, which has no such setting.
	Interval int `json:"interval,omitempty"`
}

// IsAPI reports whether the load balancer is for the API servers rather than the bastions.
func (l ClassicELB) IsAPI() bool { return strings.HasPrefix(l.Name, "api.") }

func (l ClassicELB) Ref() Ref { return Ref{Kind: KindClassicELB, Name: l.Name} }

// Replaces records which Classic load balancer a network load balancer is replacing.
type Replaces struct {
	// AWSName is the name of the Classic load balancer.
	AWSName string
	// Since is when all DNS names were first seen to point to the network load balancer.
	Since time.Time
}

// Tag returns the value for the network load balancer's tag [TagReplaces]: NAME@TIME, using only characters that AWS allows in
// tags.
func (r Replaces) Tag() string { return r.AWSName + "@" + r.Since.UTC().Format(time.RFC3339) }

// ParseReplacesTag parses the value of [TagReplaces]. ok is false if the value does not have the format of [Replaces.Tag].
func ParseReplacesTag(tag string) (replaces Replaces, ok bool) {
	name, timestamp, found := strings.Cut(tag, "@")
	if !found {
		return Replaces{}, false
	}

	since, err := time.Parse(time.RFC3339, timestamp)
	if err != nil {
		return Replaces{}, false
	}
	return Replaces{AWSName: name, Since: since}, true
}
