package condition

// This file has the codes for why AWS would reject a change, as found before the plan is applied.

// The code LaunchRefused, and its messages.
var (
	CodeLaunchRefused = defineCode("LaunchRefused", "EC2 could not launch the instances. Correct the instance group.")

	LaunchRefused = CodeLaunchRefused.define("LaunchRefused", message{
		actor:       Author,
		text:        "EC2 cannot launch an instance from this template: {why}; {do}",
		remedy:      "correct the instance group",
		explanation: "EC2 rejected a dry run of the launch template.",
	})

	TemplateRefused = CodeLaunchRefused.define("TemplateRefused", message{
		actor:       Author,
		text:        "AWS refuses version {version} of the launch template of {group}: {why}",
		remedy:      "commit a launch template that AWS accepts",
		explanation: "Auto Scaling has tried the version in a dry run, and could not launch it. No node is replaced for it.",
	})

	ArchitectureDiffers = CodeLaunchRefused.define("ArchitectureDiffers", message{
		actor:       Author,
		text:        "the image does not fit the instance type: image {image} is for {architecture}, and a {type} is {other}; {do}",
		remedy:      "choose an image and an instance type with the same architecture",
		explanation: "EC2 cannot launch an instance whose type and image have different CPU architectures.",
	})

	ImageMissing = CodeLaunchRefused.define("ImageMissing", message{
		actor:       Author,
		text:        "image {image} was not found in {region}, or this account may not use it; {do}",
		remedy:      "correct the image of the instance group",
		explanation: "An AMI exists in one region only, and its owner can deregister it or stop sharing it.",
	})

	RootVolumeTooSmall = CodeLaunchRefused.define("RootVolumeTooSmall", message{
		actor:       Author,
		text:        "its instances would have a root volume of {size} GiB, and image {image} needs {needed}; {do}",
		remedy:      "raise rootVolumeSize of the instance group",
		explanation: "A root volume cannot be smaller than the AMI's snapshot.",
	})

	TypeNotOffered = CodeLaunchRefused.define("TypeNotOffered", message{
		actor:       Author,
		text:        "AWS does not offer {types} in zone {zone}{elsewhere}; {do}",
		remedy:      "choose another machineType",
		explanation: "Not every zone has every instance type. Workers can also move to the subnets of other zones.",
	})
)

// The code ReferenceInvalid, and its messages.
var (
	CodeReferenceInvalid = defineCode("ReferenceInvalid",
		"The manifest names something that does not exist or does not fit. Correct the reference.")

	ReferenceNotFound = CodeReferenceInvalid.define("ReferenceNotFound", message{
		actor:  Author,
		text:   "there is no {kind} {id} in {where}; {do}",
		remedy: "correct {field}, or leave it out",
		explanation: "The manifest references a certificate, an Elastic IP, a hosted zone, a KMS key or a security group by its ID or " +
			"ARN. Quorate does not create such resources.",
	})

	SharedResourceMissing = CodeReferenceInvalid.define("SharedResourceMissing", message{
		actor:       Author,
		text:        "the manifest references this resource, but it does not exist in this region; {do}",
		remedy:      "correct the reference, or remove it",
		explanation: "The manifest names an existing VPC, subnet, gateway or key pair. The ID or name is wrong, or the resource was deleted.",
	})

	SharedResourceDiffers = CodeReferenceInvalid.define("SharedResourceDiffers", message{
		actor:  Author,
		text:   "the manifest references this resource by ID, so Quorate does not change it, but its settings in AWS differ; {do}",
		remedy: "correct the manifest",
		explanation: "The manifest uses an existing AWS resource by its ID, and describes it with other settings than it has. Such a " +
			"resource is managed outside Quorate, so the manifest must match it.",
	})

	HostedZoneAmbiguous = CodeReferenceInvalid.define("HostedZoneAmbiguous", message{
		actor:       Author,
		text:        "{one} and {other} are both {kind} hosted zones called {name}; {do}",
		remedy:      "set dnsZone to the ID of the right one",
		explanation: "More than one Route 53 hosted zone matches the name.",
	})

	HostedZoneVisibility = CodeReferenceInvalid.define("HostedZoneVisibility", message{
		actor:       Author,
		text:        "the hosted zone {id} is not {kind}; {do}",
		remedy:      "correct dnsZone or topology.dns.type",
		explanation: "The hosted zone must be public or private as topology.dns.type says.",
	})

	NameOutsideZone = CodeReferenceInvalid.define("NameOutsideZone", message{
		actor:       Author,
		text:        "the name is not in the hosted zone {zone}; {do}",
		remedy:      "choose a name in that zone",
		explanation: "A hosted zone can contain only records under its own domain.",
	})

	KeyUnsuitable = CodeReferenceInvalid.define("KeyUnsuitable", message{
		actor:       Author,
		text:        "KMS key {key} is for {usage} with {spec}, and disks need a symmetric one for encryption; {do}",
		remedy:      "choose a symmetric key",
		explanation: "EBS volumes can only be encrypted with a symmetric encryption key.",
	})

	LogBucketElsewhere = CodeReferenceInvalid.define("LogBucketElsewhere", message{
		actor: Author,
		text: "bucket {bucket} for its access log is in {other}, and load balancers write only into buckets of their own region; " +
			"{do}",
		remedy:      "use a bucket in {region}",
		explanation: "AWS checks the bucket when access logs are enabled.",
	})

	LogBucketMissing = CodeReferenceInvalid.define("LogBucketMissing", message{
		actor:       Author,
		text:        "there is no bucket {bucket} for its access log; {do}",
		remedy:      "create it in {region}, or correct spec.api.loadBalancer.accessLog",
		explanation: "AWS checks the bucket when access logs are enabled.",
	})

	SecurityGroupElsewhere = CodeReferenceInvalid.define("SecurityGroupElsewhere", message{
		actor:       Author,
		text:        "security group {id} is in {other}, but the instances are in {vpc}; {do}",
		remedy:      "choose a security group of {vpc}",
		explanation: "A security group belongs to one VPC.",
	})

	ZoneMissing = CodeReferenceInvalid.define("ZoneMissing", message{
		actor:       Author,
		text:        "there is no zone {zone} in {region}; {do}",
		remedy:      "use {zones}",
		explanation: "EC2 does not list this zone.",
	})
)

// The code PrerequisiteMissing, and its messages.
var (
	CodePrerequisiteMissing = defineCode("PrerequisiteMissing",
		"The change needs something in AWS that Quorate does not manage. Prepare it.")

	CertificateNotIssued = CodePrerequisiteMissing.define("CertificateNotIssued", message{
		actor:       Operator,
		text:        "certificate {arn} is {status}, and a load balancer needs an issued one; {do}",
		remedy:      "see what ACM waits for: aws acm describe-certificate --certificate-arn {arn}",
		explanation: "ACM issues a certificate after it has validated the domain.",
	})

	HostedZoneMissing = CodePrerequisiteMissing.define("HostedZoneMissing", message{
		actor:       Operator,
		text:        "there is no {kind} hosted zone for {name}; {do}",
		remedy:      "create one, or correct dnsZone or topology.dns.type",
		explanation: "Quorate does not create Route 53 hosted zones. A cluster with topology.dns.type None needs none.",
	})

	IssuerBucketPrivate = CodePrerequisiteMissing.define("IssuerBucketPrivate", message{
		actor:  Operator,
		text:   "bucket {bucket} has ACLs disabled and no public policy, so AWS could not read the public service account keys; {do}",
		remedy: "allow public policies in the bucket's Block Public Access settings, and add one that allows s3:GetObject to all",
		explanation: "AWS verifies service account tokens with the public keys in the discoveryStore bucket. It reads them without " +
			"credentials, so they must be readable by everyone.",
	})

	KeyDisabled = CodePrerequisiteMissing.define("KeyDisabled", message{
		actor: Operator,
		text:  "KMS key {key} is {state}, and no disk can be encrypted with it; {do}",
		remedy: "choose another key, or run aws kms enable-key --key-id {id}; if the key is pending deletion, first run aws kms " +
			"cancel-key-deletion --key-id {id}",
		explanation: "EBS uses only enabled keys.",
	})

	KeyNotGranted = CodePrerequisiteMissing.define("KeyNotGranted", message{
		actor: Operator,
		text: "Auto Scaling may not use KMS key {key} (no key policy or grant allows it), so every instance would be terminated " +
			"at launch; {do}",
		remedy: "grant it: aws kms create-grant --key-id {key} --grantee-principal {role} --operations Encrypt Decrypt " +
			"ReEncryptFrom ReEncryptTo GenerateDataKey GenerateDataKeyWithoutPlaintext DescribeKey CreateGrant",
		explanation: "Auto Scaling creates encrypted volumes with its service-linked role, which needs access to the key.",
	})

	ZoneNotEnabled = CodePrerequisiteMissing.define("ZoneNotEnabled", message{
		actor:       Operator,
		text:        "zone {zone} is not enabled for this account; {do}",
		remedy:      "opt in to {group} in the EC2 console, or use {zones}",
		explanation: "An account must opt in to some zones.",
	})

	LifecycleDependencyMissing = CodePrerequisiteMissing.define("LifecycleDependencyMissing", message{
		actor:  Operator,
		text:   "this resource needs {resource}, which does not exist and has the lifecycle override {override}; {do}",
		remedy: "ask its owner to create it, or remove the override",
		explanation: "A resource in the plan depends on another that does not exist. Quorate does not create the missing resource, because " +
			"quorate.dev/lifecycle-overrides leaves it to someone else.",
	})

	LifecycleValidationFailed = CodePrerequisiteMissing.define("LifecycleValidationFailed", message{
		actor:  Operator,
		text:   "it {problem}, and has the lifecycle override {override}; {do}",
		remedy: "ask its owner to correct it, or use ExistsAndWarnIfChanges",
		explanation: "quorate.dev/lifecycle-overrides leaves this resource to someone else, with ExistsAndValidates. As in kops, the update " +
			"is then refused unless the resource exists and matches the manifests.",
	})
)

// The code QuotaExceeded, and its message.
var (
	CodeQuotaExceeded = defineCode("QuotaExceeded", "The change would exceed a quota or a limit of AWS. Ask for less, or have AWS raise it.")

	QuotaExceeded = CodeQuotaExceeded.define("QuotaExceeded", message{
		actor: Operator,
		text: "a quota is too low: the account has a quota of {limit} {what} in {region} and uses {used}, so there is no room for " +
			"{more} more; {do}",
		remedy:      "ask AWS to raise the quota {quota} of {service}, or free some of what the account uses",
		explanation: "The plan would exceed an AWS service quota and fail partway through.",
	})

	LimitExceeded = CodeQuotaExceeded.define("LimitExceeded", message{
		actor:  Author,
		text:   "it would have {count} {what}, and AWS allows {limit}; {do}",
		remedy: "{how}",
		explanation: "The plan would take this resource over a limit of AWS. AWS would reject the request partway through the plan, so none " +
			"of the plan is applied.",
	})
)

// The code AddressesUnavailable, and its messages.
var (
	CodeAddressesUnavailable = defineCode("AddressesUnavailable",
		"A subnet lacks free addresses, or its range is taken. Choose another range.")

	SubnetFull = CodeAddressesUnavailable.define("SubnetFull", message{
		actor:       Author,
		text:        "{available}, and {needed}; {do}",
		remedy:      "free some addresses, or move the group to a new, larger subnet",
		explanation: "Instances, load balancers and NAT gateways each need IP addresses in a subnet.",
	})

	SubnetsOverlap = CodeAddressesUnavailable.define("SubnetsOverlap", message{
		actor:       Author,
		text:        "its range {range} overlaps {taken} of subnet {other}, which is in the VPC already; {do}",
		remedy:      "give it a free CIDR",
		explanation: "The subnets of a VPC cannot overlap.",
	})
)

// The code ImageDeregistered, and its message.
var (
	CodeImageDeregistered = defineCode("ImageDeregistered", "A group's AMI is gone, disabled or not allowed. Choose another.")

	ImageDeregistered = CodeImageDeregistered.define("ImageDeregistered", message{
		actor: Author,
		text:  "image {ami} of {groups} is deregistered, disabled or not allowed; {do}",
		remedy: "set quorate.dev/refresh-image to any new value, or change spec.image; " +
			"or have its owner enable and share it, and check the account's Allowed AMIs",
		shortRemedy: "set quorate.dev/refresh-image, or allow it",
		explanation: "These groups cannot launch instances, so Quorate terminates none of their instances. Other groups and changes are not " +
			"affected. A new value of quorate.dev/refresh-image makes Quorate look up spec.image again. EC2 does not say why the AMI is " +
			"unavailable. Check the account's Allowed AMIs setting, because it may reject a newer AMI too.",
	})
)

// The code ImageOutdated, and its messages.
var (
	CodeImageOutdated = defineCode("ImageOutdated", "A newer AMI exists. Roll it out when you want it.")

	ImageOutdated = CodeImageOutdated.define("ImageOutdated", message{
		actor:       Author,
		text:        "newer image {ami} exists for {groups}; {do}",
		remedy:      "to roll it out, set quorate.dev/refresh-image to any new value",
		explanation: "spec.image now resolves to a different AMI than the one in use. No instance is replaced until a commit requests it.",
	})

	ImageUpdateWaits = CodeImageOutdated.define("ImageUpdateWaits", message{
		actor:       Service,
		text:        "newer image {ami} for {groups} waits: {why}",
		explanation: "These groups have quorate.dev/follow-image. The update is retried at each drift check.",
	})
)
