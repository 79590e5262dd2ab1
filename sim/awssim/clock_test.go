package awssim_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorate/quorate/sim/awssim"
)

func TestManualClockRunsDueFunctionsInOrder(t *testing.T) {
	c := awssim.NewManualClock(start)
	var ran []string
	note := func(name string) func() {
		return func() { ran = append(ran, name+" at "+c.Now().Sub(start).String()) }
	}
	c.AfterFunc(2*time.Second, note("late"))
	c.AfterFunc(time.Second, func() {
		note("early")()
		c.AfterFunc(500*time.Millisecond, note("consequence"))
	})
	c.AfterFunc(time.Second, note("same moment, later in line"))
	c.AfterFunc(time.Hour, note("never"))
	c.Advance(2 * time.Second)
	want := []string{"early at 1s", "same moment, later in line at 1s", "consequence at 1.5s", "late at 2s"}
	if !slices.Equal(ran, want) {
		t.Errorf("ran %q, want %q", ran, want)
	}
	if got := c.Now(); !got.Equal(start.Add(2 * time.Second)) {
		t.Errorf("Now() = %s, want 2s after the start", got)
	}
}

func TestScaledClockRunsFasterThanWallTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := awssim.NewScaledClock(60)
		begin := c.Now()
		fired := make(chan time.Time, 1)
		c.AfterFunc(time.Minute, func() { fired <- c.Now() })
		time.Sleep(999 * time.Millisecond)
		select {
		case <-fired:
			t.Error("the one-minute timer fired in less than a second of wall time")
		default:
		}
		time.Sleep(time.Millisecond)
		if got := (<-fired).Sub(begin); got != time.Minute {
			t.Errorf("the timer fired after %s of simulated time, want 1m", got)
		}
	})
}

// At Speed 10, operations finish ten times as fast as in AWS, but timestamps still come from the configured clock.
func TestSpeedShortensDelaysButNotTimestamps(t *testing.T) {
	w := newWorld(t, func(c *awssim.Config) { c.Speed = 10 })
	w.clock.Advance(time.Hour)
	made, err := w.ec2.CreateVolume(t.Context(), &ec2.CreateVolumeInput{AvailabilityZone: aws.String("us-east-1a"), Size: aws.Int32(1)})
	if err != nil || !aws.ToTime(made.CreateTime).Equal(w.clock.Now()) {
		t.Fatalf("volume created at %s with error %v, want the clock's time and no error", aws.ToTime(made.CreateTime), err)
	}
	for _, want := range []types.VolumeState{types.VolumeStateCreating, types.VolumeStateAvailable} {
		if all, err := w.ec2.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{}); err != nil || all.Volumes[0].State != want {
			t.Errorf("volume state = %s, want %s (error: %v)", all.Volumes[0].State, want, err)
		}
		w.clock.Advance(time.Second) // creation takes five seconds at normal speed
	}
}
