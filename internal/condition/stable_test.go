package condition

import (
	"reflect"
	"testing"

	"github.com/quorate/quorate/test/framework/stabletest"
)

func TestReleasedCodesStay(t *testing.T) {
	var names []string
	for code := range summaries {
		names = append(names, string(code))
	}
	stabletest.Check(t, stabletest.ConditionCode, names)
}

func TestReleasedConditionFieldsStay(t *testing.T) {
	stabletest.Check(t, stabletest.ConditionField, stabletest.Fields("", reflect.TypeFor[jsonCondition](), "json"))
}
