package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sim/awssim"
)

const oldTable = `{"regions": {
	"us-east-1": {"currency": "USD", "date": "2020-01-02", "hourly": {"m5.large": 7}},
	"eu-west-1": {"currency": "USD", "date": "2020-01-02", "hourly": {"m5.large": 8}}
}}`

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

func writeTempTable(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "prices.json")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestOnlyTheNamedRegionsAreReplaced(t *testing.T) {
	startRegion(t)
	file := writeTempTable(t, oldTable)
	var out strings.Builder
	if err := updateTable(t.Context(), &out, file, []string{"us-east-1"}); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`^us-east-1: \d+ instance types of \d{4}-\d\d-\d\d\n$`).MatchString(out.String()) {
		t.Errorf("output = %q, want one summary line for us-east-1", out.String())
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	table, err := prices.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	updated := table.Regions["us-east-1"]
	if updated.Hourly["m5.large"] == 7 || updated.Source != sourceName {
		t.Errorf("us-east-1 has m5.large at %v from %q, want the price of the price list", updated.Hourly["m5.large"], updated.Source)
	}
	if got := table.Regions["eu-west-1"].Hourly["m5.large"]; got != 8 {
		t.Errorf("m5.large in eu-west-1 is %v, want 8 as before", got)
	}
}

func TestAFailedUpdateLeavesTheFileUnchanged(t *testing.T) {
	for name, c := range map[string]struct {
		content, regions, want string
		denied                 bool
	}{
		"no region":         {oldTable, "", "name at least one region", false},
		"an unknown region": {oldTable, "us-east-1 us-nowhere-1", "no instances in us-nowhere-1; is that a region?", false},
		"not a price table": {"kind: Cluster", "us-east-1", "prices.json: read prices", false},
		"a denied call":     {oldTable, "us-east-1", "pricing:GetProducts", true},
	} {
		t.Run(name, func(t *testing.T) {
			region := startRegion(t)
			if c.denied {
				region.SetIntercept(awssim.OnOperation("pricing", "GetProducts", awssim.Deny))
			}
			file := writeTempTable(t, c.content)
			if err := updateTable(t.Context(), io.Discard, file, strings.Fields(c.regions)); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
			if data, _ := os.ReadFile(file); string(data) != c.content {
				t.Errorf("the file was changed to:\n%s", data)
			}
		})
	}
}
