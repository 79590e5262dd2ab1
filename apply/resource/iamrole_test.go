package resource

import (
	"net/url"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/awscall"
	"github.com/quorate/quorate/internal/topology"
)

const (
	someBoundary = "arn:aws:iam::123456789012:policy/boundary"
	otherPolicy  = `{"Statement":[{"Action":"s3:GetObject","Effect":"Allow","Resource":"*"}],"Version":"2012-10-17"}`
)

func TestRoleIsCreatedUpdatedAndDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.createManagedPolicies(t, "boundary", "first", "second")
		want := aRole()
		want.ManagedPolicies, want.PermissionsBoundary = []string{managedPolicyARN("first")}, someBoundary
		w.create(t, want)
		w.create(t, want)
		wantRole(t, w, want)

		want.TrustPolicy = `{"Statement":[{"Action":"sts:AssumeRole","Effect":"Allow","Principal":{"Service":"ssm.amazonaws.com"}}],"Version":"2012-10-17"}`
		want.InlinePolicies = []topology.InlinePolicy{{Name: "additional." + want.Name, Document: otherPolicy}, {Name: want.Name, Document: otherPolicy}}
		want.ManagedPolicies, want.PermissionsBoundary = []string{managedPolicyARN("second")}, ""
		want.Tags = want.Tags.With(topology.Tags{"team": "blue"})
		w.update(t, want)
		wantRole(t, w, want)

		want.InlinePolicies, want.ManagedPolicies, want.PermissionsBoundary, want.Tags = nil, nil, someBoundary, aRole().Tags
		w.update(t, want)
		wantRole(t, w, want)

		w.remove(t, want)
		wantNoRole(t, w)
	})
}

// A user has added policies that the plan does not know about.
func TestRoleIsDeletedWithUnknownPolicies(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.createManagedPolicies(t, "first")
		withExtraPolicies := aRole()
		withExtraPolicies.ManagedPolicies = []string{managedPolicyARN("first")}
		withExtraPolicies.InlinePolicies = append(withExtraPolicies.InlinePolicies, topology.InlinePolicy{Name: "by-hand", Document: otherPolicy})
		w.create(t, withExtraPolicies)
		w.remove(t, aRole())
		wantNoRole(t, w)
	})
}

func TestPartiallyCreatedRoleIsCompleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		w.createManagedPolicies(t, "first")
		want := aRole()
		want.ManagedPolicies = []string{managedPolicyARN("first")}
		w.createWithLostResponse(t, "CreateRole", want)
		wantRole(t, w, want)
		w.remove(t, want)
		w.createWithLostResponse(t, "PutRolePolicy", want)
		wantRole(t, w, want)
	})
}

func TestForeignRoleIsNotAdopted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, w *world) {
		foreign := aRole()
		foreign.Tags, foreign.InlinePolicies = topology.Tags{"team": "red"}, nil
		w.create(t, foreign)
		if err := w.tryCreate(t, aRole()); err == nil {
			t.Error("create adopted a foreign role, want an error")
		}
		wantRole(t, w, foreign)
	})
}

func managedPolicyARN(name string) string { return "arn:aws:iam::123456789012:policy/" + name }

// createManagedPolicies creates managed policies in moto, as a user would. The simulator accepts any policy ARN.
func (w *world) createManagedPolicies(t *testing.T, names ...string) {
	t.Helper()
	if w.simulated {
		return
	}
	for _, name := range names {
		_, err := w.env.clients.IAM.CreatePolicy(t.Context(), &iam.CreatePolicyInput{PolicyName: aws.String(name), PolicyDocument: aws.String(otherPolicy)})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func wantNoRole(t *testing.T, w *world) {
	t.Helper()
	_, err := w.env.clients.IAM.GetRole(t.Context(), &iam.GetRoleInput{RoleName: aws.String(aRole().Name)})
	if !awscall.IsNotFound(err) {
		t.Errorf("GetRole returned error %v, want not found", err)
	}
}

// wantRole checks that the role in IAM matches want.
func wantRole(t *testing.T, w *world, want topology.IAMRole) {
	t.Helper()
	api, name := w.env.clients.IAM, aws.String(want.Name)
	out, err := api.GetRole(t.Context(), &iam.GetRoleInput{RoleName: name})
	if err != nil {
		t.Fatal(err)
	}
	got := topology.IAMRole{Name: want.Name, TrustPolicy: policyText(t, out.Role.AssumeRolePolicyDocument), Tags: tagsOfIAM(out.Role.Tags), Ownership: want.Ownership}
	if b := out.Role.PermissionsBoundary; b != nil {
		got.PermissionsBoundary = aws.ToString(b.PermissionsBoundaryArn)
	}
	attached, err := api.ListAttachedRolePolicies(t.Context(), &iam.ListAttachedRolePoliciesInput{RoleName: name})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range attached.AttachedPolicies {
		got.ManagedPolicies = append(got.ManagedPolicies, aws.ToString(p.PolicyArn))
	}
	inline, err := api.ListRolePolicies(t.Context(), &iam.ListRolePoliciesInput{RoleName: name})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range inline.PolicyNames {
		document, err := api.GetRolePolicy(t.Context(), &iam.GetRolePolicyInput{RoleName: name, PolicyName: aws.String(p)})
		if err != nil {
			t.Fatal(err)
		}
		got.InlinePolicies = append(got.InlinePolicies, topology.InlinePolicy{Name: p, Document: policyText(t, document.PolicyDocument)})
	}
	byName := cmpopts.SortSlices(func(a, b topology.InlinePolicy) bool { return a.Name < b.Name })
	if diff := cmp.Diff(want, got, byName, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("role (-want +got):\n%s", diff)
	}
}

// policyText returns the canonical form of a policy document, which IAM returns URL-encoded.
func policyText(t *testing.T, document *string) string {
	t.Helper()
	plain, err := url.QueryUnescape(aws.ToString(document))
	if err != nil {
		t.Fatal(err)
	}
	canonical, err := topology.CanonicalPolicy(plain)
	if err != nil {
		t.Fatal(err)
	}
	return canonical
}

func tagsOfIAM(list []iamtypes.Tag) topology.Tags {
	tags := topology.Tags{}
	for _, t := range list {
		tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
	}
	return tags
}
