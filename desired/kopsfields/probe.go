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

	"github.com/quorate/quorate/desired/kopsspec"
	"github.com/quorate/quorate/internal/kopsbin"
)

// The indices of [probeValues].
const (
	boolProbe = iota
	stringProbe
	mappingProbe
)

// probeValues are tried in each field: a boolean, a string, and a mapping that is invalid for every map type of kops.
var probeValues = [...]string{
	boolProbe:    `true`,
	stringProbe:  `"?"`,
	mappingProbe: `{"?":[[[[true]]]]}`,
}

var (
	// fieldName matches every field name of kops. Other keys count as unknown without a probe, so no hostile text reaches kops.
	fieldName = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	// parseErrorLine matches the warning that kops get clusters prints for a config it cannot parse, before it continues with
	// the next one. It captures the probe's name and the error.
	parseErrorLine = regexp.MustCompile(`error parsing \S*/(probe-\d+-\d)/config: (.*)`)
	// sentinelItemError matches the error about the second, always invalid item of a [probeDocument].
	sentinelItemError = regexp.MustCompile(`List\.items(\.\d+)? of type `)
	wantedType        = regexp.MustCompile(` of type (\S+)$`)
	integerType       = regexp.MustCompile(`^(int\d*|uint(8|16|32))$`)
)

// probeFields runs kops once to find the types of the fields, and adds them to into. Parents must come before their children.
// kops reads a state store that has one folder for each combination of field and probe value.
func probeFields(ctx context.Context, binary kopsbin.Binary, fields []kopsspec.Field, into kopsspec.Fields) error {
	documents := map[string]string{}
	for i, field := range fields {
		for j, value := range probeValues {
			if document, ok := probeDocument(field, value); ok {
				documents[probeName(i, j)] = document
			}
		}
	}

	parseErrors, err := parseWithKops(ctx, binary, documents)
	if err != nil {
		return err
	}

	for i, field := range fields {
		boolError := parseErrors[probeName(i, boolProbe)]
		stringError := parseErrors[probeName(i, stringProbe)]
		mappingError := parseErrors[probeName(i, mappingProbe)]
		typ := inferType(boolError, stringError, mappingError)

		// An item of a list or map exists in any case, so one that accepts every probe has no particular type.
		last := field[len(field)-1]
		isItem := last == kopsspec.EachItem || last == kopsspec.EachValue
		if typ == kopsspec.TypeNone && isItem {
			typ = kopsspec.TypeAny
		}
		into.Add(field, typ)

		// This saves a run for labels and the like.
		if strings.HasSuffix(boolError, " of type map[string]string") {
			into.Add(append(slices.Clip(field), kopsspec.EachValue), "string")
		}
	}
	return nil
}

// probeName names a probe's folder after the indices of its field and its value. [parseErrorLine] finds it in kops's output.
func probeName(field, value int) string { return fmt.Sprintf("probe-%d-%d", field, value) }

// probeDocument returns a kops List of two items. The first sets the field to value. The second is always invalid, so that kops
// reports an error for every document and never accepts one as a cluster. kops reports only the first error. The result is
// false if the field has a key that kops cannot have.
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

// parseWithKops has kops parse the documents, and returns the error for the first item of each, by document name. The error is
// "" if that item is valid.
func parseWithKops(ctx context.Context, binary kopsbin.Binary, documents map[string]string) (map[string]string, error) {
	parseErrors := map[string]string{}
	if len(documents) == 0 {
		return parseErrors, nil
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

	// kops always fails here, because there is no valid cluster. Its error only matters if a document has gone unreported.
	out, runErr := workspace.Run(ctx, "get", "clusters", "--state=file://"+filepath.Join(workspace.Name(), "state"))
	for _, match := range parseErrorLine.FindAllStringSubmatch(string(out.Stderr), -1) {
		message := match[2]
		if sentinelItemError.MatchString(message) {
			message = ""
		}
		parseErrors[match[1]] = message
	}

	if len(parseErrors) != len(documents) {
		return nil, fmt.Errorf("kops reported on %d of %d documents: %w", len(parseErrors), len(documents), cmp.Or(runErr, io.ErrUnexpectedEOF))
	}
	return parseErrors, nil
}

// inferType derives the type of a field from kops's errors for the three [probeValues]. An empty error means that kops accepted
// the value.
func inferType(boolError, stringError, mappingError string) string {
	acceptsBool := boolError == ""
	acceptsString := stringError == ""
	goType := expectedGoType(boolError)

	switch {
	case acceptsBool && acceptsString: // kops ignores a field that it does not know, whatever its value
		return kopsspec.TypeNone
	case acceptsBool:
		return "bool"
	case strings.HasPrefix(boolError, "quantities must match"):
		return "quantity"
	case acceptsString && integerType.MatchString(goType): // IntOrString decodes whatever is not a string as an integer
		return "intOrString"
	case acceptsString:
		return "string"
	case strings.Contains(stringError, "invalid duration"):
		return "duration"
	case goType == "" || expectedGoType(stringError) != goType: // the type has a custom decoder, like a timestamp
		return kopsspec.TypeAny
	case integerType.MatchString(goType) || goType == "float64":
		return goType
	}
	return inferCompositeType(goType, mappingError)
}

// inferCompositeType tells lists, objects and maps apart, given the Go type of a field and kops's error for the probe mapping.
func inferCompositeType(goType, mappingError string) string {
	switch {
	case strings.HasPrefix(goType, "[]"):
		return kopsspec.TypeList
	case mappingError == "": // a struct ignores the probe's unknown key
		return kopsspec.TypeObject
	case expectedGoType(mappingError) != goType: // a map accepts the key, so the error is about the type of its values
		return kopsspec.TypeMap
	}
	return kopsspec.TypeAny
}

// expectedGoType returns the Go type at the end of a decoding error, as in "… of type int32", or "" if it names none.
func expectedGoType(message string) string {
	if match := wantedType.FindStringSubmatch(message); match != nil {
		return match[1]
	}
	return ""
}

// jsonTag captures the name at the start of the text that follows `json:"` in a struct tag.
var jsonTag = regexp.MustCompile(`^([a-zA-Z][A-Za-z0-9_-]*)[",]`)

// extractJSONTagNames returns the names in the json struct tags of a Go binary, sorted. For kops, they are its field names
// among thousands of others. They are only used for suggestions, so read errors are ignored.
func extractJSONTagNames(program string) []string {
	// The blocks overlap, so that a tag on the border between two is still read whole.
	const (
		blockBytes   = 1 << 20
		overlapBytes = 128
	)

	file, err := os.Open(program)
	if err != nil {
		return nil
	}
	defer file.Close()

	names := map[string]bool{}
	block := make([]byte, blockBytes+overlapBytes)
	for offset := int64(0); ; offset += blockBytes {
		// The last block is short, and comes with an error.
		n, err := file.ReadAt(block, offset)
		for _, tag := range bytes.Split(block[:n], []byte(`json:"`))[1:] {
			if match := jsonTag.FindSubmatch(tag[:min(len(tag), overlapBytes)]); match != nil {
				names[string(match[1])] = true
			}
		}
		if err != nil {
			return slices.Sorted(maps.Keys(names))
		}
	}
}
