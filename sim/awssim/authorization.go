package awssim

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Enforce holds all callers to IAM from now on: users to these policies, one JSON document after another, and who
// has assumed a role to what the role may. Permissions boundaries are not checked.
func (r *Region) Enforce(documents []byte) error {
	rights, err := readPolicy(documents)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rights = rights
	return nil
}

// rightsOf is what the holder of a key may do.
func (w *world) rightsOf(keyID string) (policy, error) {
	session, isRole := strings.CutPrefix(w.region.principals[keyID], strings.Replace(w.iamARN("assumed-role/"), ":iam:", ":sts:", 1))
	if !isRole || w.region.rights == nil {
		return w.region.rights, nil
	}
	name, _, _ := strings.Cut(session, "/")
	return w.rightsOfRole(name)
}

func (w *world) rightsOfRole(name string) (policy, error) {
	r, err := w.role(name)
	if err != nil {
		return nil, err
	}
	var rights policy
	documents := slices.Collect(maps.Values(r.InlinePolicies))
	for _, arn := range r.Attached {
		documents = append(documents, cmp.Or(w.Policies[arn], awsPolicies[arn]))
	}
	for _, document := range documents {
		if document == "" { // one that somebody else has made
			continue
		}
		read, err := readPolicy([]byte(document))
		if err != nil {
			return nil, err
		}
		rights = append(rights, read...)
	}
	return rights, nil
}

// awsPolicies are those of AWS's own managed policies that are known here.
var awsPolicies = map[string]string{
	"arn:aws:iam::aws:policy/AdministratorAccess": `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}`,
}

// iamNames are the services that IAM calls otherwise than signatures do.
var iamNames = map[string]string{"monitoring": "cloudwatch"}

// s3Actions are the actions of S3 that are not called like their operation.
var s3Actions = map[string]string{
	"ListBuckets": "ListAllMyBuckets", "HeadBucket": "ListBucket", "ListObjectsV2": "ListBucket", "HeadObject": "GetObject", "DeleteObjects": "DeleteObject",
	"GetBucketEncryption": "GetEncryptionConfiguration", "DeletePublicAccessBlock": "PutBucketPublicAccessBlock",
	"GetBucketLifecycleConfiguration": "GetLifecycleConfiguration", "PutBucketLifecycleConfiguration": "PutLifecycleConfiguration",
}

// permit asks IAM about a call, and about what AWS does in the caller's name along the way.
func (w *world) permit(input any) error {
	call := w.region.calling
	if w.region.rights == nil && w.region.denied == nil && !w.hasSCP(SCPRequireIMDSv2) || call.Operation == "GetCallerIdentity" {
		return nil
	}
	rights, err := w.rightsOf(call.KeyID)
	if err != nil {
		return err
	}
	service, operation, in := cmp.Or(iamNames[call.Service], call.Service), call.Operation, requestOf(input)
	questions := w.ec2Questions(operation, in)
	if service != "ec2" {
		questions = w.questions(service, operation, in)
	}
	if err := w.refusal(rights, append(questions, w.along(service, operation, in)...)); err != nil {
		return err
	}
	if data, launches, err := w.asksToLaunch(input); launches && err == nil {
		return cmp.Or(w.mayLaunch(rights, service, data), w.checkIMDSv2(service, data.launchTemplateData))
	}
	return nil
}

// questions are those about a call to another service than EC2.
func (w *world) questions(service, operation string, in request) (list []question) {
	action := service + ":" + operation
	if renamed := s3Actions[operation]; service == "s3" && renamed != "" {
		action = "s3:" + renamed
	}
	targets := w.named(service, operation, in)
	if len(targets) == 0 || service == "autoscaling" && strings.HasPrefix(operation, "Describe") {
		targets = []subject{{arn: "*"}}
	}
	for _, t := range targets {
		q := w.ask(action, t)
		if operation == "ChangeResourceRecordSets" {
			for _, name := range in.values["Name"] {
				key := "route53:changeresourcerecordsetsnormalizedrecordnames"
				q.context[key] = append(q.context[key], strings.TrimSuffix(strings.ToLower(name), "."))
			}
		}
		list = append(list, q)
		if tagging := taggedOnCreation[action]; tagging != "" && in.tags[""] != nil {
			list = append(list, w.ask(tagging, t, "elasticloadbalancing:createaction", operation))
		}
	}
	return list
}

// refusal is nil if all is allowed, and else names the first thing that is not, as AWS does.
func (w *world) refusal(rights policy, questions []question) error {
	for _, q := range questions {
		if allowed, why := w.verdict(rights, q); !allowed {
			return deniedCall(w.region.calling.Service, w.region.principal(w.region.calling.KeyID), q.action, q.resource, why)
		}
	}
	return nil
}

// verdict is that of the caller's policies, where they are enforced, unless the action is denied to everybody.
func (w *world) verdict(rights policy, q question) (allowed bool, why string) {
	service, operation, _ := strings.Cut(q.action, ":")
	if w.region.denied != nil && w.region.denied(Call{Service: service, Operation: operation}) {
		return false, "with an explicit deny in an identity-based policy"
	}
	allowed, why = rights.verdict(q)
	return allowed || w.region.rights == nil, why
}

// deniedCall is a service's refusal of a call that IAM does not allow. Only EC2 keeps some of it in a code, which
// sts:DecodeAuthorizationMessage reads to those who may know.
func deniedCall(service, who, action, resource, why string) *apiError {
	sentence := "User: " + who + " is not authorized to perform: " + action + " on resource: " + resource + " " + why
	if service == "ec2" {
		return refuseStatus(http.StatusForbidden, "UnauthorizedOperation",
			"You are not authorized to perform this operation. %s. Encoded authorization failure message: c2ltdWxhdGVk", sentence)
	}
	return refuseStatus(http.StatusForbidden, "AccessDenied", "%s", sentence)
}
