package awssim

import (
	"cmp"
	"reflect"
	"strings"
	"time"

	"github.com/aws/smithy-go/encoding/cbor"
)

// fromCBOR converts a CBOR value for encoding/json. Most of the CBOR library's types need no conversion.
func fromCBOR(v cbor.Value) any {
	switch v := v.(type) {
	case cbor.Map:
		fields := map[string]any{}
		for name, field := range v {
			fields[name] = fromCBOR(field)
		}
		return fields
	case cbor.List:
		items := []any{}
		for _, item := range v {
			items = append(items, fromCBOR(item))
		}
		return items
	case cbor.NegInt:
		return -int64(v)
	case *cbor.Nil, *cbor.Undefined:
		return nil
	case *cbor.Tag:
		if moment, err := cbor.AsTime(v); err == nil {
			return moment.UTC()
		}
	}
	return v
}

// toCBOR converts a Go value to CBOR. Structs become maps without their zero-valued fields.
func toCBOR(v reflect.Value) cbor.Value {
	if moment, ok := reflect.TypeAssert[time.Time](v); ok {
		return &cbor.Tag{ID: 1, Value: cbor.Float64(moment.UnixMilli()) / 1000} // RFC 8949, 3.4.2
	}
	switch v.Kind() {
	case reflect.String:
		return cbor.String(v.String())
	case reflect.Bool:
		return cbor.Bool(v.Bool())
	case reflect.Int:
		if v.Int() < 0 {
			return cbor.NegInt(-v.Int())
		}
		return cbor.Uint(v.Int())
	case reflect.Float64:
		return cbor.Float64(v.Float())
	case reflect.Pointer:
		return toCBOR(v.Elem())
	case reflect.Slice:
		items := cbor.List{}
		for i := range v.Len() {
			items = append(items, toCBOR(v.Index(i)))
		}
		return items
	}
	fields := cbor.Map{}
	for field, value := range v.Fields() {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); !value.IsZero() {
			fields[cmp.Or(name, field.Name)] = toCBOR(value)
		}
	}
	return fields
}
