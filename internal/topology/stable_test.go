package topology

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	var kinds []reflect.StructField
	for _, r := range allKinds {
		kinds = append(kinds, reflect.StructField{
			Name: reflect.TypeOf(r).Name(),
			Type: reflect.TypeOf(r),
			Tag:  reflect.StructTag(`json:"` + r.Ref().Kind + `"`),
		})
	}

	formattest.Check(t, "drift-resources.json", reflect.Zero(reflect.StructOf(kinds)).Interface())
}

func TestStableJSONCoversEveryField(t *testing.T) {
	for _, r := range allKinds {
		checkStableFields(t, reflect.TypeOf(r))
	}
	checkStableFields(t, reflect.TypeFor[NodePool]())
}

func checkStableFields(t *testing.T, of reflect.Type) {
	if of.Kind() == reflect.Slice {
		of = of.Elem()
	}
	if (of.Kind() == reflect.Map || of.Kind() == reflect.Pointer) && of.Elem().Kind() == reflect.Struct {
		t.Errorf("StableJSON does not support %s", of)
	}
	if of.Kind() != reflect.Struct || of.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return
	}

	fields, isListed := stableFields()[of]
	if !isListed {
		t.Fatalf("%s needs a row in originalFields", of)
	}

	for declared := range of.Fields() {
		if declared.Tag.Get("json") == "-" {
			continue // it is never stored
		}

		i := slices.IndexFunc(fields, func(f stableField) bool { return slices.Equal(f.index, declared.Index) })
		if i < 0 {
			t.Errorf(`%s.%s needs a tag default:"…" with its value in existing clusters; see StableJSON`, of, declared.Name)
			continue
		}

		if f := fields[i]; f.isOptional && f.defaultValue.IsValid() && !f.defaultValue.IsZero() {
			t.Errorf("%s.%s must not be omitted when zero, or it is read back as its default", of, declared.Name)
		}
		checkStableFields(t, declared.Type)
	}
}

// Halts in users' accounts have such digests. Never update them.
func TestStoredTemplateDigests(t *testing.T) {
	for want, stored := range map[string]string{
		"7c03c4e98eaf": `{"name":"a"}`,
		"6a5ddbc5c681": `{"name":"a","keyPair":"key-pair/k","blockDevices":[{"device":"root","sizeGiB":8}],"spot":{"maxPrice":"1"},"userData":"<"}`,
	} {
		template, err := decodeResource(KindLaunchTemplate, []byte(stored))
		if err != nil {
			t.Fatal(err)
		}

		if got := template.(LaunchTemplate).Digest(); got != want {
			t.Errorf("%s has the digest %s, want %s", stored, got, want)
		}
	}
}

func TestANewFieldChangesNoDigestAtItsDefault(t *testing.T) {
	template := formattest.Sample[LaunchTemplate](t)
	templateType := reflect.TypeFor[LaunchTemplate]()

	for name, c := range map[string]struct {
		tag         reflect.StructTag
		value       any
		wantChanged bool
	}{
		"a string at its default":     {`json:"next" default:"enabled"`, "enabled", false},
		"a string with another value": {`json:"next" default:"enabled"`, "disabled", true},
		"a string that is cleared":    {`json:"next" default:"enabled"`, "", true},
		"a number that is zero":       {`json:"next" default:""`, 0, false},
		"a number that is set":        {`json:"next" default:""`, 1, true},
		"an empty list":               {`json:"next" default:""`, []string{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			// The next release's template has the new field before all others.
			added := reflect.StructField{Name: "Next", Type: reflect.TypeOf(c.value), Tag: c.tag}
			nextType := reflect.StructOf(slices.AppendSeq([]reflect.StructField{added}, templateType.Fields()))
			stableFields()[nextType] = listStableFields(nextType, originalFields[templateType])
			defer delete(stableFields(), nextType)

			next := reflect.New(nextType).Elem()
			next.Field(0).Set(reflect.ValueOf(c.value))
			for field, value := range reflect.ValueOf(template).Fields() {
				next.FieldByName(field.Name).Set(value)
			}

			before, after := string(StableJSON(template)), string(StableJSON(next.Interface()))
			if changed := before != after; changed != c.wantChanged {
				t.Errorf("changed = %t, want %t:\n%s\n%s", changed, c.wantChanged, before, after)
			}
		})
	}
}

func TestStableJSONIgnoresTheLayout(t *testing.T) {
	// An earlier release had only the fields Device and Size, in that order.
	type disk struct {
		Cached  bool   `json:"cached" default:"true"`
		Bus     string `json:"bus" default:""`
		Renamed int    `json:"size"`
		Device  string `json:"device"`
	}
	const stored = `[{"device":"root","size":8}]`

	diskType := reflect.TypeFor[disk]()
	stableFields()[diskType] = listStableFields(diskType, []string{"device", "size"})
	defer delete(stableFields(), diskType)

	var disks []disk
	var plain any
	for _, into := range []any{&disks, &plain} {
		if err := json.Unmarshal([]byte(stored), into); err != nil {
			t.Fatal(err)
		}
	}
	setDefaults(reflect.ValueOf(disks), plain)

	if diff := cmp.Diff(stored, string(StableJSON(disks))); diff != "" {
		t.Errorf("with the defaults: %s", diff)
	}
	if diff := cmp.Diff(`{"device":"","size":0,"bus":"nvme","cached":false}`, string(StableJSON(disk{Bus: "nvme"}))); diff != "" {
		t.Errorf("with other values: %s", diff)
	}
}
