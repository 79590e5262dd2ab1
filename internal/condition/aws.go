package condition

// This file has the codes for AWS requests that fail, and work that AWS has not finished.

// The code AWSUnreachable, and its message.
var (
	CodeAWSUnreachable = defineCode("AWSUnreachable", "Requests do not reach AWS. Check the network.")

	AWSUnreachable = CodeAWSUnreachable.define("AWSUnreachable", message{
		actor:       Operator,
		text:        "AWS cannot be reached: {why}",
		remedy:      "check the network and AWS_ENDPOINT_URL",
		explanation: "The request did not reach AWS. Quorate retries automatically.",
	})
)

// The code AccessDenied, and its messages.
var (
	CodeAccessDenied = defineCode("AccessDenied", "IAM does not allow a request. Add the permission to Quorate's role.")

	AccessDenied = CodeAccessDenied.define("AccessDenied", message{
		actor:       Operator,
		text:        "AWS denied {actions}: {do}",
		remedy:      "{how}",
		explanation: "The IAM role lacks a permission, or a permissions boundary or service control policy denies it.",
	})

	PermissionMissing = CodeAccessDenied.define("PermissionMissing", message{
		actor:       Operator,
		text:        "IAM does not allow this role {action}, and {changes} it; {how}",
		remedy:      "allow {action} in the role's policy (quorate iam-policy --apply prints the whole policy)",
		shortRemedy: "allow {action} (quorate iam-policy --apply)",
		explanation: "Before it applies a plan, Quorate asks IAM whether its role may make each request. This permission is missing, so the " +
			"plan would fail partway through. None of it is applied.",
	})
)

// The code CredentialsFailed, and its messages.
var (
	CodeCredentialsFailed = defineCode("CredentialsFailed", "Quorate has no valid AWS credentials. Give it some.")

	CredentialsFailed = CodeCredentialsFailed.define("CredentialsFailed", message{
		actor:       Operator,
		text:        "AWS credentials cannot be obtained: {why}",
		remedy:      "run aws sts get-caller-identity where Quorate runs, and fix the error that it reports",
		shortRemedy: "run aws sts get-caller-identity",
		explanation: "The source of the credentials, such as a profile or a web identity, failed.",
	})

	CredentialsMissing = CodeCredentialsFailed.define("CredentialsMissing", message{
		actor:       Operator,
		text:        "no AWS credentials were found: {do}",
		remedy:      "set AWS_PROFILE or an access key, or give a role to the host or the pod's service account",
		explanation: "The AWS SDK's default credential chain found no credentials.",
	})

	CredentialsRefused = CodeCredentialsFailed.define("CredentialsRefused", message{
		actor:       Operator,
		text:        "AWS does not accept the credentials: {why}",
		remedy:      "renew the credentials",
		explanation: "The credentials are invalid or have expired.",
	})
)

// The code RequestFailed, and its messages.
var (
	CodeRequestFailed = defineCode("RequestFailed", "A request has failed, and is retried. If that lasts, fix the error in the message.")

	RequestFailed = CodeRequestFailed.define("RequestFailed", message{
		actor:       Operator,
		text:        "{why}",
		remedy:      "fix the reported error; Quorate retries automatically",
		reason:      "a request failed",
		explanation: "A call to AWS, Kubernetes, a Git host or kops has failed. The message quotes the error.",
	})

	PlanFailed = CodeRequestFailed.define("PlanFailed", message{
		actor:  Operator,
		text:   "planning failed: {why}",
		remedy: "run quorate plan, and fix what it reports",
		explanation: "The manifests could not be compared with AWS, so no change is applied. Quorate still checks the cluster and " +
			"replaces failed nodes, using the last valid manifests.",
	})
)

// The code WaitingForAWS, and its messages.
var (
	CodeWaitingForAWS = defineCode("WaitingForAWS", "AWS has not finished a change, does not show it yet, or is throttling requests.")

	NotShownYet = CodeWaitingForAWS.define("NotShownYet", message{
		actor: AWS,
		text:  "AWS does not show {what} yet",
		explanation: "AWS is eventually consistent: a new resource can take some seconds to appear in its API, or to be visible to " +
			"another AWS service.",
	})

	StillBusy = CodeWaitingForAWS.define("StillBusy", message{
		actor:       AWS,
		text:        "AWS is still busy with {what}",
		explanation: "AWS accepts no further change to the resource until the previous one has finished.",
	})

	StillInUse = CodeWaitingForAWS.define("StillInUse", message{
		actor: AWS,
		text:  "{user} still uses this resource",
		explanation: "The plan deletes this resource, but AWS refuses while another resource uses it. Quorate waits until that other " +
			"resource is gone.",
	})

	ContentUnknown = CodeWaitingForAWS.define("ContentUnknown", message{
		actor: AWS,
		text:  "Quorate writes this resource in a later reconcile: {why}",
		explanation: "The plan has a file or user data that nodes read at boot, and Quorate cannot write it yet. Its content depends on an " +
			"address that AWS has not assigned yet, or on keys that do not exist yet.",
	})

	NameRemembered = CodeWaitingForAWS.define("NameRemembered", message{
		actor: AWS,
		text:  "until {time}, clients may have cached the address of the Classic load balancer",
		explanation: "The API is moving from a Classic to a network load balancer. Clients cache DNS answers for two minutes, so Quorate " +
			"keeps the old load balancer for that long.",
	})

	TargetNotHealthy = CodeWaitingForAWS.define("TargetNotHealthy", message{
		actor: AWS,
		text:  "{balancer} does not report {instance} as healthy yet",
		explanation: "Traffic is about to move to a new load balancer or target group, and Quorate waits until that can serve it. A new " +
			"load balancer needs a healthy target before the DNS record points to it. Every instance that served behind the old load balancer " +
			"must be healthy there too. A new target group needs a working target before a listener moves to it.",
	})

	VolumeJustChanged = CodeWaitingForAWS.define("VolumeJustChanged", message{
		actor: AWS,
		text:  "AWS allows four changes to a volume in {hours} hours, and none while the last one is unfinished",
		explanation: "The plan changes the settings of an EBS volume that was modified recently. Quorate waits until AWS allows the next " +
			"modification.",
	})

	Throttled = CodeWaitingForAWS.define("Throttled", message{
		actor:       AWS,
		text:        "AWS is throttling our calls: {why}",
		explanation: "The API rate limit of this account and region was exceeded.",
	})
)

// The code WaitingForSnapshot, and its message.
var (
	CodeWaitingForSnapshot = defineCode("WaitingForSnapshot", "AWS is taking a snapshot of an etcd volume.")

	WaitingForSnapshot = CodeWaitingForSnapshot.define("WaitingForSnapshot", message{
		actor:       AWS,
		text:        "AWS is taking a snapshot of {what}: {progress}",
		explanation: "Quorate takes a snapshot before it deletes an etcd volume or terminates a control-plane instance.",
	})
)
