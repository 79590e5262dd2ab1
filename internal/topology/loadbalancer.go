package topology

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
