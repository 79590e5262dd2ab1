package planning

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/apply"
	"github.com/quorate/quorate/internal/condition"
	"github.com/quorate/quorate/internal/kopsbin"
)

func TestAnUnsupportedKopsInTheStateStoreIsRefusedOnlyIfACommitCanFixIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		stored  kopsbin.UnsupportedError
		refused bool
		want    condition.MessageID
	}{
		{stored: kopsbin.UnsupportedError{Version: "1.99.0"}, want: condition.KopsUnavailable},
		{stored: kopsbin.UnsupportedError{Version: kopsbin.NextMinor + ".0"}, refused: true, want: condition.KopsVersionDiffers},
		{stored: kopsbin.UnsupportedError{Version: "1.20.0", TooOld: true}, refused: true, want: condition.KopsVersionDiffers},
	} {
		var planned draft
		err := planned.refuseMissingKops(&c.stored)
		forbidden := planned.Plan.Forbidden()
		if refused := len(forbidden) > 0; refused != c.refused || refused == (err != nil) {
			t.Fatalf("%s: refusals = %v, error = %v; want refused = %t, and otherwise an error", c.stored.Version, forbidden, err, c.refused)
		}
		var why condition.Condition
		if c.refused {
			why = forbidden[0].Reason
		} else {
			why = apply.ReasonOf(err)
		}
		if why.MessageID != c.want || !strings.Contains(why.String(), c.stored.Version) {
			t.Errorf("got %s (%s), want %s with the version %s", why.MessageID, why, c.want, c.stored.Version)
		}
	}
}
