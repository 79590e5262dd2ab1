//go:build integration

package kops

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/kopsbin"
)

func TestRemovingTheLastOwnObjectIsASecurityFindingOnce(t *testing.T) {
	const mapping = "---\napiVersion: iamauthenticator.k8s.aws/v1alpha1\nkind: IAMIdentityMapping\nmetadata: {name: admin}\n"
	s := stage{kops: kopsbin.DefaultVersion}
	w := s.start(t)
	manifest := generateManifest(t, w, oneZone+" "+public+" --networking=cilium "+noDNS)
	s.manifest = manifest + mapping
	s.applyWithQuorate(t, w, readWritesPage(t))

	s.manifest = manifest
	reconcileOnce := s.newOperator(t, w, "")
	if found := reconcileOnce().Planned.Plan.Security; len(found) != 1 || !strings.HasPrefix(found[0].Summary, "Access stays") {
		t.Errorf("security findings = %+v, want that the access stays", found)
	}

	// Otherwise every later commit would need a security approval.
	if kept := reconcileOnce().Planned.Plan.Kept; len(kept) > 0 {
		t.Errorf("the next plan keeps %+v, want nothing", kept)
	}
}
