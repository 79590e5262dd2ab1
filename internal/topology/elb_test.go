package topology

import (
	"testing"
	"time"
)

func TestReplacesTagRoundTrips(t *testing.T) {
	written := Replaces{AWSName: "api-ha-example-com-9e692d", Since: time.Date(2026, 8, 6, 12, 0, 0, 0, time.UTC)}
	if got := written.Tag(); got != "api-ha-example-com-9e692d@2026-08-06T12:00:00Z" {
		t.Errorf("Tag() = %q, want the name and the RFC 3339 time joined by @", got)
	}
	if read, ok := ParseReplacesTag(written.Tag()); !ok || read != written {
		t.Errorf("ParseReplacesTag = %+v, %t; want the original value", read, ok)
	}
	for _, invalid := range []string{"", "api", "api@", "api@yesterday", "2026-08-06T12:00:00Z"} {
		if read, ok := ParseReplacesTag(invalid); ok {
			t.Errorf("ParseReplacesTag(%q) = %+v, want it rejected", invalid, read)
		}
	}
}
