package kopsspec

import (
	"maps"
	"slices"
)

// Metadata is the part of a document's metadata that Quorate reads.
type Metadata struct {
	Name        string            `json:"name"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
}

// Cluster is a Cluster document.
type Cluster struct {
	Metadata Metadata    `json:"metadata"`
	Spec     ClusterSpec `json:"spec"`

	// Raw is the complete spec, without invalid values. It is the input for kops.
	Raw    map[string]any `json:"-"`
	Source Source         `json:"-"`
}

// Name returns the DNS name of the cluster.
func (c Cluster) Name() string { return c.Metadata.Name }

// Plugins returns the keys of spec.networking that are not null, sorted. They name the network plugins; a valid manifest has one.
func (c Cluster) Plugins() []string {
	chosen, _ := c.Raw["networking"].(map[string]any)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(chosen)), func(name string) bool { return chosen[name] == nil })
}

// ClusterSpec has the fields of a Cluster's spec that Quorate reads. kops's defaults are not applied.
type ClusterSpec struct {
	API struct {
		DNS          *struct{}        `json:"dns"`
		LoadBalancer *APILoadBalancer `json:"loadBalancer"`
	} `json:"api"`
	AdditionalNetworkCIDRs []string            `json:"additionalNetworkCIDRs"`
	AdditionalPolicies     map[string]string   `json:"additionalPolicies"`
	Assets                 Assets              `json:"assets"`
	CloudLabels            map[string]string   `json:"cloudLabels"`
	CloudProvider          string              `json:"cloudProvider"`
	ClusterAutoscaler      ClusterAutoscaler   `json:"clusterAutoscaler"`
	ConfigBase             string              `json:"configBase"`
	DNSZone                string              `json:"dnsZone"`
	EgressProxy            *struct{}           `json:"egressProxy"`
	EtcdClusters           []EtcdCluster       `json:"etcdClusters"`
	ExternalPolicies       map[string][]string `json:"externalPolicies"`
	IAM                    IAM                 `json:"iam"`
	Karpenter              struct {
		Enabled bool `json:"enabled"`
	} `json:"karpenter"`
	KeyStore                      string        `json:"keyStore"`
	KubernetesAPIAccess           []string      `json:"kubernetesApiAccess"`
	KubernetesVersion             string        `json:"kubernetesVersion"`
	MasterPublicName              string        `json:"masterPublicName"`
	NetworkCIDR                   string        `json:"networkCIDR"`
	NetworkID                     string        `json:"networkID"`
	NodePortAccess                []string      `json:"nodePortAccess"`
	NonMasqueradeCIDR             string        `json:"nonMasqueradeCIDR"`
	RollingUpdate                 RollingUpdate `json:"rollingUpdate"`
	SecretStore                   string        `json:"secretStore"`
	ServiceAccountIssuerDiscovery struct {
		DiscoveryStore string `json:"discoveryStore"` // a publicly readable bucket
	} `json:"serviceAccountIssuerDiscovery"`
	ServiceClusterIPRange string   `json:"serviceClusterIPRange"`
	SSHAccess             []string `json:"sshAccess"`
	Subnets               []Subnet `json:"subnets"`
	Topology              struct {
		DNS struct {
			Type string `json:"type"` // Public, Private or None
		} `json:"dns"`
		Bastion struct {
			PublicName string `json:"bastionPublicName"`
		} `json:"bastion"`
	} `json:"topology"`
	WarmPool WarmPool `json:"warmPool"`
}

// Assets are the mirrors from which nodes download files and images.
type Assets struct {
	ContainerProxy    string `json:"containerProxy"`
	ContainerRegistry string `json:"containerRegistry"`
	FileRepository    string `json:"fileRepository"`
}

// APILoadBalancer is the load balancer in front of the API servers.
type APILoadBalancer struct {
	Class          string `json:"class"`          // Network, or Classic in older clusters
	SSLCertificate string `json:"sslCertificate"` // an ARN
	Subnets        []struct {
		Name string `json:"name"`
	} `json:"subnets"`
	UseForInternalAPI bool `json:"useForInternalApi"`
}

// EtcdCluster is one of the etcd clusters that share the control-plane instances: main, events, ….
type EtcdCluster struct {
	Name    string       `json:"name"`
	Members []EtcdMember `json:"etcdMembers"`
	// Image replaces the etcd binaries that kops bundles.
	Image   string `json:"image"`
	Backups struct {
		Store string `json:"backupStore"`
	} `json:"backups"`
}

// EtcdMember is a member of an etcd cluster and the volume it keeps its data on. Sizes are in GiB,
// throughput in MiB/s.
type EtcdMember struct {
	Name             string `json:"name"`
	InstanceGroup    string `json:"instanceGroup"`
	EncryptedVolume  bool   `json:"encryptedVolume"`
	KMSKeyID         string `json:"kmsKeyId"`
	VolumeType       string `json:"volumeType"`
	VolumeSize       int    `json:"volumeSize"`
	VolumeIOPS       int    `json:"volumeIops"`
	VolumeThroughput int    `json:"volumeThroughput"`
}

// IAM has the permissions boundary of the cluster's roles, and the AWS permissions of service accounts.
type IAM struct {
	PermissionsBoundary               string `json:"permissionsBoundary"`
	ServiceAccountExternalPermissions []struct {
		AWS struct {
			InlinePolicy string   `json:"inlinePolicy"`
			PolicyARNs   []string `json:"policyARNs"`
		} `json:"aws"`
	} `json:"serviceAccountExternalPermissions"`
}

// Subnet is one entry of spec.subnets.
type Subnet struct {
	Name     string `json:"name"`
	Zone     string `json:"zone"`
	Type     string `json:"type"` // Public, Private, DualStack or Utility
	CIDR     string `json:"cidr"`
	IPv6CIDR string `json:"ipv6CIDR"`
	ID       string `json:"id"` // of an existing subnet
	PublicIP string `json:"publicIP"`
	Egress   string `json:"egress"`
}

// SSHCredential is an SSHCredential document: the public key that may log in to the instances.
type SSHCredential struct {
	Metadata Metadata `json:"metadata"`
	Spec     struct {
		PublicKey string `json:"publicKey"` // one line in the format of authorized_keys
	} `json:"spec"`

	Source Source `json:"-"`
}

// Cluster returns the cluster name in the credential's [ClusterLabel].
func (s SSHCredential) Cluster() string { return s.Metadata.Labels[ClusterLabel] }

// ClusterAutoscaler says whether kops installs the cluster autoscaler.
type ClusterAutoscaler struct {
	Enabled bool `json:"enabled"`
}
