//go:build integration

package rendering_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/framework/rendertest"
)

func TestKopsSaysWhichVersionsItDeprecates(t *testing.T) {
	renderer := newRenderer(t, rendertest.Config().Cache, fakeChecksum)
	for version, want := range map[string]string{"v1.31.2": "1.33.0", "v1.34.2": ""} {
		request := exampleRequest()
		request.Sketch = true
		request.Manifests[0] = strings.Replace(request.Manifests[0], "v1.34.2", version, 1)

		if got := render(t, renderer, request).DeprecatedBefore; got != want {
			t.Errorf("for %s, DeprecatedBefore = %q, want %q", version, got, want)
		}
	}
}

func TestTheExpiryOfEachCAIsRead(t *testing.T) {
	renderer := newRenderer(t, rendertest.Config().Cache, fakeChecksum)
	request := exampleRequest()
	if found := render(t, renderer, request).Authorities; len(found) > 0 {
		t.Errorf("a new cluster has the CAs %v", found)
	}

	request.Generate = []string{"pki/private/kubernetes-ca/keyset.yaml", "pki/private/service-account/keyset.yaml"}
	keys, err := renderer.Keys(t.Context(), "", request)
	if err != nil {
		t.Fatal(err)
	}
	request.Generate, request.Store = nil, maps.Clone(keys)

	found := render(t, renderer, request).Authorities
	expiries := found["kubernetes-ca"]
	if len(found) != 1 || len(expiries) != 1 || time.Until(expiries[0]) < 9*365*24*time.Hour {
		t.Errorf("Authorities = %v, want only kubernetes-ca, with ten years", found)
	}
}
