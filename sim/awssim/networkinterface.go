package awssim

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// networkInterface is the network interface of an instance, a NAT gateway or a load balancer.
type networkInterface struct {
	ID          string
	SubnetID    string
	Description string
	// Type is "interface" for instances. Interfaces of type "nat_gateway" and "network_load_balancer" are managed by AWS, which
	// deletes them with their owner.
	Type         string
	PrivateIP    netip.Addr
	IPv6         netip.Addr // the zero value if there is none
	PublicIP     netip.Addr // the zero value if there is none
	Groups       []string
	InstanceID   string
	AttachmentID string
	AttachedAt   time.Time
}

// interfaceRequest describes a network interface to create.
type interfaceRequest struct {
	SubnetID    string
	Description string
	Type        string     // defaults to "interface"
	PrivateIP   netip.Addr // defaults to a free address
	Groups      []string
	PublicIP    bool
	IPv6        bool
}

// newInterface creates a network interface with an address in a subnet. It fails if the subnet or a security group is unknown,
// if the address is in use, or if the subnet is full.
func (w *world) newInterface(in interfaceRequest) (*networkInterface, error) {
	s, err := w.subnet(in.SubnetID)
	if err != nil {
		return nil, err
	}
	for _, id := range in.Groups {
		g, err := w.securityGroup(id)
		if err != nil {
			return nil, err
		}
		if g.VPCID != s.VPCID {
			return nil, refuse("InvalidParameter", "Security group %s and subnet %s belong to different networks.", id, s.ID)
		}
	}
	n := &networkInterface{SubnetID: s.ID, Description: in.Description, Type: in.Type, Groups: in.Groups}
	if n.Type == "" {
		n.Type = "interface"
	}
	if s.CIDR.IsValid() {
		if n.PrivateIP, err = w.allocatePrivateIP(s, in.PrivateIP); err != nil {
			return nil, err
		}
	}
	if in.PublicIP {
		n.PublicIP = w.newPublicIP()
	}
	if in.IPv6 && len(s.IPv6) > 0 {
		n.IPv6 = w.newIPv6(s.IPv6[0].CIDR)
	}
	n.ID = w.newID("eni")
	w.Interfaces[n.ID] = n
	w.indexInterface(n)
	return n, nil
}

func (w *world) indexInterface(n *networkInterface) {
	loopback := w.loopbackOf(n.PrivateIP)
	w.byLoopback[loopback] = append(w.byLoopback[loopback], n)
}

// loopbackOf returns the address on this host that stands for a private address.
func (w *world) loopbackOf(private netip.Addr) netip.Addr {
	return w.region.cfg.Network.Addr(netip.AddrPortFrom(private, 0)).Addr()
}

// allocatePrivateIP returns the requested address, or a free one if none is requested. It cycles through the subnet instead of
// reusing the last freed address, so that a replacement instance gets a new address, as is usual in AWS. VPCs with the same
// CIDR map to the same loopback addresses on this host, so it prefers addresses whose loopback address is unused.
func (w *world) allocatePrivateIP(s *subnet, requested netip.Addr) (netip.Addr, error) {
	isTaken := func(a netip.Addr) bool {
		return slices.ContainsFunc(w.byLoopback[w.loopbackOf(a)], func(n *networkInterface) bool {
			return n.SubnetID == s.ID && n.PrivateIP == a
		})
	}

	if requested.IsValid() {
		if !s.CIDR.Contains(requested) {
			return requested, refuse("InvalidParameterValue", "Address %s does not fall within the subnet's address range", requested)
		}
		if isTaken(requested) {
			return requested, refuse("InvalidIPAddress.InUse", "Address %s is in use.", requested)
		}
		return requested, nil
	}
	usable := 1<<(32-s.CIDR.Bits()) - reservedAddresses
	var fallback netip.Addr
	for range usable {
		// AWS reserves the first four addresses and the last address of each subnet.
		candidate := nthAddress(s.CIDR, 4+s.NextHost%usable)
		s.NextHost++
		if len(w.byLoopback[w.loopbackOf(candidate)]) == 0 {
			return candidate, nil
		}
		if !isTaken(candidate) {
			fallback = candidate
		}
	}
	if fallback.IsValid() {
		return fallback, nil
	}
	return netip.Addr{}, refuse("InsufficientFreeAddressesInSubnet",
		"There are not enough free addresses in subnet '%s' to satisfy the requested number of instances.", s.ID)
}

// reservedAddresses is the number of addresses that AWS reserves in each subnet.
const reservedAddresses = 5

// nthAddress returns the n-th address of an IPv4 block.
func nthAddress(block netip.Prefix, n int) netip.Addr {
	a := block.Addr().As4()
	v := uint32(a[0])<<24 | uint32(a[1])<<16 | uint32(a[2])<<8 | uint32(a[3])
	v += uint32(n)
	return netip.AddrFrom4([4]byte{byte(v >> 24), byte(v >> 16), byte(v >> 8), byte(v)})
}

// newPublicIP returns a random address from one of Amazon's blocks.
func (w *world) newPublicIP() netip.Addr {
	n := w.region.ids.rand.Uint32()
	return netip.AddrFrom4([4]byte{54, byte(n), byte(n >> 8), 1 + byte(n>>16)%254})
}

func (w *world) newIPv6(block netip.Prefix) netip.Addr {
	a := block.Addr().As16()
	n := w.region.ids.rand.Uint64()
	for i := range 8 {
		a[8+i] = byte(n >> (8 * i))
	}
	return netip.AddrFrom16(a)
}

// deleteInterface deletes a network interface and disassociates its Elastic IP.
func (w *world) deleteInterface(id string) {
	for _, a := range w.Addresses {
		if a.InterfaceID == id {
			a.InterfaceID, a.AssociationID = "", ""
		}
	}

	if gone, exists := w.Interfaces[id]; exists {
		loopback := w.loopbackOf(gone.PrivateIP)
		w.byLoopback[loopback] = slices.DeleteFunc(w.byLoopback[loopback], func(n *networkInterface) bool { return n == gone })
	}
	delete(w.Interfaces, id)
	delete(w.Tags, id)
}

// interfaceOf returns the network interface of an instance, or nil once the instance is terminated.
func (w *world) interfaceOf(instanceID string) *networkInterface {
	return cmp.Or(rowsWith(w, "interfaces by instance", w.Interfaces, instanceID, func(n *networkInterface) string { return n.InstanceID })...)
}

// requesterManaged reports whether an AWS service manages the interface. That is true unless it belongs to an instance.
func (n *networkInterface) requesterManaged() bool { return n.Type != "interface" }

var networkInterfaceFilters = filterTable[*networkInterface]{
	"network-interface-id":   func(_ *world, n *networkInterface) []string { return one(n.ID) },
	"subnet-id":              func(_ *world, n *networkInterface) []string { return one(n.SubnetID) },
	"vpc-id":                 func(w *world, n *networkInterface) []string { return one(w.Subnets[n.SubnetID].VPCID) },
	"availability-zone":      func(w *world, n *networkInterface) []string { return one(w.Subnets[n.SubnetID].Zone) },
	"group-id":               func(_ *world, n *networkInterface) []string { return n.Groups },
	"attachment.instance-id": func(_ *world, n *networkInterface) []string { return one(n.InstanceID) },
	"interface-type":         func(_ *world, n *networkInterface) []string { return one(n.Type) },
	"description":            func(_ *world, n *networkInterface) []string { return one(n.Description) },
	"private-ip-address":     func(_ *world, n *networkInterface) []string { return one(n.PrivateIP.String()) },
	"addresses.private-ip-address": func(_ *world, n *networkInterface) []string {
		return one(n.PrivateIP.String())
	},
	"status": func(*world, *networkInterface) []string { return one("in-use") },
}

type describeNetworkInterfacesInput struct {
	IDs []string `wire:"NetworkInterfaceId"`
	query
}

type describeNetworkInterfacesOutput struct {
	Interfaces items[networkInterfaceXML] `xml:"networkInterfaceSet"`
	NextToken  string                     `xml:"nextToken,omitempty"`
}

func (w *world) describeNetworkInterfaces(in describeNetworkInterfacesInput) (describeNetworkInterfacesOutput, error) {
	list, next, err := describe(w, w.visibleInterfaces(), in.IDs, in.query, networkInterfaceFilters, "InvalidNetworkInterfaceID.NotFound")
	return describeNetworkInterfacesOutput{itemsOf(list, w.networkInterfaceXML), next}, err
}

// groupXML is a reference to a security group in the description of another resource.
type groupXML struct {
	ID   string `xml:"groupId"`
	Name string `xml:"groupName"`
}

func (w *world) groupSet(ids []string) items[groupXML] {
	return itemsOf(ids, func(id string) groupXML {
		if g, exists := w.SecurityGroups[id]; exists {
			return groupXML{id, g.Name}
		}
		return groupXML{ID: id}
	})
}

type networkInterfaceXML struct {
	ID               string                  `xml:"networkInterfaceId"`
	SubnetID         string                  `xml:"subnetId"`
	VPCID            string                  `xml:"vpcId"`
	Zone             string                  `xml:"availabilityZone"`
	Description      string                  `xml:"description"`
	OwnerID          string                  `xml:"ownerId"`
	RequesterManaged bool                    `xml:"requesterManaged"`
	Status           string                  `xml:"status"`
	Type             string                  `xml:"interfaceType"`
	MAC              string                  `xml:"macAddress"`
	PrivateIP        string                  `xml:"privateIpAddress,omitempty"`
	PrivateIPs       items[privateIPXML]     `xml:"privateIpAddressesSet"`
	IPv6             items[ipv6XML]          `xml:"ipv6AddressesSet"`
	SourceDestCheck  bool                    `xml:"sourceDestCheck"`
	Groups           items[groupXML]         `xml:"groupSet"`
	Association      *associationXML         `xml:"association"`
	Attachment       *interfaceAttachmentXML `xml:"attachment"`
	Tags             items[tag]              `xml:"tagSet"`
}

type ipv6XML struct {
	Address string `xml:"ipv6Address"`
}

type privateIPXML struct {
	Address     string          `xml:"privateIpAddress"`
	Primary     bool            `xml:"primary"`
	Association *associationXML `xml:"association"`
}

type associationXML struct {
	PublicIP     string `xml:"publicIp"`
	OwnerID      string `xml:"ipOwnerId"`
	AllocationID string `xml:"allocationId,omitempty"`
	ID           string `xml:"associationId,omitempty"`
}

type interfaceAttachmentXML struct {
	ID                  string    `xml:"attachmentId"`
	InstanceID          string    `xml:"instanceId,omitempty"`
	InstanceOwnerID     string    `xml:"instanceOwnerId,omitempty"`
	DeviceIndex         int       `xml:"deviceIndex"`
	Status              string    `xml:"status"`
	AttachTime          time.Time `xml:"attachTime"`
	DeleteOnTermination bool      `xml:"deleteOnTermination"`
}

func (w *world) networkInterfaceXML(n *networkInterface) networkInterfaceXML {
	s := w.Subnets[n.SubnetID]
	x := networkInterfaceXML{
		ID:               n.ID,
		SubnetID:         s.ID,
		VPCID:            s.VPCID,
		Zone:             s.Zone,
		Description:      n.Description,
		OwnerID:          w.account(),
		RequesterManaged: n.requesterManaged(),
		Status:           "in-use",
		Type:             n.Type,
		MAC:              n.mac(),
		PrivateIP:        addrText(n.PrivateIP),
		SourceDestCheck:  n.Type != "nat_gateway",
		Groups:           w.groupSet(n.Groups),
		Association:      w.associationXML(n),
		Attachment:       w.interfaceAttachmentXML(n),
		Tags:             w.tagSet(n.ID),
	}
	x.PrivateIPs.Items = []privateIPXML{{x.PrivateIP, true, x.Association}}
	if n.IPv6.IsValid() {
		x.IPv6.Items = []ipv6XML{{n.IPv6.String()}}
	}
	return x
}

// mac returns a locally administered MAC address. It is derived from the private IP, and so is only as unique as that address.
func (n *networkInterface) mac() string {
	if !n.PrivateIP.Is4() {
		return "02:00:00:00:00:01"
	}
	a := n.PrivateIP.As4()
	return fmt.Sprintf("02:00:%02x:%02x:%02x:%02x", a[0], a[1], a[2], a[3])
}

func (w *world) associationXML(n *networkInterface) *associationXML {
	for _, a := range w.Addresses {
		if a.InterfaceID == n.ID {
			return &associationXML{a.PublicIP.String(), w.account(), a.ID, a.AssociationID}
		}
	}
	if n.PublicIP.IsValid() {
		return &associationXML{PublicIP: n.PublicIP.String(), OwnerID: "amazon"}
	}
	return nil
}

func (w *world) interfaceAttachmentXML(n *networkInterface) *interfaceAttachmentXML {
	if n.InstanceID == "" {
		return &interfaceAttachmentXML{ID: n.AttachmentID, InstanceOwnerID: "amazon-aws", DeviceIndex: 1, Status: "attached"}
	}
	return &interfaceAttachmentXML{n.AttachmentID, n.InstanceID, w.account(), 0, "attached", n.AttachedAt, true}
}

// addrText formats an address. It returns "" for the zero value.
func addrText(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

// subnetInUse reports whether a subnet has a network interface, which prevents its deletion.
func (w *world) subnetInUse(id string) bool {
	for _, n := range w.Interfaces {
		if n.SubnetID == id {
			return true
		}
	}
	return false
}

// groupInUse reports whether a network interface uses a security group, which prevents its deletion.
func (w *world) groupInUse(id string) bool {
	for _, n := range w.Interfaces {
		if slices.Contains(n.Groups, id) {
			return true
		}
	}
	return false
}
