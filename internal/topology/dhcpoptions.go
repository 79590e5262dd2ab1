package topology

// DHCPOptions is a DHCP option set. Option sets are immutable in AWS, so a change needs a new one.
type DHCPOptions struct {
	Name              string    `json:"name"`
	DomainName        string    `json:"domainName"`
	DomainNameServers []string  `json:"domainNameServers"`
	Tags              Tags      `json:"tags"`
	Ownership         Ownership `json:"ownership"`
}

func (d DHCPOptions) Ref() Ref { return Ref{Kind: KindDHCPOptions, Name: d.Name} }
