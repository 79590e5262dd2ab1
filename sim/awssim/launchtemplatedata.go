package awssim

// launchTemplateData holds the instance settings of a launch template version. The struct is used in requests, in responses and
// in the state. A nil pointer is a setting that the template leaves unset. RunInstances also uses the struct, because its
// parameters have the same names.
type launchTemplateData struct {
	ImageID             string                     `wire:"ImageId" xml:"imageId,omitempty"`
	InstanceType        string                     `xml:"instanceType,omitempty"`
	KeyName             string                     `xml:"keyName,omitempty"`
	UserData            string                     `xml:"userData,omitempty"` // base64
	EBSOptimized        *bool                      `wire:"EbsOptimized" xml:"ebsOptimized"`
	IAMInstanceProfile  *profileReference          `wire:"IamInstanceProfile" xml:"iamInstanceProfile"`
	BlockDevices        []blockDevice              `wire:"BlockDeviceMapping" xml:"blockDeviceMappingSet>item"`
	NetworkInterfaces   []interfaceSpecification   `wire:"NetworkInterface" xml:"networkInterfaceSet>item"`
	SecurityGroupIDs    []string                   `wire:"SecurityGroupId" xml:"securityGroupIdSet>item"`
	Monitoring          *monitoring                `xml:"monitoring"`
	Placement           *placement                 `xml:"placement"`
	MarketOptions       *marketOptions             `wire:"InstanceMarketOptions" xml:"instanceMarketOptions"`
	CreditSpecification *creditSpecification       `xml:"creditSpecification"`
	CPUOptions          *cpuOptions                `wire:"CpuOptions" xml:"cpuOptions"`
	MetadataOptions     *metadataOptions           `xml:"metadataOptions"`
	DisableTermination  *bool                      `wire:"DisableApiTermination" xml:"disableApiTermination"`
	ShutdownBehavior    string                     `wire:"InstanceInitiatedShutdownBehavior" xml:"instanceInitiatedShutdownBehavior,omitempty"`
	Maintenance         *maintenanceOptions        `wire:"MaintenanceOptions" xml:"maintenanceOptions"`
	PrivateDNSName      *privateDNSNameOptions     `wire:"PrivateDnsNameOptions" xml:"privateDnsNameOptions"`
	TagSpecifications   []templateTagSpecification `wire:"TagSpecification" xml:"tagSpecificationSet>item"`
}

type profileReference struct {
	ARN  string `wire:"Arn" xml:"arn,omitempty"`
	Name string `xml:"name,omitempty"`
}

type blockDevice struct {
	DeviceName  string          `xml:"deviceName"`
	VirtualName string          `xml:"virtualName,omitempty"`
	NoDevice    *string         `xml:"noDevice"`
	EBS         *ebsBlockDevice `wire:"Ebs" xml:"ebs"`
}

type ebsBlockDevice struct {
	DeleteOnTermination *bool  `xml:"deleteOnTermination"`
	Encrypted           *bool  `xml:"encrypted"`
	IOPS                *int   `wire:"Iops" xml:"iops"`
	KMSKeyID            string `wire:"KmsKeyId" xml:"kmsKeyId,omitempty"`
	SnapshotID          string `wire:"SnapshotId" xml:"snapshotId,omitempty"`
	Throughput          *int   `xml:"throughput"`
	VolumeSize          *int   `xml:"volumeSize"`
	VolumeType          string `xml:"volumeType,omitempty"`
}

type interfaceSpecification struct {
	AssociatePublicIP   *bool    `wire:"AssociatePublicIpAddress" xml:"associatePublicIpAddress"`
	DeleteOnTermination *bool    `xml:"deleteOnTermination"`
	Description         string   `xml:"description,omitempty"`
	DeviceIndex         *int     `xml:"deviceIndex"`
	Groups              []string `wire:"SecurityGroupId" xml:"groupSet>groupId"`
	InterfaceType       string   `xml:"interfaceType,omitempty"`
	IPv6AddressCount    *int     `wire:"Ipv6AddressCount" xml:"ipv6AddressCount"`
	NetworkCardIndex    *int     `xml:"networkCardIndex"`
	PrivateIPAddress    string   `wire:"PrivateIpAddress" xml:"privateIpAddress,omitempty"`
	SubnetID            string   `wire:"SubnetId" xml:"subnetId,omitempty"`
}

type monitoring struct {
	Enabled bool `xml:"enabled"`
}

type placement struct {
	AvailabilityZone string `xml:"availabilityZone,omitempty"`
	GroupName        string `xml:"groupName,omitempty"`
	HostID           string `wire:"HostId" xml:"hostId,omitempty"`
	Tenancy          string `xml:"tenancy,omitempty"`
}

type marketOptions struct {
	MarketType  string       `xml:"marketType,omitempty"`
	SpotOptions *spotOptions `xml:"spotOptions"`
}

type spotOptions struct {
	BlockDurationMinutes *int   `xml:"blockDurationMinutes"`
	InterruptionBehavior string `wire:"InstanceInterruptionBehavior" xml:"instanceInterruptionBehavior,omitempty"`
	MaxPrice             string `xml:"maxPrice,omitempty"`
	SpotInstanceType     string `xml:"spotInstanceType,omitempty"`
}

type creditSpecification struct {
	CPUCredits string `wire:"CpuCredits" xml:"cpuCredits"`
}

type cpuOptions struct {
	CoreCount      *int `xml:"coreCount"`
	ThreadsPerCore *int `xml:"threadsPerCore"`
}

type metadataOptions struct {
	HTTPEndpoint     string `wire:"HttpEndpoint" xml:"httpEndpoint,omitempty"`
	HTTPProtocolIPv6 string `wire:"HttpProtocolIpv6" xml:"httpProtocolIpv6,omitempty"`
	HopLimit         *int   `wire:"HttpPutResponseHopLimit" xml:"httpPutResponseHopLimit"`
	HTTPTokens       string `wire:"HttpTokens" xml:"httpTokens,omitempty"`
	InstanceTags     string `wire:"InstanceMetadataTags" xml:"instanceMetadataTags,omitempty"`
}

type maintenanceOptions struct {
	AutoRecovery string `xml:"autoRecovery,omitempty"`
}

type privateDNSNameOptions struct {
	HostnameType   string `xml:"hostnameType,omitempty"`
	ResourceNameA  *bool  `wire:"EnableResourceNameDnsARecord" xml:"enableResourceNameDnsARecord"`
	ResourceName6A *bool  `wire:"EnableResourceNameDnsAAAARecord" xml:"enableResourceNameDnsAAAARecord"`
}

type templateTagSpecification struct {
	ResourceType string `xml:"resourceType"`
	Tags         []tag  `wire:"Tag" xml:"tagSet>item"`
}

// over returns base with the fields that are set in d overridden. CreateLaunchTemplateVersion applies it to the source version,
// and RunInstances to the launch template.
func (d launchTemplateData) over(base launchTemplateData) launchTemplateData {
	overlay(&base.ImageID, d.ImageID)
	overlay(&base.InstanceType, d.InstanceType)
	overlay(&base.KeyName, d.KeyName)
	overlay(&base.UserData, d.UserData)
	overlay(&base.EBSOptimized, d.EBSOptimized)
	overlay(&base.IAMInstanceProfile, d.IAMInstanceProfile)
	overlayList(&base.BlockDevices, d.BlockDevices)
	overlayList(&base.NetworkInterfaces, d.NetworkInterfaces)
	overlayList(&base.SecurityGroupIDs, d.SecurityGroupIDs)
	overlay(&base.Monitoring, d.Monitoring)
	overlay(&base.Placement, d.Placement)
	overlay(&base.MarketOptions, d.MarketOptions)
	overlay(&base.CreditSpecification, d.CreditSpecification)
	overlay(&base.CPUOptions, d.CPUOptions)
	overlay(&base.MetadataOptions, d.MetadataOptions)
	overlay(&base.DisableTermination, d.DisableTermination)
	overlay(&base.ShutdownBehavior, d.ShutdownBehavior)
	overlay(&base.Maintenance, d.Maintenance)
	overlay(&base.PrivateDNSName, d.PrivateDNSName)
	overlayList(&base.TagSpecifications, d.TagSpecifications)
	return base
}

func overlay[T comparable](base *T, override T) {
	var unset T
	if override != unset {
		*base = override
	}
}

func overlayList[T any](base *[]T, override []T) {
	if len(override) > 0 {
		*base = override
	}
}
