package signature

import (
	"flag"
	"reflect"
	"testing"

	"github.com/quorate/quorate/sim/doctest"
)

var update = flag.Bool("update", false, "rewrite the table of keys in docs/how-to/require-signed-commits.md")

func TestDocumentedKeysAreUpToDate(t *testing.T) {
	doctest.Table(t, "../../../docs/how-to/require-signed-commits.md", "All keys", doctest.Keys(t, reflect.TypeFor[document](), "signatures."), *update)
}

func TestJSONSchemaIsUpToDate(t *testing.T) {
	doctest.SchemaFile(t, "../../../docs/public/schemas/signatures.json", "The signatures of quorate.yaml", doctest.Schema(reflect.TypeFor[document]()), *update)
}
