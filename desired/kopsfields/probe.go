package kopsfields

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/desired/kopsbin"
	"github.com/quorate/quorate/desired/kopsspec"
)

// probeValues are tried in each field: a boolean, a string, and a mapping that no map of kops takes.
var probeValues = [...]string{`true`, `"?"`, `{"?":[[[[true]]]]}`}

var (
	// fieldName matches every field of kops. Other keys are unknown without asking, so no hostile text reaches kops.
	fieldName = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	// verdictLine is the warning of kops get clusters about a configuration that it cannot parse. It goes on with the next one.
	verdictLine = regexp.MustCompile(`error parsing \S*/(probe-\d+-\d)/config: (.*)`)
	// lastItem is the error about the item that follows the probe.
	lastItem   = regexp.MustCompile(`List\.items(\.\d+)? of type `)
	wantedType = regexp.MustCompile(` of type (\S+)$`)
	integer    = regexp.MustCompile(`^(int\d*|uint(8|16|32))$`)
)

// probe adds the types of the fields, which come parents first. One run of kops reads a state store with one folder for each
// field and value.
func probe(ctx context.Context, binary kopsbin.Binary, fields []kopsspec.Field, into kopsspec.Fields) error {
	documents := map[string]string{}
	for i, field := range fields {
		for j, value := range probeValues {
			if document, ok := probeDocument(field, value); ok {
				documents[probeName(i, j)] = document
			}
		}
	}
	verdicts, err := parseWithKops(ctx, binary, documents)
	if err != nil {
		return err
	}
	for i, field := range fields {
		typ := classify(verdicts[probeName(i, 0)], verdicts[probeName(i, 1)], verdicts[probeName(i, 2)])
		if last := field[len(field)-1]; typ == kopsspec.TypeNone && (last == kopsspec.EachItem || last == kopsspec.EachValue) {
			typ = kopsspec.TypeAny
		}
		into.Add(field, typ)
		if strings.HasSuffix(verdicts[probeName(i, 0)], " of type map[string]string") { // saves a run for labels and the like
			into.Add(append(slices.Clip(field), kopsspec.EachValue), "string")
		}
	}
	return nil
}

func probeName(field, value int) string { return fmt.Sprintf("probe-%d-%d", field, value) }

// probeDocument is a list of two items. The second is always wrong, so kops reports on each document, and never takes one for a
// cluster. It names only the first error.
func probeDocument(field kopsspec.Field, value string) (string, bool) {
	for _, step := range slices.Backward(field[1:]) {
		switch {
		case step == kopsspec.EachItem:
			value = "[" + value + "]"
		case step == kopsspec.EachValue:
			value = `{"?":` + value + "}"
		case fieldName.MatchString(step):
			value = `{"` + step + `":` + value + "}"
		default:
			return "", false
		}
	}
	return `{"apiVersion":"kops.k8s.io/v1alpha2","kind":"` + field[0] + `List","items":[` + value + `,true]}`, true
}

// parseWithKops returns kops's error about the first item of each document; empty if it has none.
func parseWithKops(ctx context.Context, binary kopsbin.Binary, documents map[string]string) (map[string]string, error) {
	verdicts := map[string]string{}
	if len(documents) == 0 {
		return verdicts, nil
	}
	workspace, err := binary.NewWorkspace()
	if err != nil {
		return nil, err
	}
	defer workspace.Close()
	for name, document := range documents {
		if err := workspace.Write("state/"+name+"/config", []byte(document)); err != nil {
			return nil, err
		}
	}
	out, err := workspace.Run(ctx, "get", "clusters", "--state=file://"+filepath.Join(workspace.Name(), "state")) // it finds none, and fails
	for _, match := range verdictLine.FindAllStringSubmatch(string(out.Stderr), -1) {
		if verdicts[match[1]] = match[2]; lastItem.MatchString(match[2]) {
			verdicts[match[1]] = ""
		}
	}
	if len(verdicts) != len(documents) {
		return nil, fmt.Errorf("kops reported on %d of %d documents: %w", len(verdicts), len(documents), cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return verdicts, nil
}

// classify tells the type of a field from kops's errors about the [probeValues].
func classify(ofBoolean, ofString, ofMapping string) string {
	wanted := func(verdict string) string {
		if match := wantedType.FindStringSubmatch(verdict); match != nil {
			return match[1]
		}
		return ""
	}
	switch typ := wanted(ofBoolean); {
	case ofBoolean == "" && ofString == "":
		return kopsspec.TypeNone
	case ofBoolean == "":
		return "bool"
	case strings.HasPrefix(ofBoolean, "quantities must match"):
		return "quantity"
	case ofString == "" && integer.MatchString(typ):
		return "intOrString"
	case ofString == "":
		return "string"
	case strings.Contains(ofString, "invalid duration"):
		return "duration"
	case wanted(ofString) != typ || typ == "": // it has a decoder of its own, as a timestamp does
		return kopsspec.TypeAny
	case integer.MatchString(typ), typ == "float64":
		return typ
	case strings.HasPrefix(typ, "[]"):
		return kopsspec.TypeList
	case ofMapping == "":
		return kopsspec.TypeObject
	case wanted(ofMapping) != typ:
		return kopsspec.TypeMap
	}
	return kopsspec.TypeAny
}

var jsonTag = regexp.MustCompile(`^([a-zA-Z][A-Za-z0-9_-]*)[",]`)

// fieldNames are the names in the json tags of a Go program, sorted: those of kops's fields, among thousands of others. They are
// only candidates for a suggestion, so a program that cannot be read has none.
func fieldNames(program string) []string {
	f, err := os.Open(program)
	if err != nil {
		return nil
	}
	defer f.Close()
	const blockBytes, overlapBytes = 1 << 20, 128
	names := map[string]bool{}
	block := make([]byte, blockBytes+overlapBytes)
	for offset := int64(0); err == nil; offset += blockBytes {
		var n int
		n, err = f.ReadAt(block, offset)
		for _, tag := range bytes.Split(block[:n], []byte(`json:"`))[1:] {
			if match := jsonTag.FindSubmatch(tag[:min(len(tag), overlapBytes)]); match != nil {
				names[string(match[1])] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}
