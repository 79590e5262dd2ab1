package awsapi

import (
	"sync/atomic"
	"time"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/smithy-go/middleware"
)

// clockSkew is how far AWS's clock is ahead of the local clock, in nanoseconds.
var clockSkew atomic.Int64

// Now returns the current time on AWS's clock, estimated from the Date header of its responses. Use it to compute the age of
// instances, volumes and snapshots. With a wrong local clock, a booting instance could otherwise appear to have timed out.
func Now() time.Time { return time.Now().Add(time.Duration(clockSkew.Load())) }

// updateClockSkew updates clockSkew from the date of a response. It ignores changes below a minute, which latency can explain.
func updateClockSkew(metadata middleware.Metadata) {
	skew, hasDate := awsmiddleware.GetAttemptSkew(metadata)
	if !hasDate {
		return
	}

	known := time.Duration(clockSkew.Load())
	if (skew - known).Abs() >= time.Minute {
		clockSkew.Store(int64(skew))
	}
}
