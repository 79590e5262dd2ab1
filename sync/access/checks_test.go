package access

import (
	"math"
	"testing"

	"github.com/prometheus/common/model"

	"github.com/quorate/quorate/apply/validation"
)

func TestOnlyANumberWithinTheMaximumPasses(t *testing.T) {
	nan := model.SampleValue(math.NaN())
	for name, c := range map[string]struct {
		result model.Value
		want   validation.CheckState
	}{
		"no series":       {model.Vector{}, validation.Unknown},
		"0 divided by 0":  {model.Vector{{Value: nan}}, validation.Unknown},
		"a range":         {model.Matrix{{Values: []model.SamplePair{{Value: 0}}}}, validation.Unknown},
		"at the maximum":  {model.Vector{{Value: 1}, {Value: nan}}, validation.Passing},
		"one of two over": {model.Vector{{Value: 0}, {Value: 2}}, validation.Failing},
		"a scalar over":   {&model.Scalar{Value: 2}, validation.Failing},
	} {
		if got, message := compareSamples(c.result, 1); got != c.want {
			t.Errorf("%s: %v (%s), want %v", name, got, message, c.want)
		}
	}
}
