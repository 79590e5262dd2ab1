package inventory

import (
	"hash/maphash"
	"reflect"
	"slices"
	"sync"
	"time"
)

// seed is random, so that an attacker cannot craft a change that leaves a hash the same.
var seed = maphash.MakeSeed()

// volatileFields lists, by SDK type name, the fields that are not hashed because they change on their own and no plan depends
// on them. The empty name applies to all types.
var volatileFields = map[string][]string{
	"":            {"ResultMetadata"},
	"Subnet":      {"AvailableIpAddressCount"},
	"Instance":    {"NetworkInterfaces", "BlockDeviceMappings"}, // the VPC CNI and the EBS CSI driver change them as pods move
	"Image":       {"LastLaunchedTime"},
	"Role":        {"RoleLastUsed"},
	"HostedZone":  {"ResourceRecordSetCount"},
	"MetricAlarm": {"StateValue", "StateReason", "StateReasonData", "StateUpdatedTimestamp", "StateTransitionedTimestamp"},
}

// hashOf hashes an SDK value. It ignores the order of lists, because AWS returns lists such as tags in any order.
func hashOf(value any) uint64 { return hashValue(reflect.ValueOf(value), false) }

func hashPair(a, b uint64) uint64 { return maphash.Comparable(seed, [2]uint64{a, b}) }

// hashValue hashes v recursively. If ordered is true and v is a slice, the order of its elements counts. A nil pointer and an
// empty slice or map hash to zero.
func hashValue(v reflect.Value, ordered bool) (sum uint64) {
	switch v.Kind() {
	case reflect.Invalid:
	case reflect.Pointer, reflect.Interface:
		return hashValue(v.Elem(), false)
	case reflect.String:
		return maphash.String(seed, v.String())
	case reflect.Slice:
		for i := range v.Len() {
			position := 0
			if ordered {
				position = i
			}
			sum += hashPair(uint64(position), hashValue(v.Index(i), false))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			sum += hashPair(hashValue(key, false), hashValue(value, false))
		}
	case reflect.Struct:
		return hashStruct(v)
	default:
		return maphash.Comparable(seed, v.Interface())
	}
	return sum
}

func hashStruct(v reflect.Value) (sum uint64) {
	if v.Type() == reflect.TypeFor[time.Time]() {
		return maphash.Comparable(seed, v.Interface().(time.Time).UnixNano())
	}
	for _, f := range hashedFields(v.Type()) {
		if h := hashValue(v.Field(f.index), f.ordered); h != 0 {
			sum += hashPair(uint64(f.index), h)
		}
	}
	return sum
}

type hashedField struct {
	index   int
	ordered bool
}

// fieldsByType caches the results of [hashedFields] by reflect.Type.
var fieldsByType sync.Map

// hashedFields returns the exported fields of a struct type that are not volatile.
func hashedFields(t reflect.Type) (fields []hashedField) {
	if known, found := fieldsByType.Load(t); found {
		return known.([]hashedField)
	}
	ignored := slices.Concat(volatileFields[""], volatileFields[t.Name()])
	for f := range t.Fields() {
		if f.IsExported() && !slices.Contains(ignored, f.Name) {
			fields = append(fields, hashedField{f.Index[0], f.Name == "Overrides"}) // the order of instance types is their priority
		}
	}
	fieldsByType.Store(t, fields)
	return fields
}
