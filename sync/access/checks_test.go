package access

import (
	"math"
	"testing"

	"github.com/prometheus/common/model"

	"github.com/quorate/quorate/actual"
)

func TestOnlyANumberWithinTheMaximumPasses(t *testing.T) {
	nan := model.SampleValue(math.NaN())
	for name, c := range map[string]struct {
		result model.Value
		want   actual.CheckState
	}{
		"no series":       {model.Vector{}, actual.CheckUnknown},
		"0 divided by 0":  {model.Vector{{Value: nan}}, actual.CheckUnknown},
		"a range":         {model.Matrix{{Values: []model.SamplePair{{Value: 0}}}}, actual.CheckUnknown},
		"at the maximum":  {model.Vector{{Value: 1}, {Value: nan}}, actual.CheckPassing},
		"one of two over": {model.Vector{{Value: 0}, {Value: 2}}, actual.CheckFailing},
		"a scalar over":   {&model.Scalar{Value: 2}, actual.CheckFailing},
	} {
		if got, message := compareSamples(c.result, 1); got != c.want {
			t.Errorf("%s: %v (%s), want %v", name, got, message, c.want)
		}
	}
}
