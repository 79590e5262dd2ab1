package bundle

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/topology"
)

func TestRedact(t *testing.T) {
	for name, c := range map[string]struct{ in, want string }{
		"names, numbers and times": {
			in:   `{"max":9007199254740993,"name":"nodes","since":"2026-01-02T03:04:05Z","zones":["a"]}`,
			want: `{"max":9007199254740993,"name":"nodes","since":"2026-01-02T03:04:05Z","zones":["a"]}`,
		},
		"equal texts stay equal": {
			in:   `{"content":["one","two"],"userData":"one"}`,
			want: `{"content":["redacted-1","redacted-2"],"userData":"redacted-1"}`,
		},
		"a field of a later version": {
			in:   `{"holder":{"password":"x","service":"quorate run"}}`,
			want: `{"holder":{"password":"redacted-1","service":"quorate run"}}`,
		},
		"tags that are named like fields": {
			in:   `{"tags":{"Name":"nodes","action":"x","id":"y","policy":"{\"z\":1}"}}`,
			want: `{"tags":{"Name":"nodes","action":"redacted-1","id":"redacted-2","policy":"redacted-3"}}`,
		},
		"annotations": {
			in:   `{"annotations":{"Cluster":{"name":"x"}}}`,
			want: `{"annotations":{"Cluster":{"name":"redacted-1"}}}`,
		},
		"a condition": {
			in:   `{"args":{"name":"x"},"cause":"x","code":"RollHalted","what":"x"}`,
			want: `{"code":"RollHalted"}`,
		},
		"a policy": {
			in:   `{"document":"{\"Action\":[\"s3:*\"],\"Condition\":{\"id\":\"x\"}}"}`,
			want: `{"document":"{\"Action\":[\"s3:*\"],\"Condition\":{\"id\":\"redacted-1\"}}"}`,
		},
		"any value of a policy's condition": {
			in:   `{"document":"{\"Condition\":{\"Action\":\"x\",\"id\":12}}"}`,
			want: `{"document":"{\"Condition\":{\"Action\":\"redacted-1\",\"id\":\"redacted-2\"}}"}`,
		},
		"a policy that is not JSON": {
			in:   `{"document":"x"}`,
			want: `{"document":"redacted-1"}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			tree, err := decodeTree([]byte(c.in))
			if err != nil {
				t.Fatal(err)
			}

			got, err := json.Marshal(redactor{}.redact(nil, tree))
			if err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(c.want, string(got)); d != "" {
				t.Errorf("(-want +got):\n%s", d)
			}
		})
	}
}

// A placeholder is neither a reference nor an address, so a bundle with such a field redacted could not be read again.
func TestFieldsThatAreParsedAreAllowed(t *testing.T) {
	checkParsedFields(t, nil, reflect.TypeFor[Cluster]())

	for _, kind := range topology.Kinds() {
		var empty topology.Topology
		if err := json.Unmarshal([]byte(`[{"ref": "`+kind+`/x", "resource": {}}]`), &empty); err != nil {
			t.Fatalf("create an empty %s: %v", kind, err)
		}
		for _, resource := range empty.All() {
			checkParsedFields(t, []string{string(kind)}, reflect.TypeOf(resource))
		}
	}
}

func checkParsedFields(t *testing.T, path []string, typ reflect.Type) {
	t.Helper()
	if reflect.PointerTo(typ).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		if typ != reflect.TypeFor[time.Time]() && !isAllowed(path) {
			t.Errorf("%s is a %s; add it to allowlist.go", strings.Join(path, "."), typ)
		}
		return
	}

	switch typ.Kind() {
	case reflect.Slice, reflect.Pointer:
		checkParsedFields(t, path, typ.Elem())
	case reflect.Map:
		checkParsedFields(t, append(path, "*"), typ.Elem())
	case reflect.Struct:
		for field := range typ.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "" {
				name = field.Name
			}
			if field.IsExported() && name != "-" {
				checkParsedFields(t, append(path, name), field.Type)
			}
		}
	default:
	}
}
