package manifest_test

import (
	"testing"

	"github.com/quorate/quorate/diff/manifest"
	"github.com/quorate/quorate/test/framework/difftest"
)

func TestTheDigestOfEditsHasTheirValuesAndNothingElse(t *testing.T) {
	digest := func(before, after string) string {
		return manifest.Digest(manifest.Edits(manifest.Set{Documents: []string{difftest.WithSpec(t, difftest.SecuredCluster, before)}}, manifest.Set{Documents: []string{difftest.WithSpec(t, difftest.SecuredCluster, after)}})...)
	}
	approved := digest("channel: a", "channel: a, kubeAPIServer: {oidcClientSecret: one}")

	for name, c := range map[string]struct {
		before, after string
		wantSame      bool
	}{
		"both sides have got another edit": {before: "channel: b", after: "channel: b, kubeAPIServer: {oidcClientSecret: one}", wantSame: true},
		"a secret has another value":       {before: "channel: a", after: "channel: a, kubeAPIServer: {oidcClientSecret: two}"},
		"a key without a value is added":   {before: "channel: a", after: "channel: a, kubeAPIServer: {oidcClientSecret: one, a: null}"},
		"a further field is edited":        {before: "channel: b", after: "channel: a, kubeAPIServer: {oidcClientSecret: one}"},
		"another value is overwritten":     {before: "kubeAPIServer: {oidcClientSecret: two}", after: "kubeAPIServer: {oidcClientSecret: one}"},
	} {
		if isSame := digest(c.before, c.after) == approved; isSame != c.wantSame {
			t.Errorf("%s: the digest stays the same: %t, want %t", name, isSame, c.wantSame)
		}
	}
}
