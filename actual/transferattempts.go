package actual

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/printable"
)

// TransferAttempts is the value of [topology.TagLeadershipTransfer]: how often moving etcd leadership off an instance was tried.
type TransferAttempts struct {
	Count int
	// Last is when the last attempt was made.
	Last time.Time
	// Error is the error of the last attempt; empty if it had none.
	Error string
}

// maxTagValue is the maximum length of an EC2 tag value, in characters.
const maxTagValue = 256

// String returns the tag value, truncated to the length that EC2 allows.
func (t TransferAttempts) String() string {
	value := fmt.Sprintf("count=%d at=%s error=%s", t.Count, t.Last.UTC().Format(time.RFC3339), t.Error)
	return printable.Shorten(value, maxTagValue)
}

// ParseTransferAttempts reads what [TransferAttempts.String] wrote. Any other value counts as no attempt.
func ParseTransferAttempts(value string) TransferAttempts {
	fields, message, _ := strings.Cut(value, " error=")

	var count int
	var at string
	if _, err := fmt.Sscanf(fields, "count=%d at=%s", &count, &at); err != nil {
		return TransferAttempts{}
	}

	last, err := time.Parse(time.RFC3339, at)
	if err != nil {
		return TransferAttempts{}
	}
	if count < 1 {
		return TransferAttempts{}
	}
	return TransferAttempts{Count: count, Last: last, Error: message}
}
