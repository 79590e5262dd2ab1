package topology

// ElasticIP is an address for a NAT gateway.
type ElasticIP struct {
	Name      string    `json:"name"`
	Tags      Tags      `json:"tags"`
	Ownership Ownership `json:"ownership"`
}

func (e ElasticIP) Ref() Ref { return Ref{Kind: KindElasticIP, Name: e.Name} }
