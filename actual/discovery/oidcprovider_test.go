package discovery_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/actual"
	"github.com/quorate/quorate/actual/discovery"
	"github.com/quorate/quorate/internal/topology"
)

func (w *world) createOIDCProvider(issuer string, tags topology.Tags) (arn string) {
	w.t.Helper()
	out := must[*iam.CreateOpenIDConnectProviderOutput](w)(w.IAM.CreateOpenIDConnectProvider(w.t.Context(), &iam.CreateOpenIDConnectProviderInput{
		Url: &issuer, ClientIDList: []string{"sts.example.com", "amazonaws.com"}, Tags: iamTags(tags),
		ThumbprintList: []string{"a9d53002e97e00e043244f3d170d6f4c414104fd", "9e99a48a9960b14926bb7f3b02e22da2b0ab7280"},
	}))
	return *out.OpenIDConnectProviderArn
}

func (w *world) createServiceAccountRole(name, provider string, tags topology.Tags) {
	w.t.Helper()
	must[*iam.CreateRoleOutput](w)(w.IAM.CreateRole(w.t.Context(), &iam.CreateRoleInput{
		RoleName: &name, Tags: iamTags(tags), AssumeRolePolicyDocument: aws.String(
			`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Federated":"` + provider + `"},"Action":["sts:AssumeRoleWithWebIdentity"]}]}`),
	}))
}

func withNamedInManifest(refs ...topology.Ref) func(*discovery.Scope) {
	return func(s *discovery.Scope) { s.NamedInManifest = append(s.NamedInManifest, refs...) }
}

func refStrings(s actual.State) []string {
	var list []string
	for ref := range s.Topology.All() {
		list = append(list, ref.String())
	}
	return list
}

func TestTrustPolicyRefersToOIDCProviderByReference(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		const issuer, name = "https://issuer.example.com/" + cluster, "a.b.sa." + cluster
		arn := w.createOIDCProvider(issuer, baseTags(cluster))
		w.createServiceAccountRole(name, arn, baseTags(name))
		state := w.observe(withNamedInManifest(topology.OIDCProviderRef(issuer), topology.Ref{Kind: topology.KindIAMRole, Name: name}))
		want, err := topology.New(
			topology.OIDCProvider{
				Issuer: issuer, ClientIDs: []string{"amazonaws.com", "sts.example.com"},
				Thumbprints: []string{"9e99a48a9960b14926bb7f3b02e22da2b0ab7280", "a9d53002e97e00e043244f3d170d6f4c414104fd"},
				Tags:        baseTags(cluster), Ownership: topology.Owned,
			},
			topology.IAMRole{
				Name: name, Provider: topology.OIDCProviderRef(issuer), Tags: baseTags(name), Ownership: topology.Owned,
				TrustPolicy: `{"Statement":[{"Action":"sts:AssumeRoleWithWebIdentity","Effect":"Allow","Principal":{"Federated":"oidc-provider/issuer.example.com/` + cluster + `"}}],"Version":"2012-10-17"}`,
			},
		)
		if err != nil {
			t.Fatal(err)
		}
		if got, wanted := formatState(t, state), formatState(t, actual.State{Topology: want}); string(got) != string(wanted) {
			t.Error(cmp.Diff(strings.Split(string(wanted), "\n"), strings.Split(string(got), "\n")))
		}
		if got := state.Bindings[topology.OIDCProviderRef(issuer)]; got != arn {
			t.Errorf("the provider is bound to %q, want %q", got, arn)
		}
	})
}

// The manifest no longer has the provider or any of the roles.
func TestServiceAccountRolesNotInManifestAreFound(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		arn := w.createOIDCProvider("https://issuer.example.com/"+cluster, baseTags(cluster))
		w.createOIDCProvider("https://issuer.example.com/other.example.com", topology.BaseTags("other.example.com", "other.example.com"))
		long := topology.IAMName("an-account-with-a-very-long-name.a-namespace.sa." + cluster)
		for _, name := range []string{"a.b.sa." + cluster, long} {
			w.createServiceAccountRole(name, arn, baseTags(name))
		}
		w.createServiceAccountRole("c.d.sa."+cluster, arn, topology.Tags{"team": "red"})
		w.createServiceAccountRole("a.b.sa.other."+cluster, arn, baseTags("x"))
		w.createRole("by-hand", baseTags("by-hand"), nil)
		want := []string{"oidc-provider/issuer.example.com/" + cluster, "iam-role/a.b.sa." + cluster, "iam-role/" + long}
		state := w.observe()
		if diff := cmp.Diff(want, refStrings(state)); diff != "" {
			t.Error(diff)
		}
		role, _ := topology.Find[topology.IAMRole](state.Topology, topology.Ref{Kind: topology.KindIAMRole, Name: long})
		if role.Provider.Name != "issuer.example.com/"+cluster {
			t.Errorf("the role's provider is %v, want the cluster's", role.Provider)
		}
	})
}

func TestForeignOIDCProviderWithDesiredIssuerIsLeftover(t *testing.T) {
	onSimulatorAndMoto(t, func(t *testing.T, w *world) {
		arn := w.createOIDCProvider("https://issuer.example.com/k", topology.Tags{"team": "red"})
		state := w.observe(withNamedInManifest(topology.OIDCProviderRef("https://issuer.example.com/k")))
		if len(state.Leftovers) != 1 || state.Leftovers[0].ID != arn || state.Topology.Len() > 0 {
			t.Errorf("got leftovers %v and resources %v, want only the provider as a leftover", state.Leftovers, refStrings(state))
		}
	})
}

// ListRoles is slow, so it is called only for clusters that have an OIDC provider.
func TestAClusterWithoutProviderDoesNotListRoles(t *testing.T) {
	w := newSimulatorWorld(t)
	w.createOIDCProvider("https://issuer.example.com/other", nil)
	w.observe()
	for operation := range w.calls.ByOperation() {
		if strings.Contains(operation, "ListRoles") || strings.Contains(operation, "GetOpenIDConnectProvider") {
			t.Errorf("%s was called for a cluster without an OIDC provider", operation)
		}
	}
}
