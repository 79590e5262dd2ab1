package desired

import (
	"strings"
	"testing"
)

// claimsOf returns the claims of a cluster with one instance group. spec and group are YAML fields for the spec of each.
func claimsOf(t *testing.T, name, spec, group string, shares ...string) Claims {
	t.Helper()
	text := "apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nmetadata: {name: " + name + "}\nspec: {" + spec + "}\n---\n" +
		"apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: nodes}\nspec: {" + group + "}\n"
	claims, found := StoredClaims("s3://state/"+name, []File{{Name: "config", Data: []byte(text)}})
	if !found {
		t.Fatalf("no cluster in %s", text)
	}
	claims.Shares = shares
	return claims
}

func TestClaimsConflict(t *testing.T) {
	const profile = `iam: {profile: "arn:aws:iam::1:instance-profile/team"}`
	prod := claimsOf(t, "prod", `serviceAccountIssuerDiscovery: {discoveryStore: "s3://oidc/prod"}, etcdClusters: [{name: main, backups: {backupStore: "s3://backups/prod/main"}}]`,
		profile+", securityGroupOverride: sg-1, externalLoadBalancers: [{targetGroupArn: shop}]")
	for _, c := range []struct{ spec, group, field string }{
		{``, ``, ""},
		{`configBase: "s3://state/prod2"`, ``, ""},
		{`serviceAccountIssuerDiscovery: {discoveryStore: "s3://oidc"}`, ``, ""},
		{`cloudLabels: {kubernetes.io/cluster/prod: shared}`, ``, ""},
		{`configBase: "s3://state/prod/"`, ``, "configBase"},
		{`configBase: "s3://state/prod/addons/dev"`, ``, "configBase"},
		{`configBase: "s3://state"`, ``, "configBase"},
		{`configBase: "s3://STATE//./%70rod"`, ``, "configBase"},
		{`configStore: "s3://state/prod"`, ``, "configStore"},
		{`keyStore: "s3://state/prod/pki"`, ``, "keyStore"},
		{`secretStore: "s3://backups/prod"`, ``, "secretStore"},
		{`etcdClusters: [{name: main, backups: {backupStore: "s3://backups/prod/main"}}]`, ``, "backupStore"},
		{`serviceAccountIssuerDiscovery: {discoveryStore: "s3://oidc/prod/"}`, ``, "discoveryStore"},
		{`masterPublicName: API.prod.`, ``, "masterPublicName"},
		{`topology: {bastion: {bastionPublicName: api.internal.prod}}`, ``, "bastionPublicName"},
		{`cloudLabels: {kubernetes.io/cluster/prod: owned}`, ``, "cloudLabels"},
		{``, `iam: {profile: "arn:aws:iam::1:instance-profile/a/Masters.prod"}`, "iam.profile"},
		{``, profile, "iam.profile"},
		{``, `securityGroupOverride: sg-1`, "securityGroupOverride"},
		{``, `externalLoadBalancers: [{targetGroupArn: shop}]`, "targetGroupArn"},
	} {
		conflict, found := FindConflict("dev", claimsOf(t, "dev", c.spec, c.group).Items, []Claims{prod})
		if found != (c.field != "") || !strings.Contains(conflict.Claim.Field, c.field) {
			t.Errorf("%s%s: got %+v, want a conflict at %q", c.spec, c.group, conflict, c.field)
		}
	}
}

func TestOnlyTheOwnerOfAStoreCanShareIt(t *testing.T) {
	const keys = `keyStore: "s3://state/prod/pki"`
	guest := claimsOf(t, "green", keys, "", "key-store=dev")
	for name, c := range map[string]struct {
		spec    string
		shares  []string
		allowed bool
	}{
		"shared with both":        {keys, []string{"key-store=green", "key-store=dev"}, true},
		"passed on by a guest":    {keys, []string{"key-store=green"}, false},
		"another kind is shared":  {keys, []string{"key-store=green", "secret-store=dev"}, false},
		"more than what's shared": {`keyStore: "s3://state/prod"`, []string{"key-store=green", "key-store=dev"}, false},
	} {
		_, found := FindConflict("dev", claimsOf(t, "dev", c.spec, "").Items, []Claims{guest, claimsOf(t, "prod", "", "", c.shares...)})
		if found == c.allowed {
			t.Errorf("%s: conflict found = %t, want the opposite", name, found)
		}
	}
}

func TestStoreURLCannotMatchOtherStoresInAnIAMPolicy(t *testing.T) {
	for _, store := range []string{"s3://state/pro*", "s3://state/%2a", "s3://state/${aws:userid}", "s3://state/.quorate/prod"} {
		if isStoreURL(store) {
			t.Errorf("isStoreURL(%s) = true, want false", store)
		}
	}
}
