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
		remedy:      "allow {action} (quorate iam-policy --apply)",
		explanation: "Without this permission the plan would fail partway through.",
	})
)

// The code CredentialsFailed, and its messages.
var (
	CodeCredentialsFailed = defineCode("CredentialsFailed", "Quorate has no valid AWS credentials. Give it some.")

	CredentialsFailed = CodeCredentialsFailed.define("CredentialsFailed", message{
		actor:       Operator,
		text:        "AWS credentials cannot be obtained: {why}",
		remedy:      "run aws sts get-caller-identity",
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
		explanation: "AWS, Kubernetes or a Git host refused a request, or cannot be reached.",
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
		actor:       AWS,
		text:        "{user} still uses it",
		explanation: "AWS cannot delete a resource that is in use. The dependent resource is deleted first.",
	})

	ContentUnknown = CodeWaitingForAWS.define("ContentUnknown", message{
		actor:       AWS,
		text:        "Quorate writes it in a later reconcile: {why}",
		explanation: "The boot configuration depends on an address that AWS has not assigned yet, or on keys that do not exist yet.",
	})

	NameRemembered = CodeWaitingForAWS.define("NameRemembered", message{
		actor:       AWS,
		text:        "until {time}, clients may have cached the address of the Classic load balancer",
		explanation: "DNS answers are cached for two minutes, so the old load balancer is kept for that long.",
	})

	TargetNotHealthy = CodeWaitingForAWS.define("TargetNotHealthy", message{
		actor: AWS,
		text:  "{balancer} does not report {instance} as healthy yet",
		explanation: "The DNS record is switched to the new load balancer when that has a healthy target, and every instance that " +
			"served behind the old one is healthy there. A listener moves to another target group when that has a working target.",
	})

	VolumeJustChanged = CodeWaitingForAWS.define("VolumeJustChanged", message{
		actor:       AWS,
		text:        "AWS allows four changes to a volume in {hours} hours, and none while the last one is unfinished",
		explanation: "EBS limits how often a volume is modified.",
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
