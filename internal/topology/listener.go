package topology

import "fmt"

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
