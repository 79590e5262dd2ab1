//go:build integration

package kops

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/diff/addons"
	"github.com/quorate/quorate/internal/kopsbin"
	"github.com/quorate/quorate/internal/topology"
	"github.com/quorate/quorate/test/framework/kopstest"
	"github.com/quorate/quorate/test/framework/testsize"
)

func TestRemovingTheLastOwnObjectAndAMappingRevokesTheirAccess(t *testing.T) {
	testsize.Extended(t)
	const (
		binding = "---\napiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRoleBinding\nmetadata: {name: admin}\n"
		mapping = "{arn: 'arn:aws:iam::123456789012:role/Developer', username: developer, groups: [developers]}"
	)
	withMappings := func(manifest string, count int) string {
		mappings := strings.Join(slices.Repeat([]string{mapping}, count), ", ")
		return applyEdits(t, manifest, []edit{{"Cluster", "authentication: {aws: {backendMode: CRD, identityMappings: [" + mappings + "]}}"}})
	}

	s := stage{kops: kopsbin.DefaultVersion}
	w := s.start(t)
	manifest := generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS)
	s.manifest = withMappings(manifest, 2) + binding
	s.applyWithQuorate(t, w, readWritesPage(t))

	s.manifest = withMappings(manifest, 1)
	reconcileOnce := s.newOperator(t, w, "")
	reconcileOnce()

	// Otherwise every later commit would need a security approval.
	if next := reconcileOnce().Planned.Plan; len(next.Security) > 0 || next.Change(addons.ChannelRef).Want != nil {
		t.Errorf("the next plan has the findings %+v and the changes %+v, want neither", next.Security, next.Changes)
	}

	stored := readStore(t, w, kopstest.Bucket)
	var revoked []string
	for _, entry := range addons.ParseChannel(topology.StoreFile{Content: stored[topology.BootstrapChannel]}) {
		for _, rule := range entry.Revocations() {
			revoked = append(revoked, rule.Kind+" "+rule.FieldSelector)
		}
		if entry.Name == addons.OwnObjects && strings.Contains(stored[entry.Path()], "ClusterRoleBinding") {
			t.Error("the addon still has the binding, so the control plane would not prune it")
		}
	}

	slices.Sort(revoked)
	want := []string{"ClusterRoleBinding metadata.name=admin", "IAMIdentityMapping metadata.name=iam-identity-mapping-1"}
	if !slices.Equal(revoked, want) {
		t.Errorf("the channel revokes %q, want %q", revoked, want)
	}
}
