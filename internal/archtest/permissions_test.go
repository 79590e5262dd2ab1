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

// callers are the packages that call AWS. Fetching list prices is left out: any credentials will do for that.
var callers = []string{"actual", "actual/history", "actual/inventory", "actual/vitals", "apply/node", "apply/resource", "sync/access", "internal/awsapi", "internal/kopsstore", "apply/preflight"}

// implied are what AWS asks for besides the actions of the calls: an Auto Scaling group starts instances in the name of
// who made it, the first one of an account, like the first load balancer, makes a role of AWS's own, and EC2 uses keys
// for who has a volume encrypted. A write with an ACL is two actions. The first load balancer also reads the account's attributes,
// and a network load balancer the security groups of its VPC.
var implied = []string{
	"ec2:DescribeAccountAttributes", "ec2:GetSecurityGroupsForVpc", "ec2:RunInstances", "iam:CreateServiceLinkedRole", "iam:PassRole", "s3:PutObjectAcl",
	"kms:CreateGrant", "kms:Decrypt", "kms:DescribeKey", "kms:GenerateDataKeyWithoutPlaintext",
}

// iamService is how IAM calls a service whose package of the SDK has another name.
var iamService = map[string]string{"elasticloadbalancingv2": "elasticloadbalancing", "eventbridge": "events"}

// iamAction is how IAM calls an action that is not named like its call.
var iamAction = map[string]string{
	"s3:ListObjectsV2": "s3:ListBucket", "s3:HeadBucket": "s3:ListBucket", "s3:HeadObject": "s3:GetObject",
	"s3:GetBucketLifecycleConfiguration": "s3:GetLifecycleConfiguration",
}

// actions are those of the calls that the files of a package make: none can be made without naming its input.
func actions(t *testing.T, pkg string) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for _, file := range sources(t, pkg) {
		services := services(file)
		for sel := range inputs(file) {
			action := services[fmt.Sprint(sel.X)] + ":" + strings.TrimSuffix(sel.Sel.Name, "Input")
			if renamed, ok := iamAction[action]; ok {
				action = renamed
			}
			found[action] = true
		}
	}
	return found
}

// sdk is where the SDK has its services.
const sdk = "github.com/aws/aws-sdk-go-v2/service/"

// services are IAM's names of the services that a file imports, by its own names for them.
func services(file *ast.File) map[string]string {
	found := map[string]string{}
	for _, spec := range file.Imports {
		imported, _ := strconv.Unquote(spec.Path.Value)
		if service, ok := strings.CutPrefix(imported, sdk); ok {
			name := path.Base(service)
			if spec.Name != nil {
				name = spec.Name.Name
			}
			if called, ok := iamService[service]; ok {
				service = called
			}
			found[name] = service
		}
	}
	return found
}

// granted are the actions of policies.
func granted(t *testing.T, policies func(permissions.Scope) ([]permissions.Document, error)) map[string]bool {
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

func TestThePoliciesHaveEveryActionThatIsCalledAndNoOther(t *testing.T) {
	called := map[string]bool{}
	for _, pkg := range callers {
		maps.Copy(called, actions(t, pkg))
	}
	for _, action := range implied {
		called[action] = true
	}
	plan, apply := granted(t, permissions.Plan), granted(t, permissions.Apply)
	for _, action := range slices.Sorted(maps.Keys(called)) {
		service, _, _ := strings.Cut(action, ":")
		if !apply[action] && service != "sts" { // everybody may ask who he is
			t.Errorf("%s is called, and internal/permissions does not grant it", action)
		}
	}
	for _, action := range slices.Sorted(maps.Keys(apply)) {
		if !called[action] {
			t.Errorf("%s is granted, and nobody calls it", action)
		}
	}
	for action := range plan {
		if _, call, _ := strings.Cut(action, ":"); !isRead(call) {
			t.Errorf("%s is granted to those who only look", action)
		}
	}
}
