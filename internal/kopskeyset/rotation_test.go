package kopskeyset

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRequestCovers(t *testing.T) {
	for _, c := range []struct {
		name    string
		request Request
		want    bool
	}{
		{name: "no request"},
		{name: "all keysets", request: Request{Value: "2026"}, want: true},
		{name: "this keyset", request: Request{Value: "2026", Keysets: []string{ServiceAccount, KubernetesCA}}, want: true},
		{name: "another keyset", request: Request{Value: "2026", Keysets: []string{ServiceAccount}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := c.request.Covers(KubernetesCA); got != c.want {
				t.Errorf("Covers() = %t, want %t", got, c.want)
			}
		})
	}
}

func TestNewWriteRecordsTheVersionOfEachKeyset(t *testing.T) {
	write := NewWrite(Promote, []State{
		{Name: ServiceAccount, Primary: Key{ID: "1"}, Staged: Key{ID: "2"}},
		{Name: KubernetesCA, Primary: Key{ID: "3"}, Staged: Key{ID: "4"}},
	})

	want := Write{Step: Promote, From: map[string]string{ServiceAccount: "1+2", KubernetesCA: "3+4"}}
	if diff := cmp.Diff(want, write); diff != "" {
		t.Errorf("write (-want +got):\n%s", diff)
	}
	if NewWrite(Promote, nil).IsSet() {
		t.Error("a write without keysets is set")
	}
}
