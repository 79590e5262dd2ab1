package archtest

import (
	"fmt"
	"go/ast"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/permissions"
)

// awsCallers are the packages that call AWS. hack/prices is omitted, because it does not run with Quorate's roles.
var awsCallers = []string{"actual/discovery", "actual/history", "apply/node", "apply/resource", "sync/access", "internal/awsapi", "internal/kopsstore", "apply/preflight"}

// impliedActions are the IAM actions that AWS requires in addition to those of the calls themselves:
//
//   - An Auto Scaling group launches instances on behalf of its creator.
//   - The first group and the first load balancer of an account each create a service-linked role.
//   - The first load balancer also reads the account's attributes.
//   - A network load balancer reads the security groups of its VPC.
//   - Service Quotas reads the quotas of load balancers on behalf of its caller.
//   - EC2 uses KMS keys on behalf of the caller that requests an encrypted volume.
//   - An S3 write with an ACL needs two actions.
var impliedActions = []string{
	"ec2:DescribeAccountAttributes", "ec2:GetSecurityGroupsForVpc", "ec2:RunInstances", "iam:CreateServiceLinkedRole", "iam:PassRole", "s3:PutObjectAcl",
	"elasticloadbalancing:DescribeAccountLimits", "kms:CreateGrant", "kms:Decrypt", "kms:DescribeKey", "kms:GenerateDataKeyWithoutPlaintext",
}

// iamService maps the name of an SDK package to IAM's name for the service, where the two differ.
var iamService = map[string]string{"elasticloadbalancingv2": "elasticloadbalancing", "eventbridge": "events"}

// iamAction maps a call to its IAM action, where the two names differ.
var iamAction = map[string]string{
	"s3:ListObjectsV2": "s3:ListBucket", "s3:HeadBucket": "s3:ListBucket", "s3:HeadObject": "s3:GetObject",
	"s3:GetBucketLifecycleConfiguration": "s3:GetLifecycleConfiguration",
}

// calledActions returns the IAM actions of the AWS calls that a package makes. It finds the calls by their input types.
func calledActions(t *testing.T, pkg string) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for _, file := range parseSources(t, pkg) {
		services := importedServices(file)
		for sel := range sdkInputs(file) {
			action := services[fmt.Sprint(sel.X)] + ":" + strings.TrimSuffix(sel.Sel.Name, "Input")
			if renamed, ok := iamAction[action]; ok {
				action = renamed
			}
			found[action] = true
		}
	}
	return found
}

// sdkServicePrefix starts the import path of every service package of the AWS SDK.
const sdkServicePrefix = "github.com/aws/aws-sdk-go-v2/service/"

// importedServices maps the local name of each SDK service package that a file imports to IAM's name for the service.
func importedServices(file *ast.File) map[string]string {
	found := map[string]string{}
	for _, spec := range file.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value)
		if service, ok := strings.CutPrefix(imported, sdkServicePrefix); ok {
			name := path.Base(service)
			if spec.Name != nil {
				name = spec.Name.Name
			}
			if iamName, ok := iamService[service]; ok {
				service = iamName
			}
			found[name] = service
		}
	}
	return found
}

// grantedActions returns the set of actions in the generated policies.
func grantedActions(t *testing.T, policies func(permissions.Scope) ([]permissions.Document, error)) map[string]bool {
	t.Helper()
	documents, err := policies(permissions.Scope{Clusters: []permissions.Cluster{{}, {DiscoveryStore: "s3://public/a"}}})
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	for _, d := range documents {
		for _, s := range d.Statement {
			for _, action := range s.Action {
				all[action] = true
			}
		}
	}
	return all
}

func TestPoliciesGrantExactlyTheCalledActions(t *testing.T) {
	called := map[string]bool{}
	for _, pkg := range awsCallers {
		maps.Copy(called, calledActions(t, pkg))
	}
	for _, action := range impliedActions {
		called[action] = true
	}
	plan, apply := grantedActions(t, permissions.Plan), grantedActions(t, permissions.Apply)
	for _, action := range slices.Sorted(maps.Keys(called)) {
		service, _, _ := strings.Cut(action, ":")
		if !apply[action] && service != "sts" { // the STS calls need no grant in these policies
			t.Errorf("%s is called, but internal/permissions does not grant it", action)
		}
	}
	for _, action := range slices.Sorted(maps.Keys(apply)) {
		if !called[action] {
			t.Errorf("%s is granted, but never called", action)
		}
	}
	for action := range plan {
		if _, call, _ := strings.Cut(action, ":"); !isReadOnlyCall(call) {
			t.Errorf("%s is granted by the plan policy, which must be read-only", action)
		}
	}
}
