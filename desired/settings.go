package desired

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/confirm"
	"github.com/quorate/quorate/internal/kopskeyset"
	"github.com/quorate/quorate/internal/topology"
)

// Settings are the part of a cluster's manifests that health checks and repairs need: how to reach the cluster, and how its
// instances may be replaced. Package reconcile saves them as JSON in the state store when it applies the manifests, so that
// checks and repairs of broken instances continue without Git, kops or valid manifests.
type Settings struct {
	Name              string `json:"name"`
	Region            string `json:"region"`
	ConfigBase        string `json:"configBase"`
	KeyStore          string `json:"keyStore,omitempty"`
	SecretStore       string `json:"secretStore,omitempty"`
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// KopsVersion is the kops version that the manifests were applied with.
	KopsVersion string `json:"kopsVersion,omitempty"`

	APIEndpoint
	// PreviousAPI is the API endpoint from before a change that is still in progress, or nil.
	PreviousAPI *APIEndpoint `json:"previousAPI,omitempty"`

	// BackupStores has a URL for each etcd cluster, by name.
	BackupStores map[string]string `json:"backupStores,omitempty"`
	// VerifyBackups is how often the etcd backups are tested, in nanoseconds; zero for never.
	VerifyBackups time.Duration `json:"verifyBackups,omitempty"`

	// Paused is the user's reason for pausing changes to the cluster (quorate.dev/paused), or empty.
	Paused string `json:"paused,omitempty"`
	// WaitingRestore is the value of quorate.dev/restore while that etcd restore has not started.
	WaitingRestore string `json:"waitingRestore,omitempty"`
	// Confirmations tracks the risky actions that users have confirmed by ID, so that each ID works only once.
	Confirmations confirm.Record `json:"confirmations,omitzero"`
	// Rotation is the record of the key rotations that commits have asked for.
	Rotation kopskeyset.Record `json:"rotation,omitzero"`
	// Stopped is true if all control-plane groups are scaled to zero.
	Stopped bool `json:"stopped,omitempty"`

	// Etcd has the defragmentation settings, storage quotas and backup intervals of etcd.
	Etcd EtcdPolicy `json:"etcd,omitzero"`
	// Images has the AMI that each Auto Scaling group is pinned to, and the image name that it was resolved from.
	Images map[topology.Ref]ImagePin `json:"images,omitempty"`
	// UpgradeSteps has the intermediate Kubernetes versions that an upgrade across several minor versions still has to install,
	// by minor version.
	UpgradeSteps map[int]string `json:"upgradeSteps,omitempty"`
	// VolumeSizes has a size in GiB for each etcd volume, by ID: the size it had when it was first seen, or the largest that the
	// manifests have requested since, whichever is larger.
	VolumeSizes map[string]int `json:"volumeSizes,omitempty"`

	// Service has the newest manifests that a service has planned, even if they wait, and the first commit at which it found them.
	// A command leaves it as it is.
	Service Revision `json:"service,omitzero"`

	// Digest and SpecDigest are those of the [Cluster].
	Digest     string `json:"digest,omitempty"`
	SpecDigest string `json:"specDigest,omitempty"`
	// Rolling has the rolling update settings of each group.
	Rolling map[topology.Ref]topology.RollingUpdate `json:"rolling,omitempty"`
	// MinSizes has the minSize that was last applied to each group, except for bastions and groups that may have no instance.
	MinSizes map[topology.Ref]int `json:"minSizes,omitempty"`
	// Annotations are the quorate.dev annotations by instance group name, with those of the Cluster under "". The state store has
	// the rest of the manifests.
	Annotations map[string]map[string]string `json:"annotations,omitempty"`
	// Inventory names the resources that the manifests specify, and those of earlier manifests that still exist on AWS. Quorate
	// never deletes any other resource. Package reconcile sets it when it saves the settings.
	Inventory []string `json:"inventory,omitempty"`
}

// An ImagePin is the AMI that a group is pinned to, and the request that it was resolved from. It is stored so that the
// group keeps the AMI when its image name resolves to a newer one.
type ImagePin struct {
	AMI            string `json:"ami"`
	Name           string `json:"name"`
	ClusterRefresh string `json:"clusterRefresh,omitempty"`
	GroupRefresh   string `json:"groupRefresh,omitempty"`
	// Followed says that quorate.dev/follow-image chose the AMI.
	Followed bool `json:"followed,omitempty"`
	// TestedIn is the cluster of an earlier environment that the AMI was promoted from, if any.
	TestedIn string `json:"testedIn,omitempty"`
	// Previous is the earlier pin, which the group returns to if the commit that changed the image is reverted. It is kept while
	// the group still uses its AMI.
	Previous *ImagePin `json:"previous,omitempty"`
}

// An APIEndpoint is how the Kubernetes API is reached.
type APIEndpoint struct {
	// API is the public name of the API servers. LoadBalancerClass is empty if they have no load balancer, and
	// SSLCertificate is the ARN of its certificate, if any.
	API               string `json:"api,omitempty"`
	LoadBalancerClass string `json:"loadBalancerClass,omitempty"`
	SSLCertificate    string `json:"sslCertificate,omitempty"`
}

// Settings returns the settings that follow from the manifests alone. Package reconcile fills in the other fields, such as
// KopsVersion, Images and Inventory, when it saves them.
func (c Cluster) Settings() Settings {
	spec := c.manifest.Spec
	settings := Settings{
		Name:              c.Name,
		Region:            c.Region,
		ConfigBase:        c.ConfigBase,
		KeyStore:          spec.KeyStore,
		SecretStore:       spec.SecretStore,
		KubernetesVersion: c.KubernetesVersion,
		APIEndpoint:       APIEndpoint{API: c.API},
		BackupStores:      map[string]string{},
		Paused:            c.Policy.Paused,
		Stopped:           c.Policy.Stopped,
		Digest:            c.Digest,
		SpecDigest:        c.SpecDigest,
		Rolling:           c.Rolling,
		Etcd:              c.Policy.Etcd,
		VerifyBackups:     c.Policy.VerifyBackups,
	}

	if lb := c.manifest.apiBalancer(); lb != nil {
		settings.LoadBalancerClass = lb.Class
		settings.SSLCertificate = lb.SSLCertificate
	}
	for _, e := range spec.EtcdClusters {
		settings.BackupStores[e.Name] = c.BackupStore(e.Name)
	}
	return settings
}

// Cluster returns a [Cluster] with enough data to connect to it and read its resources from AWS. The result has no manifests, so
// kops cannot compute its desired resources.
func (s Settings) Cluster() Cluster {
	cluster := Cluster{
		Name:              s.Name,
		Region:            s.Region,
		ConfigBase:        s.ConfigBase,
		KubernetesVersion: s.KubernetesVersion,
		API:               s.API,
		Digest:            s.Digest,
		SpecDigest:        s.SpecDigest,
		Rolling:           s.Rolling,
		Policy: Policy{
			Paused:        s.Paused,
			Stopped:       s.Stopped,
			Etcd:          s.Etcd,
			VerifyBackups: s.VerifyBackups,
		},
	}

	spec := &cluster.manifest.Spec
	spec.KeyStore = s.KeyStore
	spec.SecretStore = s.SecretStore
	if s.LoadBalancerClass != "" {
		spec.API.LoadBalancer = &kopsspec.APILoadBalancer{Class: s.LoadBalancerClass, SSLCertificate: s.SSLCertificate}
	}

	for _, name := range slices.Sorted(maps.Keys(s.BackupStores)) {
		etcd := kopsspec.EtcdCluster{Name: name}
		etcd.Backups.Store = s.BackupStores[name]
		spec.EtcdClusters = append(spec.EtcdClusters, etcd)
	}
	return cluster
}

// IsRevisionOf reports whether the manifests are for the cluster that has these settings, and not only for one of its name. No commit
// replaces all groups of the control plane at once.
func (c Cluster) IsRevisionOf(running Settings) bool {
	return slices.ContainsFunc(c.manifest.controlPlaneGroups(), func(group kopsspec.InstanceGroup) bool {
		_, exists := running.Rolling[c.manifest.groupRef(group)]
		return exists
	})
}

// A Revision is a commit, with the [Cluster.Digest] of one cluster's manifests in it.
type Revision struct {
	Commit string `json:"commit"`
	Digest string `json:"manifestDigest"`
	// Root is the first commit of its history. It tells a force push from another repository, also once Commit is gone.
	Root string `json:"root,omitempty"`
}
