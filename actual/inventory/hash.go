package inventory

import (
	"hash/maphash"
	"reflect"
	"slices"
	"sync"
	"time"
)

// seed is random, so that no one can craft a change that keeps a hash.
var seed = maphash.MakeSeed()

// volatileFields change by themselves, and no plan depends on them.
var volatileFields = map[string][]string{
	"":            {"ResultMetadata"},
	"Subnet":      {"AvailableIpAddressCount"},
	"Instance":    {"NetworkInterfaces", "BlockDeviceMappings"}, // the VPC CNI and the EBS CSI driver change them as pods move
	"Image":       {"LastLaunchedTime"},
	"Role":        {"RoleLastUsed"},
	"HostedZone":  {"ResourceRecordSetCount"},
	"MetricAlarm": {"StateValue", "StateReason", "StateReasonData", "StateUpdatedTimestamp", "StateTransitionedTimestamp"},
}

// hashOf hashes a value of the SDK. AWS returns lists, such as tags, in any order, so their order does not count.
func hashOf(value any) uint64 { return hashValue(reflect.ValueOf(value), false) }

func hashPair(a, b uint64) uint64 { return maphash.Comparable(seed, [2]uint64{a, b}) }

// hashValue is zero for a nil pointer and for an empty list or map.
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
	for _, f := range fieldsOf(v.Type()) {
		if h := hashValue(v.Field(f.index), f.ordered); h != 0 {
			sum += hashPair(uint64(f.index), h)
		}
	}
	return sum
}

type field struct {
	index   int
	ordered bool
}

var fieldsByType sync.Map

func fieldsOf(t reflect.Type) (fields []field) {
	if known, found := fieldsByType.Load(t); found {
		return known.([]field)
	}
	ignored := slices.Concat(volatileFields[""], volatileFields[t.Name()])
	for f := range t.Fields() {
		if f.IsExported() && !slices.Contains(ignored, f.Name) {
			fields = append(fields, field{f.Index[0], f.Name == "Overrides"}) // the order of instance types is their priority
		}
	}
	fieldsByType.Store(t, fields)
	return fields
}
