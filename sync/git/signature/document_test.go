package signature

import (
	"flag"
	"reflect"
	"testing"

	"github.com/quorate/quorate/sim/doctest"
)

var update = flag.Bool("update", false, "rewrite the table of keys in docs/signatures.md")

func TestTheTableOfKeysIsWrittenFromTheDocument(t *testing.T) {
	doctest.Table(t, "../../../docs/signatures.md", "All keys", doctest.Keys(t, reflect.TypeFor[document](), "signatures."), *update)
}
