package review

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/diff/security"
	"github.com/quorate/quorate/sync/reconcile/planning"
	"github.com/quorate/quorate/test/framework/sketchtest"
)

// The real kops says what its defaults are. A value that is free must also leave every launch template as it is.
func TestADefaultOfKopsIsNoSecurityChange(t *testing.T) {
	plain := clusterManifest("one.example.com")
	inCluster := func(fields string) string {
		return strings.Replace(plain, "  networkCIDR:", fields+"\n  networkCIDR:", 1)
	}
	inGroup := func(fields string) string {
		return strings.Replace(plain, "  role: Node\n", "  role: Node\n"+fields+"\n", 1)
	}

	compare := func(t *testing.T, base, merged string) (findings []security.Finding, changesTemplate bool) {
		t.Helper()
		merge := planning.Merge{Base: new(sketchtest.Cluster(t, base)), Result: sketchtest.Cluster(t, merged)}
		plan, _, err := planning.Planner{Kops: previewingKops{sketchtest.New(t)}}.CompareCommits(t.Context(), merge)
		if err != nil {
			t.Fatal(err)
		}

		for _, change := range plan.Changes {
			changesTemplate = changesTemplate || change.ChangesTemplateVersion()
		}
		return plan.Security, changesTemplate
	}

	for name, written := range map[string]string{
		"of the Cluster": inCluster("  kubeAPIServer: {anonymousAuth: false, authorizationMode: 'Node,RBAC'}\n  kubeDNS: {provider: CoreDNS}"),
		"of a group": inGroup("  instanceMetadata: {httpTokens: required, httpPutResponseHopLimit: 1}\n" +
			"  rootVolumeEncryption: true\n  associatePublicIp: true"),
	} {
		t.Run(name, func(t *testing.T) {
			if findings, changesTemplate := compare(t, plain, written); len(findings) > 0 || changesTemplate {
				t.Errorf("writing them out has the findings %+v; a template changes: %t", findings, changesTemplate)
			}
			if findings, _ := compare(t, written, plain); len(findings) > 0 {
				t.Errorf("removing them has the findings %+v", findings)
			}
		})
	}

	if findings, _ := compare(t, plain, inCluster("  kubeAPIServer: {anonymousAuth: true}")); len(findings) != 1 {
		t.Errorf("another value than the default has the findings %+v, want one", findings)
	}
}
