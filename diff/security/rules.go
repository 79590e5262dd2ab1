package security

import "github.com/quorate/quorate/diff/manifest"

// A fieldRule classifies a set of fields, including everything nested below them.
type fieldRule struct {
	kinds []string
	// In a path, {a,b} expands to each alternative, and * matches any text within one key or list item name. A key that contains
	// dots is written in brackets.
	paths    []string
	category string
	// check returns the summary of a finding, or "" if the edit is safe. If check is nil, every edit is a finding.
	check func(fieldEdit) string
}

var kopsKinds = []string{manifest.KindCluster, manifest.KindGroup}

// Parts of paths that several rules share.
const (
	resourceFields = "{cpuRequest,memoryRequest,cpuLimit,memoryLimit}"
	kubeletPaths   = "spec.{kubelet,masterKubelet}"
)

// fieldRules defines which manifest fields are security-sensitive. A field that no rule covers is unclassified, and is
// treated as sensitive. The longest matching path wins, and among equally long ones the first. Field names are those of
// kops.k8s.io/v1alpha2. An edit that these rules accept must also have a plain value (injection.go).
var fieldRules = []fieldRule{
	// Metadata.
	{
		kinds:    kopsKinds,
		paths:    []string{"metadata.annotations[quorate.dev/follow-image]"},
		category: CodeOnNodes,
		check:    unlessOneOf(nil, "false"),
	},
	// A service that verifies backups reads all Secrets.
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"metadata.annotations[quorate.dev/verify-backups]"},
		category: encryption,
		check:    unlessOneOf(nil, "false"),
	},
	// A restore brings back revoked tokens and roles, and a rotation changes whom the cluster trusts.
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"metadata.annotations[quorate.dev/{restore,rotate-keys}]"},
		category: Authentication,
		check:    unlessOneOf(nil),
	},
	{
		kinds:    kopsKinds,
		paths:    []string{"metadata.annotations[quorate.dev/drift]"},
		category: enforcement,
		check:    unlessOneOf(nil, "fix"),
	},
	// A schedule such as "0 0 29 2 *" turns drift checks off.
	{
		kinds:    kopsKinds,
		paths:    []string{"metadata.annotations[quorate.dev/drift-schedule]"},
		category: enforcement,
		check:    unlessOneOf(nil),
	},
	{
		kinds:    kopsKinds,
		paths:    []string{"metadata.annotations[quorate.dev/{lifecycle-overrides,remove-unmanaged,share}]"},
		category: enforcement,
		check:    addsEntries,
	},
	{
		kinds: kopsKinds,
		paths: []string{
			"metadata.annotations[quorate.dev/{alarms-topic,allow-downtime,cloud-only}]",
			"metadata.annotations[quorate.dev/{confirm,deletion,drain-force-after,drain-unmanaged}]",
			"metadata.annotations[quorate.dev/{ignore-health,kops-version}]",
			"metadata.annotations[quorate.dev/{max-instance-age,parallel-groups,paused,prune}]",
			"metadata.annotations[quorate.dev/{etcd-defrag-schedule,etcd-defrag-threshold,replace-volume}]",
			"metadata.annotations[quorate.dev/{ready-within,refresh-image,roll-at,scaling-cpu-target}]",
			"metadata.annotations[quorate.dev/{snapshot-max-age,upgrade-steps}]",
		},
		category: harmless,
	},
	{
		kinds:    kopsKinds,
		paths:    []string{"metadata.annotations[{quorate.dev/*,*kops.*}]"},
		category: unclassified,
	},
	{
		kinds: kopsKinds,
		paths: []string{
			"apiVersion",
			"kind",
			"metadata.{name,labels,generation,creationTimestamp}",
			"metadata.annotations.*",
		},
		category: harmless,
	},

	// Network access.
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.sshAccess"},
		category: NetworkAccess,
		check:    opensToNewSources("SSH is"),
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.kubernetesApiAccess"},
		category: NetworkAccess,
		check:    opensToNewSources("The Kubernetes API is"),
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.nodePortAccess"},
		category: NetworkAccess,
		check:    opensToNewSources("Node ports are"),
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.api.loadBalancer.type", "spec.topology.bastion.loadBalancer.type"},
		category: NetworkAccess,
		check:    unlessOneOf("Internal"),
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.api.loadBalancer.additionalSecurityGroups"},
		category: NetworkAccess,
		check:    addsItems,
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.subnets.*.type"},
		category: NetworkAccess,
		check:    makesSubnetPublic,
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.{api,topology,egressProxy,networkID,networking,masterPublicName,dnsZone}", "spec.subnets.*"},
		category: NetworkAccess,
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.associatePublicIp"},
		category: NetworkAccess,
		check:    unlessOneOf(false),
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.{additionalSecurityGroups,externalLoadBalancers}"},
		category: NetworkAccess,
		check:    addsItems,
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.subnets"},
		category: NetworkAccess,
		check:    joinsPublicSubnet,
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.securityGroupOverride"},
		category: NetworkAccess,
	},

	// IAM. A group's role decides which IAM role its instances get, and IMDS lets pods use that role.
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.additionalPolicies.*"},
		category: IAMAccess,
		check:    widensPolicy,
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.externalPolicies.*", "spec.iam.serviceAccountExternalPermissions"},
		category: IAMAccess,
		check:    addsItems,
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.iam.{legacy,allowContainerRegistry}"},
		category: IAMAccess,
		check:    unlessOneOf(nil, false),
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.{iam,podIdentityWebhook,serviceAccountIssuerDiscovery}"},
		category: IAMAccess,
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.role"},
		category: IAMAccess,
		check:    unlessOneOf("Node"),
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.instanceMetadata.httpTokens"},
		category: IAMAccess,
		check:    unlessOneOf("required"),
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.instanceMetadata.httpPutResponseHopLimit"},
		category: IAMAccess,
		check:    unlessOneOf(1),
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.iam"},
		category: IAMAccess,
	},

	// Authentication, authorization and auditing.
	{
		kinds:    kopsKinds,
		paths:    []string{kubeletPaths + ".anonymousAuth", "spec.kubeAPIServer.anonymousAuth"},
		category: Authentication,
		check:    unlessOneOf(false),
	},
	{
		kinds:    kopsKinds,
		paths:    []string{kubeletPaths + ".authenticationTokenWebhook"},
		category: Authentication,
		check:    unlessOneOf(true),
	},
	{
		kinds:    kopsKinds,
		paths:    []string{kubeletPaths + ".authorizationMode"},
		category: Authentication,
		check:    unlessOneOf("Webhook"),
	},
	{
		kinds:    kopsKinds,
		paths:    []string{kubeletPaths + ".readOnlyPort"},
		category: Authentication,
		check:    unlessOneOf(0),
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.authorization"},
		category: Authentication,
		check:    disablesRBAC,
	},
	{
		kinds: []string{manifest.KindCluster},
		paths: []string{
			"spec.{authentication,sshKeyName,additionalSans}",
			"spec.kubeAPIServer.{oidc*,auth*,audit*,*Admission*,admission*,serviceAccount*,*AuthFile,clientCAFile}",
		},
		category: Authentication,
	},

	// Encryption, and where keys and backups are kept.
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.encryptionConfig", "spec.etcdClusters.*.etcdMembers.*.encryptedVolume"},
		category: encryption,
		check:    unlessOneOf(true),
	},
	{
		kinds: []string{manifest.KindCluster},
		paths: []string{
			"spec.networking.cilium.{enableEncryption,nodeEncryption}",
			"spec.networking.calico.wireguardEnabled",
		},
		category: encryption,
		check:    unlessOneOf(true),
	},
	{
		kinds: []string{manifest.KindCluster},
		paths: []string{
			"spec.{configBase,configStore,keyStore,secretStore}",
			"spec.etcdClusters.*.backups",
			"spec.etcdClusters.*.etcdMembers.*.kmsKeyId",
		},
		category: encryption,
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.api.loadBalancer.{sslCertificate,sslPolicy}", "spec.kubeAPIServer.tls*"},
		category: encryption,
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.rootVolumeEncryption"},
		category: encryption,
		check:    unlessOneOf(true),
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.volumes"},
		category: encryption,
		check:    addsUnencryptedVolume,
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.rootVolumeEncryptionKey"},
		category: encryption,
	},

	// Code that runs on nodes.
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.image"},
		category: CodeOnNodes,
		check:    usesNewImage,
	},
	{
		kinds: kopsKinds,
		paths: []string{
			"spec.{hooks,fileAssets,additionalUserData,packages,sysctlParameters,containerd,docker,assets,addons,channel}",
		},
		category: CodeOnNodes,
	},
	{
		kinds: kopsKinds,
		paths: []string{
			"spec.*.{image,*Image}",
			"spec.networking.*.{*Image,registry,imageName}",
			"spec.etcdClusters.*.image",
			"spec.etcdClusters.*.manager.image",
		},
		category: CodeOnNodes,
	},
	{
		kinds:    []string{manifest.KindGroup},
		paths:    []string{"spec.nodeLabels[node-role.kubernetes.io/{control-plane,master,api-server}]"},
		category: CodeOnNodes,
		check:    unlessOneOf(nil),
	},
	// kops-controller turns these tags of an instance into the same labels.
	{
		kinds: kopsKinds,
		paths: []string{
			"spec.cloudLabels[k8s.io/cluster-autoscaler/node-template/label/node-role.kubernetes.io/{control-plane,master,api-server}]",
		},
		category: CodeOnNodes,
		check:    unlessOneOf(nil),
	},
	// No kubelet can give itself such a label, so clusters use them to keep sensitive pods on certain nodes.
	{
		kinds: kopsKinds,
		paths: []string{
			"spec.nodeLabels[{,*.}node-restriction.kubernetes.io/*]",
			"spec.cloudLabels[k8s.io/cluster-autoscaler/node-template/label/{,*.}node-restriction.kubernetes.io/*]",
		},
		category: CodeOnNodes,
		check:    changesRestrictedLabel,
	},
	{
		kinds:    []string{manifest.KindCluster},
		paths:    []string{"spec.etcdClusters.*.manager.env"},
		category: CodeOnNodes,
		check:    setsUnknownEtcdVariable,
	},

	// Harmless: versions, sizes, labels, schedules and tuning.
	{
		kinds: kopsKinds,
		paths: []string{
			"spec.{cloudLabels,rollingUpdate,warmPool}",
			"spec.nodeLabels.*",
			"spec.containerd.{version,logLevel}",
			"spec.containerd.runc.version",
			kubeletPaths + ".{maxPods,podPidsLimit,logLevel,logFormat,eviction*}",
			kubeletPaths + ".{imageGC*,imageM*GCAge,kubeReserved,systemReserved,cpuCFSQuota*,cpuManagerPolicy}",
			kubeletPaths + ".{topologyManagerPolicy,containerLogMax*,shutdownGracePeriod*}",
			kubeletPaths + ".{serializeImagePulls,maxParallelImagePulls,registryPullQPS,registryBurst}",
			kubeletPaths + ".{eventQPS,eventBurst,nodeStatusUpdateFrequency,housekeepingInterval,runtimeRequestTimeout}",
		},
		category: harmless,
	},
	{
		kinds: []string{manifest.KindCluster},
		paths: []string{
			"spec.{kubernetesVersion,additionalNetworkCIDRs}",
			"spec.subnets.*.{name,zone,region,cidr,ipv6CIDR}",
			"spec.*." + resourceFields,
			"spec.*.{logLevel,logFormat}",
			"spec.networking.*.{version,mtu,debug}",
			"spec.networking.*." + resourceFields,
			"spec.kubeDNS.nodeLocalDNS.{cpuRequest,memoryRequest}",
			"spec.api.loadBalancer.{class,crossZoneLoadBalancing,idleTimeoutSeconds}",
			"spec.etcdClusters.*.{name,version,heartbeatInterval,leaderElectionTimeout,cpuRequest,memoryRequest}",
			"spec.etcdClusters.*.manager.{backupInterval,backupRetentionDays,discoveryPollInterval,logLevel}",
			"spec.etcdClusters.*.etcdMembers.*.{name,instanceGroup,volumeSize,volumeType,volumeIops,volumeThroughput}",
			"spec.kubeAPIServer.{maxRequestsInflight,maxMutatingRequestsInflight,requestTimeout}",
			"spec.kubeAPIServer.{minRequestTimeout,eventTTL,watchCache*,goawayChance}",
			"spec.kubeControllerManager.{concurrent*,horizontalPodAutoscaler*,kubeAPIQPS}",
			"spec.kubeControllerManager.{kubeAPIBurst,nodeMonitor*,terminatedPodGCThreshold}",
			"spec.kubeScheduler.{qps,burst,kubeAPIQPS,kubeAPIBurst}",
			"spec.kubeProxy.conntrack*",
			"spec.kubeDNS.{replicas,cacheMax*}",
			"spec.clusterAutoscaler.{expander,balanceSimilarNodeGroups,scaleDown*}",
			"spec.clusterAutoscaler.{skipNodesWith*,newPodScaleUpDelay,maxNodeProvisionTime,cordonNodeBeforeTerminating}",
			"spec.nodeTerminationHandler.{enableRebalance*,enableScheduledEventDraining,enableSpotInterruptionDraining}",
		},
		category: harmless,
	},
	{
		kinds: []string{manifest.KindGroup},
		paths: []string{
			"spec.{machineType,minSize,maxSize,zones,taints}",
			"spec.{autoscale,autoscalePriority,mixedInstancesPolicy,maxPrice,spotDurationInMinutes}",
			"spec.{capacityRebalance,instanceInterruptionBehavior,instanceProtection}",
			"spec.{maxInstanceLifetime,suspendProcesses,cpuCredits,tenancy}",
			"spec.{rootVolumeSize,rootVolumeType,rootVolumeIops}",
			"spec.{rootVolumeThroughput,rootVolumeOptimization,detailedInstanceMonitoring,compressUserData}",
		},
		category: harmless,
	},
}
