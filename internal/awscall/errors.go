package awscall

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/internal/condition"
)

// Code returns AWS's error code, or "" if the error did not come from AWS.
func Code(err error) string {
	api, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		return ""
	}
	return api.ErrorCode()
}

// Message returns AWS's own message, or "" if the error did not come from AWS. Classify errors by it, and not by their whole text,
// which includes the names of resources and whatever callers have wrapped around it.
func Message(err error) string {
	api, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		return ""
	}
	return api.ErrorMessage()
}

var serverCodes = []string{"InternalError", "InternalFailure", "InternalServerError", "ServiceUnavailable", "Unavailable"}

// IsThrottled reports whether AWS rejected the call because of its rate limits.
func IsThrottled(err error) bool {
	_, ok := retry.DefaultThrottleErrorCodes[Code(err)]
	return ok
}

// IsRefusal reports whether AWS rejected the request itself, as opposed to a server error, throttling or bad credentials.
func IsRefusal(err error) bool {
	return !IsOutcomeUnknown(err) && !IsThrottled(err) && !IsCredentialsError(err)
}

var notFoundCodes = []string{"NoSuchEntity", "LoadBalancerNotFound", "TargetGroupNotFound", "ListenerNotFound",
	"NatGatewayNotFound", "InvalidKeyPair.NotFound",
	"InvalidLaunchTemplateId.VersionNotFound", "InvalidAMIID.Unavailable",
	"AWS.SimpleQueueService.NonExistentQueue", "QueueDoesNotExist", "ResourceNotFound", "NoSuchHostedZone",
	"VPCAssociationNotFound", "ParameterNotFound", "ParameterVersionNotFound", "InvalidVPCId",
	"SubnetNotFound", "AllocationIdNotFound",
	"NoSuchKey"}

// notFoundMessage matches Auto Scaling's messages for a missing group, lifecycle hook or warm pool. Auto Scaling uses the code
// ValidationError for almost every error.
var notFoundMessage = regexp.MustCompile(`not found|No (Lifecycle Hook|warm pool) found`)

// IsNotFound reports whether the error says that a resource does not exist. A new resource may only be invisible so far, because
// AWS's reads are eventually consistent.
func IsNotFound(err error) bool {
	code := Code(err)
	switch {
	case slices.Contains(notFoundCodes, code), strings.HasSuffix(code, ".NotFound"), strings.HasSuffix(code, "NotFoundException"):
		return true
	case code == "ValidationError" && notFoundMessage.MatchString(Message(err)):
		return true
	}
	return isInvalidChangeBatch(err, "but it was not found")
}

// isInvalidChangeBatch reports whether Route 53 rejected a change batch with a message that contains reason. Route 53 has no
// codes for these reasons, and puts the message in either of two fields.
func isInvalidChangeBatch(err error, reason string) bool {
	batchErr, ok := errors.AsType[*types.InvalidChangeBatch](err)
	if !ok {
		return false
	}

	messages := append(slices.Clone(batchErr.Messages), batchErr.ErrorMessage())
	return strings.Contains(strings.Join(messages, " "), reason)
}

var existsCodes = []string{"EntityAlreadyExists", "AlreadyExists", "InvalidGroup.Duplicate", "InvalidKeyPair.Duplicate",
	"InvalidLaunchTemplateName.AlreadyExistsException", "DuplicateLoadBalancerName", "DuplicateTargetGroupName",
	"DuplicateListener", "InvalidPermission.Duplicate", "InvalidSubnet.Conflict", "RouteAlreadyExists", "Resource.AlreadyAssociated",
	"ConflictingDomainExists", "QueueAlreadyExists", "QueueNameExists",
	"PreconditionFailed"} // from S3, for a write with If-None-Match

// IsAlreadyExists reports whether the resource that a call should create exists already, from an earlier call or another caller.
func IsAlreadyExists(err error) bool {
	return slices.Contains(existsCodes, Code(err)) || isInvalidChangeBatch(err, "but it already exists")
}

var busyCodes = []string{"DependencyViolation", "DeleteConflict", "ResourceInUse", "ResourceInUseFault", "VolumeInUse",
	"InvalidIPAddress.InUse", "ScalingActivityInProgress", "ResourceContention", "IncorrectState", "IncorrectInstanceState", "InvalidState",
	"OperationNotPermitted", "IncorrectModificationState", "VolumeModificationRateExceeded", "AuthFailure.InUse",
	"AWS.SimpleQueueService.QueueDeletedRecently", "QueueDeletedRecently", "ConcurrentModification", "ConcurrentModificationException",
	"ConditionalRequestConflict", "OperationAborted"}

type operationAndCode struct{ operation, code string }

// busyOverrides has the result of [IsResourceBusy] for the pairs of operation and error code that deviate from busyCodes.
var busyOverrides = map[operationAndCode]bool{
	// The address still belongs to a NAT gateway, which may be in the middle of its deletion.
	{operation: "ReleaseAddress", code: "AuthFailure"}: true,
	// The instance has termination protection, which a user must turn off.
	{operation: "TerminateInstances", code: "OperationNotPermitted"}: false,
}

// IsResourceBusy reports whether the call conflicts with the current state of a resource: for example, it still has dependents, or
// another change is in progress. Waiting, or another step of the plan, resolves such an error.
func IsResourceBusy(err error) bool {
	if op, ok := errors.AsType[*smithy.OperationError](err); ok {
		if busy, overridden := busyOverrides[operationAndCode{operation: op.Operation(), code: Code(err)}]; overridden {
			return busy
		}
	}

	// The batches of earlier calls count towards [awsapi.MaxAttachedBalancers] until Auto Scaling has finished with them.
	if Code(err) == "ValidationError" && strings.Contains(Message(err), "too many Load Balancers/Target Groups at once") {
		return true
	}
	return slices.Contains(busyCodes, Code(err)) || isInvalidChangeBatch(err, "do not match the current values")
}

// propagationMessage matches how EC2 and Auto Scaling reject an instance profile or a service-linked role that IAM has only
// just created.
var propagationMessage = regexp.MustCompile(
	`(?i)invalid IAM instance profile|has no associated IAM roles|when attempting to assume role \S+/aws-service-role/`)

// IsIAMPropagating reports whether the call failed because a change in IAM has not reached the called service yet. AWS has no error
// code for this.
func IsIAMPropagating(err error) bool {
	code := Code(err)
	return (code == "InvalidParameterValue" || code == "ValidationError") && propagationMessage.MatchString(Message(err))
}

// IsUnknownPrincipal reports whether IAM rejected a trust policy because a principal does not exist, or is not visible yet.
func IsUnknownPrincipal(err error) bool {
	return Code(err) == "MalformedPolicyDocument" && strings.Contains(Message(err), "Invalid principal")
}

// IsDeniedByOrganizations reports whether a service control policy, rather than the caller's own policy, denied the call.
func IsDeniedByOrganizations(err error) bool {
	_, denied := DeniedAction(err)
	return denied && strings.Contains(Message(err), "service control policy")
}

// IsDryRunSuccess reports whether EC2 says that a call with DryRun set would have succeeded.
func IsDryRunSuccess(err error) bool { return Code(err) == "DryRunOperation" }

var (
	deniedCodes = []string{"UnauthorizedOperation", "AccessDenied", "AccessDeniedException", "AuthorizationError", "UnauthorizedAccess",
		"Forbidden"} // from S3, if the response has no body
	badCredentialCodes = []string{"InvalidClientTokenId", "SignatureDoesNotMatch", "ExpiredToken", "ExpiredTokenException",
		"UnrecognizedClientException", "InvalidAccessKeyId"}
	deniedActionPattern = regexp.MustCompile(`to perform:? ([a-z0-9-]+:[A-Za-z]+)`) // STS omits the colon for a web identity
)

// DeniedAction reports whether IAM denied the call, and returns the missing action, such as "ec2:CreateVpc". The action comes from
// AWS's message, and may differ from the called operation. If the message names none, it is the operation's own action.
func DeniedAction(err error) (action string, denied bool) {
	if !slices.Contains(deniedCodes, Code(err)) {
		return "", false
	}

	if match := deniedActionPattern.FindStringSubmatch(Message(err)); match != nil {
		return match[1], true
	}
	if strings.Contains(Message(err), "not authorized to use launch template") { // Auto Scaling does not say which action
		return "ec2:RunInstances, ec2:CreateTags or iam:PassRole", true
	}
	if op, ok := errors.AsType[*smithy.OperationError](err); ok {
		return iamAction(op.Service(), op.Operation()), true
	}
	return "", true
}

// iamAction returns the IAM action for an SDK service ID and operation, such as "s3:GetObject" for S3's HeadObject.
func iamAction(service, operation string) string {
	service = strings.ToLower(strings.ReplaceAll(service, " ", ""))
	service = strings.TrimSuffix(service, "v2")
	if service == "eventbridge" {
		service = "events"
	}

	switch service + ":" + operation {
	case "s3:HeadObject":
		operation = "GetObject"
	case "s3:ListObjectsV2", "s3:HeadBucket":
		operation = "ListBucket"
	}
	return service + ":" + operation
}

// applyOnlyReads are the read-only actions that the policy for planning does not grant.
var applyOnlyReads = []string{"LookupEvents", "GetBucketVersioning", "GetLifecycleConfiguration"}

// AccessDeniedRemedy returns advice on how to fix denied IAM actions. It is short enough for a commit status.
func AccessDeniedRemedy(actions ...string) string {
	flag := "--plan"
	for _, action := range actions {
		_, operation, _ := strings.Cut(action, ":")
		switch {
		case strings.HasPrefix(operation, "AssumeRole"), operation == "TagSession": // quorate iam-policy never grants these
			return "check the role's ARN, its trust policy, and that the caller may assume it"
		case IsMutating(operation), slices.Contains(applyOnlyReads, operation):
			flag = "--apply"
		}
	}
	return "grant what quorate iam-policy " + flag + " prints"
}

// IsCredentialsError reports whether AWS rejected the credentials, or the SDK found none.
func IsCredentialsError(err error) bool {
	if Code(err) == "AuthFailure" { // EC2 also uses this code for resources of another account
		return !strings.Contains(Message(err), "to access the specified resource")
	}
	if slices.Contains(badCredentialCodes, Code(err)) {
		return true
	}

	// The SDK has no error type for a failure of its credential providers.
	text := err.Error()
	return strings.Contains(text, "get credentials") || strings.Contains(text, "failed to refresh cached credentials")
}

// LacksCredentials reports whether no provider has credentials. The SDK tries the instance metadata service last, so its failure means
// that all others were unset. err must not be nil.
func LacksCredentials(err error) bool { return strings.Contains(err.Error(), "no EC2 IMDS role found") }

// IsOutcomeUnknown reports whether a failed call may still have taken effect: there was no response, or a server error.
func IsOutcomeUnknown(err error) bool {
	if IsThrottled(err) {
		return false
	}
	api, ok := errors.AsType[smithy.APIError](err)
	return !ok || api.ErrorFault() == smithy.FaultServer || slices.Contains(serverCodes, api.ErrorCode())
}

// LostResponseError reports a call that may or may not have taken effect. The call is not retried. The next reconcile observes
// whether the resource exists.
type LostResponseError struct {
	Operation string
	Err       error
}

func (e *LostResponseError) Error() string {
	return lostResponseReason(e.Operation, e.Err.Error()).String()
}

func lostResponseReason(operation, why string) condition.Condition {
	return condition.Of(condition.AnswerLost, "operation", operation, "why", why)
}

func (e *LostResponseError) Unwrap() error { return e.Err }

// RetryableError tells the SDK not to send the call again.
func (e *LostResponseError) RetryableError() bool { return false }

// IsLostResponse reports whether err wraps a [LostResponseError]: the call may have taken effect, and was not retried.
func IsLostResponse(err error) bool {
	_, ok := errors.AsType[*LostResponseError](err)
	return ok
}

// IsOutage reports whether a call failed because a service of AWS cannot be reached, or has answered with a server error.
func IsOutage(err error) bool {
	if IsCredentialsError(err) {
		return false // the SDK may have failed to reach the instance metadata service
	}
	if _, isUnreachable := errors.AsType[*smithyhttp.RequestSendError](err); isUnreachable {
		return true
	}

	response, hasResponse := errors.AsType[*smithyhttp.ResponseError](err)
	return hasResponse && response.HTTPStatusCode() >= http.StatusInternalServerError
}
