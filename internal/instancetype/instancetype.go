// Package instancetype describes EC2 instance types from a built-in table.
//
// Start with [Find]. The table, types.csv, is a copy of AWS's data, so that manifests can be checked without access to AWS. Its
// first lines say when and where it was fetched. `make instance-types` updates it.
package instancetype

import (
	_ "embed"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// A Type describes one EC2 instance type.
type Type struct {
	Name string
	// Architectures are sorted, and use AWS's names: "arm64", "i386", "x86_64", and "arm64_mac" or "x86_64_mac" for types that
	// only run macOS.
	Architectures []string
	VCPUs         int
	MemoryMiB     int
	// GPUs counts graphics processors; other accelerators are not counted.
	GPUs int
	// Nitro is true for types on the Nitro hypervisor, and for bare metal types, which have no hypervisor.
	Nitro     bool
	BareMetal bool
	// Burstable types earn CPU credits while they idle.
	Burstable bool
	// Interfaces is the maximum number of network interfaces. AddressesEach is the maximum number of private IPv4 addresses per
	// interface.
	Interfaces    int
	AddressesEach int
	// Disks is the number of instance store volumes.
	Disks int
}

// SupportsArchitecture reports whether the type can boot an image of the given architecture.
func (t Type) SupportsArchitecture(architecture string) bool {
	return slices.Contains(t.Architectures, architecture)
}

//go:embed types.csv
var typesCSV string

// loadTypes parses types.csv once, and returns its types sorted by name.
var loadTypes = sync.OnceValue(func() []Type {
	var types []Type
	for line := range strings.Lines(typesCSV) {
		if strings.HasPrefix(line, "#") || strings.HasPrefix(line, Columns[0]+",") {
			continue
		}
		t, err := parseLine(strings.TrimSpace(line))
		if err != nil {
			panic("types.csv is part of this program: " + err.Error())
		}
		types = append(types, t)
	}

	slices.SortFunc(types, func(a, b Type) int { return strings.Compare(a.Name, b.Name) })
	return types
})

// All lists every type, sorted by name.
func All() iter.Seq[Type] { return slices.Values(loadTypes()) }

// Find returns the type with a name such as "m5.large", and reports whether the table has it.
func Find(name string) (Type, bool) {
	i, found := slices.BinarySearchFunc(loadTypes(), name, func(t Type, name string) int { return strings.Compare(t.Name, name) })
	if !found {
		return Type{}, false
	}
	return loadTypes()[i], true
}

// Columns are the columns of types.csv, whose lines [Type.Line] writes.
var Columns = []string{
	"type",
	"architectures",
	"vcpus",
	"memory-mib",
	"gpus",
	"nitro",
	"bare-metal",
	"burstable",
	"interfaces",
	"addresses-each",
	"disks",
}

// Line formats the type as a line of types.csv, without a newline.
func (t Type) Line() string {
	return strings.Join([]string{
		t.Name,
		strings.Join(t.Architectures, " "),
		strconv.Itoa(t.VCPUs),
		strconv.Itoa(t.MemoryMiB),
		strconv.Itoa(t.GPUs),
		formatBool(t.Nitro),
		formatBool(t.BareMetal),
		formatBool(t.Burstable),
		strconv.Itoa(t.Interfaces),
		strconv.Itoa(t.AddressesEach),
		strconv.Itoa(t.Disks),
	}, ",")
}

func formatBool(b bool) string {
	if b {
		return "1"
	}
	return "0"
}

// parseLine is the inverse of [Type.Line].
func parseLine(line string) (Type, error) {
	// Sscanln splits at spaces, so those between the architectures become plus signs first.
	words := strings.NewReplacer(" ", "+", ",", " ").Replace(line)

	var t Type
	var architectures string
	_, err := fmt.Sscanln(words,
		&t.Name, &architectures, &t.VCPUs, &t.MemoryMiB, &t.GPUs,
		&t.Nitro, &t.BareMetal, &t.Burstable,
		&t.Interfaces, &t.AddressesEach, &t.Disks)
	if err != nil {
		return Type{}, fmt.Errorf("parse the line %q: %w", line, err)
	}

	t.Architectures = strings.Split(architectures, "+")
	return t, nil
}
