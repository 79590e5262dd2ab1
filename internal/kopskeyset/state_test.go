package kopskeyset

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
)

// newPair returns a pair whose certificate has the serial number.
func newPair(t *testing.T, id string, serial int64) Pair {
	t.Helper()

	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(serial)}
	certificate, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return Pair{ID: id, Public: encodeCertificate(certificate)}
}

func encodeCertificate(der []byte) string {
	return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestDescribeFindsTheStepOfARotation(t *testing.T) {
	first, second, third := newPair(t, "99", 99), newPair(t, "100", 100), newPair(t, "101", 101)
	distrusted := first
	distrusted.Distrusted = "2026-01-02T03:04:05Z"

	for _, c := range []struct {
		name, primary string
		pairs         []Pair
		wantVersion   string
		// wantLast is empty if the keyset was never rotated.
		wantLast, wantNext Step
	}{
		{name: "never rotated", primary: "99", pairs: []Pair{first}, wantVersion: "99+", wantNext: Add},
		{name: "added", primary: "99", pairs: []Pair{second, first}, wantVersion: "99+100", wantLast: Add, wantNext: Promote},
		{name: "added twice", primary: "99", pairs: []Pair{first, third, second}, wantVersion: "99+101", wantLast: Add, wantNext: Promote},
		{name: "promoted", primary: "100", pairs: []Pair{first, second}, wantVersion: "100+-99", wantLast: Promote, wantNext: Distrust},
		{name: "distrusted", primary: "100", pairs: []Pair{distrusted, second}, wantVersion: "100+", wantLast: Distrust, wantNext: Add},
		{
			name: "added before the oldest is distrusted", primary: "100", pairs: []Pair{first, second, third},
			wantVersion: "100+101-99", wantLast: Add, wantNext: Promote,
		},
		{
			name: "a pair without a certificate", primary: "100", pairs: []Pair{{ID: "99"}, second},
			wantVersion: "100+", wantLast: Distrust, wantNext: Add,
		},
		{
			name: "a user's newer certificate with a low ID", primary: "100", pairs: []Pair{newPair(t, "0", 200), second},
			wantVersion: "100+", wantLast: Distrust, wantNext: Add,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			state, err := Describe(KubernetesCA, New(KubernetesCA, c.primary, c.pairs))
			if err != nil {
				t.Fatal(err)
			}

			if got := state.Version(); got != c.wantVersion {
				t.Errorf("Version() = %q, want %q", got, c.wantVersion)
			}
			if got := state.NextStep(); got != c.wantNext {
				t.Errorf("NextStep() = %q, want %q", got, c.wantNext)
			}

			var last Step
			if state.WasRotated {
				last = state.LastStep()
			}
			if last != c.wantLast {
				t.Errorf("last step = %q, want %q", last, c.wantLast)
			}
		})
	}
}

func TestDescribeRejectsADamagedKeyset(t *testing.T) {
	distrusted := newPair(t, "1", 1)
	distrusted.Distrusted = "2026-01-02T03:04:05Z"

	for _, c := range []struct {
		name      string
		pair      Pair
		wantError string
	}{
		{name: "the primary is missing", pair: newPair(t, "2", 2), wantError: "no certificate under its primaryId"},
		{name: "the primary is distrusted", pair: distrusted, wantError: "no certificate under its primaryId"},
		{name: "not base64", pair: Pair{ID: "1", Public: "?"}, wantError: "certificate 1 is not base64"},
		{name: "not PEM", pair: Pair{ID: "1", Public: "AAAA"}, wantError: "certificate 1 is not PEM"},
		{name: "no certificate", pair: Pair{ID: "1", Public: encodeCertificate([]byte("text"))}, wantError: "parse certificate 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Describe(KubernetesCA, New(KubernetesCA, "1", []Pair{c.pair}))
			if err == nil || !strings.Contains(err.Error(), c.wantError) {
				t.Errorf("error = %v, want one with %q", err, c.wantError)
			}
		})
	}
}

func TestKeysetsAreClassifiedByName(t *testing.T) {
	for name, want := range map[string]struct{ isRotatable, reachesWorkers bool }{
		KubernetesCA:             {isRotatable: true, reachesWorkers: true},
		"etcd-clients-ca-cilium": {isRotatable: true, reachesWorkers: true},
		"etcd-manager-ca-main":   {isRotatable: true},
		ServiceAccount:           {isRotatable: true},
		"kubelet":                {},
		"old/kubernetes-ca":      {},
	} {
		t.Run(name, func(t *testing.T) {
			if got := IsRotatable(name); got != want.isRotatable {
				t.Errorf("IsRotatable() = %t, want %t", got, want.isRotatable)
			}
			if got := ReachesWorkers(name); got != want.reachesWorkers {
				t.Errorf("ReachesWorkers() = %t, want %t", got, want.reachesWorkers)
			}
		})
	}
}
