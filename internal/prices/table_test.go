package prices

import (
	"strings"
	"testing"
)

func TestBundledTableHasAWSListPrices(t *testing.T) {
	table, err := Bundled()
	if err != nil {
		t.Fatal(err)
	}
	// These well-known list prices reveal a table whose columns have shifted.
	for _, c := range []struct {
		region, instance string
		want             float64
	}{
		{"us-east-1", "m5.large", 0.096},
		{"us-east-1", "t3.medium", 0.0416},
		{"us-gov-west-1", "m5.large", 0.121},
	} {
		if got := table.Regions[c.region].Hourly[c.instance]; got != c.want {
			t.Errorf("%s in %s is %v, want %v", c.instance, c.region, got, c.want)
		}
	}
	if currency := table.Regions["cn-north-1"].Currency; currency != "CNY" {
		t.Errorf("the currency of cn-north-1 is %s, want CNY", currency)
	}
	for name, region := range table.Regions {
		if !strings.Contains(region.Source, "AWS price list API") {
			t.Errorf("%s has prices that were not fetched from AWS", name)
		}
	}
}

func TestParseRejectsInvalidTable(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"no JSON":         {"prices", "invalid character"},
		"empty":           {"{}", "there is no region"},
		"no currency":     {`{"regions": {"r": {}}}`, "r: there is no currency"},
		"no date":         {`{"regions": {"r": {"currency": "USD", "hourly": {"m5.large": 1}}}}`, "is not of the form YYYY-MM-DD"},
		"a price of zero": {`{"regions": {"r": {"currency": "USD", "date": "2026-01-02", "hourly": {"m5.large": 0}}}}`, "the price of m5.large is 0"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := Parse([]byte(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}
