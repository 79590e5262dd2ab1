package instancetype

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestTypesMatchAWSDocumentation(t *testing.T) {
	for _, want := range []Type{
		{Name: "m5.large", Architectures: []string{"x86_64"}, VCPUs: 2, MemoryMiB: 8192, Nitro: true, Interfaces: 3, AddressesEach: 10},
		{Name: "t4g.nano", Architectures: []string{"arm64"}, VCPUs: 2, MemoryMiB: 512, Nitro: true, Burstable: true, Interfaces: 2, AddressesEach: 2},
		{Name: "g4dn.12xlarge", Architectures: []string{"x86_64"}, VCPUs: 48, MemoryMiB: 196608, GPUs: 4, Nitro: true, Interfaces: 8, AddressesEach: 30, Disks: 1},
		{Name: "c6g.metal", Architectures: []string{"arm64"}, VCPUs: 64, MemoryMiB: 131072, Nitro: true, BareMetal: true, Interfaces: 15, AddressesEach: 50},
		{Name: "t2.medium", Architectures: []string{"i386", "x86_64"}, VCPUs: 2, MemoryMiB: 4096, Burstable: true, Interfaces: 3, AddressesEach: 6},
	} {
		got, found := Find(want.Name)
		if d := cmp.Diff(want, got); !found || d != "" {
			t.Errorf("%s: found = %v; diff (-want +got):\n%s", want.Name, found, d)
		}
	}
}

func TestCSVHeaderNamesItsSource(t *testing.T) {
	header, _, _ := strings.Cut(typesCSV, "\n"+Columns[0])
	for _, word := range []string{"regions sell", " on 20", "make instance-types"} {
		if !strings.Contains(header, word) {
			t.Errorf("the header %q does not contain %q", header, word)
		}
	}
}

func TestEveryCSVLineRoundTrips(t *testing.T) {
	_, lines, _ := strings.Cut(typesCSV, strings.Join(Columns, ",")+"\n")
	var formatted strings.Builder
	for typ := range All() {
		formatted.WriteString(typ.Line() + "\n")
		if len(typ.Architectures) == 0 || typ.VCPUs < 1 || typ.MemoryMiB < 1 {
			t.Errorf("instance type without architecture, vCPUs or memory: %+v", typ)
		}
	}
	if d := cmp.Diff(lines, formatted.String()); d != "" {
		t.Errorf("formatted lines differ from the CSV (-want +got):\n%s", d)
	}
}

func TestNamesAreSortedForLookup(t *testing.T) {
	if !slices.IsSortedFunc(slices.Collect(All()), func(a, b Type) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("the names are not sorted")
	}
	if _, found := Find("m5.tiny"); found {
		t.Error("found a type that does not exist")
	}
}
