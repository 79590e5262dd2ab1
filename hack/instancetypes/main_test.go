package main

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/internal/instancetype"
	"github.com/quorate/quorate/sim/awssim"
)

// startRegion points the SDK to a simulated region.
func startRegion(t *testing.T) *awssim.Region {
	t.Helper()
	region := awssim.New(awssim.Config{})
	t.Cleanup(region.Close)
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	t.Setenv("AWS_ENDPOINT_URL", url)
	t.Setenv("AWS_ACCESS_KEY_ID", "x")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "x")
	return region
}

func TestTableListsAllOfferedTypes(t *testing.T) {
	startRegion(t)
	var out strings.Builder
	if err := run(t.Context(), &out, "us-east-1", "a test", time.Date(2026, 8, 1, 12, 0, 0, 0, time.UTC)); err != nil {
		t.Fatal(err)
	}
	header, lines, _ := strings.Cut(out.String(), strings.Join(instancetype.Columns, ",")+"\n")
	if !strings.HasSuffix(strings.SplitN(header, "\n", 2)[0], "types that 1 regions sell, as a test answered on 2026-08-01.") {
		t.Errorf("header = %q, want it to name the number of regions, the source and the date", header)
	}
	var want strings.Builder
	for typ := range instancetype.All() {
		want.WriteString(typ.Line() + "\n")
	}
	if d := cmp.Diff(want.String(), lines); d != "" {
		t.Errorf("table (-want +got):\n%s", d)
	}
}

func TestNothingIsWrittenIfARegionFails(t *testing.T) {
	startRegion(t).SetIntercept(awssim.OnOperation("ec2", "DescribeInstanceTypes", awssim.Deny))
	var out strings.Builder
	if err := run(t.Context(), &out, "us-east-1", "a test", time.Now()); err == nil || out.Len() > 0 {
		t.Errorf("error = %v with %d bytes written, want an error and no output", err, out.Len())
	}
}
