package awssim

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// EnforceIAM turns on IAM authorization for all later calls. Users get the given policies, which are concatenated JSON documents. A
// caller that has assumed a role gets the policies of that role. Permissions boundaries are not checked.
func (r *Region) EnforceIAM(documents []byte) error {
	permissions, err := parsePolicy(documents)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.userPolicy = permissions
	return nil
}

// permissionsOfKey returns the policy statements that apply to an access key.
func (w *world) permissionsOfKey(keyID string) (policy, error) {
	session, isRole := strings.CutPrefix(w.region.principals[keyID], strings.Replace(w.iamARN("assumed-role/"), ":iam:", ":sts:", 1))
	if !isRole || w.region.userPolicy == nil {
		return w.region.userPolicy, nil
	}
	name, _, _ := strings.Cut(session, "/")
	return w.permissionsOfRole(name)
}

func (w *world) permissionsOfRole(name string) (policy, error) {
	r, err := w.role(name)
	if err != nil {
		return nil, err
	}
	var permissions policy
	documents := slices.Collect(maps.Values(r.InlinePolicies))
	for _, arn := range r.Attached {
		documents = append(documents, cmp.Or(w.Policies[arn], awsPolicies[arn]))
	}
	for _, document := range documents {
		if document == "" { // a managed policy that the simulator does not know
			continue
		}
		read, err := parsePolicy([]byte(document))
		if err != nil {
			return nil, err
		}
		permissions = append(permissions, read...)
	}
	return permissions, nil
}

// awsPolicies holds the AWS managed policies that the simulator knows, by ARN.
var awsPolicies = map[string]string{
	"arn:aws:iam::aws:policy/AdministratorAccess": `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}`,
}

// iamServicePrefixes maps a service's signing name to its IAM prefix, where the two differ.
var iamServicePrefixes = map[string]string{"monitoring": "cloudwatch"}

// s3Actions maps an S3 operation to its IAM action, where the two differ.
var s3Actions = map[string]string{
	"ListBuckets": "ListAllMyBuckets", "HeadBucket": "ListBucket", "ListObjectsV2": "ListBucket", "HeadObject": "GetObject", "DeleteObjects": "DeleteObject",
	"GetBucketEncryption": "GetEncryptionConfiguration", "DeletePublicAccessBlock": "PutBucketPublicAccessBlock",
	"GetBucketLifecycleConfiguration": "GetLifecycleConfiguration", "PutBucketLifecycleConfiguration": "PutLifecycleConfiguration",
}

// authorizeCall checks the current call against IAM, including the actions that AWS performs on the caller's behalf.
func (w *world) authorizeCall(input any) error {
	call := w.region.currentCall
	if w.region.userPolicy == nil && w.region.denied == nil && !w.hasSCP(SCPRequireIMDSv2) || call.Operation == "GetCallerIdentity" {
		return nil
	}
	permissions, err := w.permissionsOfKey(call.KeyID)
	if err != nil {
		return err
	}
	service, operation, in := cmp.Or(iamServicePrefixes[call.Service], call.Service), call.Operation, requestAttributesOf(input)
	requests := w.ec2AccessRequests(operation, in)
	if service != "ec2" {
		requests = w.serviceAccessRequests(service, operation, in)
	}
	if err := w.checkAccess(permissions, append(requests, w.dependentAccessRequests(service, operation, in)...)); err != nil {
		return err
	}
	if data, launches, err := w.launchRequestedBy(input); launches && err == nil {
		return cmp.Or(w.authorizeLaunch(permissions, service, data), w.checkIMDSv2(service, data.launchTemplateData))
	}
	return nil
}

// serviceAccessRequests returns the access requests for a call to a service other than EC2.
func (w *world) serviceAccessRequests(service, operation string, in requestAttributes) (list []accessRequest) {
	action := service + ":" + operation
	if renamed := s3Actions[operation]; service == "s3" && renamed != "" {
		action = "s3:" + renamed
	}
	targets := w.resourcesOf(service, operation, in)
	if len(targets) == 0 || service == "autoscaling" && strings.HasPrefix(operation, "Describe") {
		targets = []iamResource{{arn: "*"}}
	}
	for _, t := range targets {
		q := w.newAccessRequest(action, t)
		if operation == "LookupEvents" {
			q.context["aws:requestedregion"] = []string{w.region.currentCall.Region}
		}
		if operation == "ChangeResourceRecordSets" {
			for _, name := range in.values["Name"] {
				key := "route53:changeresourcerecordsetsnormalizedrecordnames"
				q.context[key] = append(q.context[key], strings.TrimSuffix(strings.ToLower(name), "."))
			}
		}
		list = append(list, q)
		if tagging := tagOnCreateActions[action]; tagging != "" && in.tags[""] != nil {
			list = append(list, w.newAccessRequest(tagging, t, "elasticloadbalancing:createaction", operation))
		}
	}
	return list
}

// checkAccess returns nil if every request is allowed. Otherwise its error names the first denied action, as AWS does.
func (w *world) checkAccess(permissions policy, requests []accessRequest) error {
	for _, q := range requests {
		if allowed, why := w.evaluateAccess(permissions, q); !allowed {
			return accessDeniedError(w.region.currentCall.Service, w.region.principal(w.region.currentCall.KeyID), q.action, q.resource, why)
		}
	}
	return nil
}

// evaluateAccess reports whether an action is allowed, and the reason if it is not. An action that SetDenied denies is denied to
// all callers. Any other action is allowed unless Enforce was called and the caller's policies do not allow it.
func (w *world) evaluateAccess(permissions policy, q accessRequest) (allowed bool, why string) {
	service, operation, _ := strings.Cut(q.action, ":")
	if w.region.denied != nil && w.region.denied(Call{Service: service, Operation: operation}) {
		return false, "with an explicit deny in an identity-based policy"
	}
	allowed, why = permissions.evaluate(q)
	return allowed || w.region.userPolicy == nil, why
}

// accessDeniedError returns a service's error for a call that IAM denies. Only EC2 adds an encoded message, which authorized
// callers can read with sts:DecodeAuthorizationMessage.
func accessDeniedError(service, who, action, resource, why string) *apiError {
	sentence := "User: " + who + " is not authorized to perform: " + action + " on resource: " + resource + " " + why
	if service == "ec2" {
		return refuseStatus(http.StatusForbidden, "UnauthorizedOperation",
			"You are not authorized to perform this operation. %s. Encoded authorization failure message: c2ltdWxhdGVk", sentence)
	}
	return refuseStatus(http.StatusForbidden, "AccessDenied", "%s", sentence)
}
