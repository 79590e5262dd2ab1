package audit

import (
	"testing"

	"github.com/quorate/quorate/test/framework/formattest"
)

func TestStoredFormats(t *testing.T) {
	formattest.CheckInSession(t, "audit.json", spool{})
	formattest.Check(t, "audit-record.json", Record{})
	formattest.Check(t, "last.json", Link{})
}
