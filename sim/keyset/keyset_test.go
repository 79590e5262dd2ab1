package keyset

import (
	"crypto/x509"
	"strings"
	"testing"
)

func TestKeysetRoundTripsAndSignsWithRequestedKey(t *testing.T) {
	original, err := New("etcd-clients-ca")
	if err != nil {
		t.Fatal(err)
	}
	if err := original.Rotate(); err != nil {
		t.Fatal(err)
	}
	parsed, err := Parse(original.YAML())
	if err != nil {
		t.Fatal(err)
	}
	if parsed.Name != original.Name || parsed.Primary != original.Keys[1].ID || len(parsed.Keys) != 2 {
		t.Fatalf("parsed keyset %s has primary key %s and %d keys, want the original name and 2 keys with the newer one primary", parsed.Name, parsed.Primary, len(parsed.Keys))
	}
	old, err := parsed.Key(original.Keys[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := old.Issue(Subject{Name: "etcd-a", Names: []string{"etcd-a", "", "127.0.0.1"}, Usages: Both})
	if err != nil {
		t.Fatal(err)
	}
	issued, err := pair.TLS()
	if err != nil {
		t.Fatal(err)
	}
	for name, trusted := range map[string]bool{"etcd-a": true, "127.0.0.1": true, "172.20.1.5": false} {
		_, err := issued.Leaf.Verify(x509.VerifyOptions{DNSName: name, Roots: Pool(parsed.Trusted()), KeyUsages: Client})
		if (err == nil) != trusted {
			t.Errorf("verifying for %s: error = %v, want success only for the names in the certificate", name, err)
		}
	}
	if err := issued.Leaf.CheckSignatureFrom(original.Keys[0].Certificate); err != nil {
		t.Error(err)
	}
}

func TestUnknownKeyIDIsAnError(t *testing.T) {
	k, err := New("kubernetes-ca")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k.Key("1"); err == nil || !strings.Contains(err.Error(), "kubernetes-ca has no key 1") {
		t.Error(err)
	}
}

func TestParseErrorsDoNotLeakKeyMaterial(t *testing.T) {
	for name, text := range map[string]string{
		"no YAML":       "\tsecret",
		"another kind":  "kind: Cluster\nsecret: 1",
		"no base64":     "kind: Keyset\nspec:\n  keys:\n  - id: \"7\"\n    privateMaterial: secret!",
		"no PEM inside": "kind: Keyset\nspec:\n  keys:\n  - id: \"7\"\n    privateMaterial: c2VjcmV0\n    publicMaterial: c2VjcmV0",
	} {
		if _, err := Parse([]byte(text)); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: error = %v, want an error that does not quote the document", name, err)
		}
	}
}
