package awsapi

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/smithy-go"
)

// Code is AWS's error code, or empty if the error did not come from AWS.
func Code(err error) string {
	api, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		return ""
	}
	return api.ErrorCode()
}

var serverCodes = codes("InternalError", "InternalFailure", "InternalServerError", "ServiceUnavailable", "Unavailable")

func codes(list ...string) map[string]bool {
	set := map[string]bool{}
	for _, c := range list {
		set[c] = true
	}
	return set
}

// Throttled reports that AWS refused the call because there were too many.
func Throttled(err error) bool {
	_, ok := retry.DefaultThrottleErrorCodes[Code(err)]
	return ok
}

var notFoundCodes = codes("NoSuchEntity", "LoadBalancerNotFound", "TargetGroupNotFound", "ListenerNotFound", "NatGatewayNotFound", "InvalidKeyPair.NotFound",
	"InvalidLaunchTemplateId.VersionNotFound", "InvalidAMIID.Unavailable",
	"AWS.SimpleQueueService.NonExistentQueue", "QueueDoesNotExist", "ResourceNotFound", "NoSuchHostedZone", "VPCAssociationNotFound", "ParameterNotFound", "ParameterVersionNotFound", "InvalidVPCId",
	"SubnetNotFound", "AllocationIdNotFound",
	"NoSuchKey")

// notFoundWords are how Auto Scaling, which has one code for almost everything, says
// that a group or a lifecycle hook is not there.
var notFoundWords = regexp.MustCompile(`not found|No Lifecycle Hook found`)

// NotFound reports that the thing asked for does not exist, or not yet: AWS's reads
// may lag behind its writes.
func NotFound(err error) bool {
	code := Code(err)
	return notFoundCodes[code] || strings.HasSuffix(code, ".NotFound") || strings.HasSuffix(code, "NotFoundException") ||
		(code == "ValidationError" && notFoundWords.MatchString(err.Error())) || refusedBatch(err, "but it was not found")
}

// refusedBatch reports that Route 53 refused a batch of changes for a reason. The
// reasons come in either of two places, and have no codes.
func refusedBatch(err error, reason string) bool {
	refused, ok := errors.AsType[*types.InvalidChangeBatch](err)
	return ok && strings.Contains(strings.Join(append(refused.Messages, refused.ErrorMessage()), " "), reason)
}

var existsCodes = codes("EntityAlreadyExists", "AlreadyExists", "InvalidGroup.Duplicate", "InvalidKeyPair.Duplicate",
	"InvalidLaunchTemplateName.AlreadyExistsException", "DuplicateLoadBalancerName", "DuplicateTargetGroupName",
	"DuplicateListener", "InvalidPermission.Duplicate", "InvalidSubnet.Conflict", "RouteAlreadyExists", "Resource.AlreadyAssociated",
	"ConflictingDomainExists", "QueueAlreadyExists", "QueueNameExists",
	"PreconditionFailed") // S3's, where an object must not be there yet

// AlreadyExists reports that what a call should create is there already: made by an earlier call, or by another caller.
func AlreadyExists(err error) bool {
	return existsCodes[Code(err)] || refusedBatch(err, "but it already exists")
}

var busyCodes = codes("DependencyViolation", "DeleteConflict", "ResourceInUse", "ResourceInUseFault", "VolumeInUse", "InvalidIPAddress.InUse",
	"ScalingActivityInProgress", "ResourceContention", "IncorrectState", "IncorrectInstanceState", "InvalidState", "OperationNotPermitted",
	"IncorrectModificationState", "VolumeModificationRateExceeded", "AuthFailure.InUse",
	"AWS.SimpleQueueService.QueueDeletedRecently", "QueueDeletedRecently", "ConcurrentModificationException",
	"ConditionalRequestConflict", "OperationAborted")

// otherwise are codes that mean something else for an operation than for the rest: whether to wait helps there.
var otherwise = map[[2]string]bool{
	// The address belongs to a NAT gateway, also while that is going.
	{"ReleaseAddress", "AuthFailure"}: true,
	// A user has protected the instance, and has to take that back.
	{"TerminateInstances", "OperationNotPermitted"}: false,
}

// Busy reports that something else must end first: a child must go, a state must
// settle. Time, or another step, repairs it.
func Busy(err error) bool {
	if op, called := errors.AsType[*smithy.OperationError](err); called {
		if busy, special := otherwise[[2]string{op.Operation(), Code(err)}]; special {
			return busy
		}
	}
	return busyCodes[Code(err)] || refusedBatch(err, "do not match the current values")
}

// propagationWords are how EC2 and Auto Scaling refuse an instance profile or a service-linked role that IAM has only just created.
var propagationWords = regexp.MustCompile(`(?i)invalid IAM instance profile|has no associated IAM roles|when attempting to assume role \S+/aws-service-role/`)

// Propagating reports that another service does not know yet what IAM has. AWS has no error code for that.
func Propagating(err error) bool {
	code := Code(err)
	return (code == "InvalidParameterValue" || code == "ValidationError") && propagationWords.MatchString(err.Error())
}

// UnknownPrincipal reports that IAM refused a trust policy because it does not know a principal, or not yet.
func UnknownPrincipal(err error) bool {
	return Code(err) == "MalformedPolicyDocument" && strings.Contains(err.Error(), "Invalid principal")
}

// DeniedByOrganizations reports that a service control policy, and not a policy of the caller, denied the call.
func DeniedByOrganizations(err error) bool {
	_, denied := Denied(err)
	return denied && strings.Contains(err.Error(), "service control policy")
}

// DryRunPassed reports that EC2 would have carried out a call whose input says DryRun.
func DryRunPassed(err error) bool { return Code(err) == "DryRunOperation" }

var (
	deniedCodes = []string{"UnauthorizedOperation", "AccessDenied", "AccessDeniedException", "AuthorizationError", "UnauthorizedAccess",
		"Forbidden"} // S3's where an answer has no body
	credCodes   = []string{"InvalidClientTokenId", "SignatureDoesNotMatch", "ExpiredToken", "ExpiredTokenException", "UnrecognizedClientException", "InvalidAccessKeyId"}
	missingWord = regexp.MustCompile(`to perform: ([a-z0-9-]+:[A-Za-z]+)`)
)

// Denied reports that IAM refused the call, and which action is missing, such as "ec2:CreateVpc". AWS's message names
// it, which may be another one than that of the call: where it does not, it is that of the operation.
func Denied(err error) (action string, denied bool) {
	if !slices.Contains(deniedCodes, Code(err)) {
		return "", false
	}
	if named := missingWord.FindStringSubmatch(err.Error()); named != nil {
		return named[1], true
	}
	if strings.Contains(err.Error(), "not authorized to use launch template") { // Auto Scaling says no more
		return "ec2:RunInstances, ec2:CreateTags or iam:PassRole", true
	}
	if op, ok := errors.AsType[*smithy.OperationError](err); ok {
		return actionOf(op.Service(), op.Operation()), true
	}
	return "", true
}

// actionOf is how IAM calls an operation of a service that the SDK calls so.
func actionOf(service, operation string) string {
	service = strings.TrimSuffix(strings.ToLower(strings.ReplaceAll(service, " ", "")), "v2")
	switch service + ":" + operation {
	case "s3:HeadObject":
		operation = "GetObject"
	case "s3:ListObjectsV2", "s3:HeadBucket":
		operation = "ListBucket"
	}
	if service == "eventbridge" {
		service = "events"
	}
	return service + ":" + operation
}

// Remedy is what to do about actions that were denied. It is short, so that a commit status has room for it.
func Remedy(actions ...string) string {
	use := "--plan"
	for _, action := range actions {
		switch _, operation, _ := strings.Cut(action, ":"); {
		case operation == "AssumeRole": // no policy that iam-policy prints has it
			return "check the role's ARN, its trust policy, and that the caller may assume it"
		case Mutating(operation) || operation == "LookupEvents":
			use = "--apply"
		}
	}
	return "grant what quorate iam-policy " + use + " prints"
}

// BadCredentials reports that AWS does not accept who we say we are, or that no
// credentials were found at all.
func BadCredentials(err error) bool {
	if Code(err) == "AuthFailure" { // EC2 says so, too, of things that belong to another owner
		return !strings.Contains(err.Error(), "to access the specified resource")
	}
	return slices.Contains(credCodes, Code(err)) || strings.Contains(err.Error(), "get credentials") ||
		strings.Contains(err.Error(), "failed to refresh cached credentials")
}

// LostAnswer reports that a call that is sent once may have worked although its answer never came.
func LostAnswer(err error) bool {
	_, ok := errors.AsType[*LostAnswerError](err)
	return ok
}
