package topology

import (
	"strings"
	"time"
)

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
