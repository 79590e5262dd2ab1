package rules

import (
	"reflect"
	"testing"

	"github.com/quorate/quorate/test/framework/stabletest"
)

func TestReleasedRulesStay(t *testing.T) {
	stabletest.Check(t, stabletest.Rule, stabletest.Fields("", reflect.TypeFor[document](), "yaml"))
}
