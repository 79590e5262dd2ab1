package prices

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// A Table has list prices by AWS region.
type Table struct {
	Regions map[string]Region `json:"regions"`
}

// A Region has the prices of one AWS region, in US dollars or, in China, in yuan.
type Region struct {
	Currency string `json:"currency"`
	// Instances has the hourly prices of on-demand Linux instances with shared tenancy, by instance type.
	Instances Section `json:"instances,omitzero"`
	// Rates has all other prices, by [Rate].
	Rates Section `json:"rates,omitzero"`
}

// A Section is a set of prices with the same source and date.
type Section struct {
	// Date is when the prices were published, as YYYY-MM-DD.
	Date string `json:"date"`
	// Source says where the prices come from.
	Source string             `json:"source"`
	Prices map[string]float64 `json:"prices"`
}

// A Rate is the key of a price other than that of an instance type.
type Rate string

// The rates. Volume size is priced per GiB, IOPS per operation per second, and throughput per MiB/s, each per month. For io2,
// IOPS above 32,000 and above 64,000 have lower rates.
const (
	GP2Size          Rate = "gp2/gib"
	GP3Size          Rate = "gp3/gib"
	GP3IOPS          Rate = "gp3/iops"
	GP3Throughput    Rate = "gp3/mibps"
	IO1Size          Rate = "io1/gib"
	IO1IOPS          Rate = "io1/iops"
	IO2Size          Rate = "io2/gib"
	IO2IOPS          Rate = "io2/iops"
	IO2IOPSAbove32k  Rate = "io2/iops-above-32000"
	IO2IOPSAbove64k  Rate = "io2/iops-above-64000"
	ST1Size          Rate = "st1/gib"
	SC1Size          Rate = "sc1/gib"
	StandardSize     Rate = "standard/gib"
	NetworkLBHour    Rate = "network-load-balancer/hour"
	NetworkLBUnit    Rate = "network-load-balancer/unit-hour"
	ClassicLBHour    Rate = "classic-load-balancer/hour"
	NATGatewayHour   Rate = "nat-gateway/hour"
	PublicIPv4Hour   Rate = "public-ipv4/hour"
	CrossZoneTraffic Rate = "cross-zone/gib" // in each direction
)

// Rates lists every rate.
func Rates() []Rate {
	return []Rate{
		GP2Size, GP3Size, GP3IOPS, GP3Throughput, IO1Size, IO1IOPS,
		IO2Size, IO2IOPS, IO2IOPSAbove32k, IO2IOPSAbove64k, ST1Size, SC1Size, StandardSize,
		NetworkLBHour, NetworkLBUnit, ClassicLBHour, NATGatewayHour, PublicIPv4Hour, CrossZoneTraffic,
	}
}

//go:embed prices.json
var bundled []byte

// Bundled returns the table that is embedded in the program.
func Bundled() (Table, error) {
	t, err := Parse(bundled)
	if err != nil {
		return Table{}, fmt.Errorf("the bundled prices: %w", err)
	}
	return t, nil
}

// Parse reads a table from JSON. It fails if the table has no region, or if a region lacks a currency or a date, has an unknown
// rate, or has a price that is not positive.
func Parse(data []byte) (Table, error) {
	var t Table
	if err := json.Unmarshal(data, &t); err != nil {
		return Table{}, fmt.Errorf("read prices: %w", err)
	}
	if len(t.Regions) == 0 {
		return Table{}, fmt.Errorf("read prices: there is no region")
	}
	for _, name := range slices.Sorted(maps.Keys(t.Regions)) {
		if err := t.Regions[name].validate(); err != nil {
			return Table{}, fmt.Errorf("read prices: %s: %w", name, err)
		}
	}
	return t, nil
}

func (r Region) validate() error {
	if r.Currency == "" {
		return fmt.Errorf("there is no currency")
	}
	for key := range r.Rates.Prices {
		if !slices.Contains(Rates(), Rate(key)) {
			return fmt.Errorf("%q is no rate", key)
		}
	}
	return cmp.Or(r.Instances.validate(), r.Rates.validate())
}

func (s Section) validate() error {
	if len(s.Prices) == 0 {
		return nil
	}
	if _, err := time.Parse(time.DateOnly, s.Date); err != nil {
		return fmt.Errorf("the date %q is not like 2006-01-02", s.Date)
	}
	for key, price := range s.Prices {
		if price <= 0 {
			return fmt.Errorf("the price of %s is %v", key, price)
		}
	}
	return nil
}

// hourlyInstancePrice returns the on-demand price of an instance type, or NaN if it is unknown.
func (r Region) hourlyInstancePrice(instanceType string) float64 {
	return lookupPrice(r.Instances.Prices, instanceType)
}

func (r Region) lookupRate(name Rate) float64 { return lookupPrice(r.Rates.Prices, string(name)) }

// monthlyFromHourlyRate returns the monthly cost of something that is billed by the hour.
func (r Region) monthlyFromHourlyRate(name Rate) float64 { return HoursPerMonth * r.lookupRate(name) }

// lookupPrice returns NaN if the price is unknown, so that every amount calculated from it is unknown too.
func lookupPrice(prices map[string]float64, key string) float64 {
	if price, known := prices[key]; known {
		return price
	}
	return math.NaN()
}

// currencyOf returns the currency that AWS bills a region in. It also works for regions that the table lacks.
func currencyOf(region string) string {
	if strings.HasPrefix(region, "cn-") {
		return "CNY"
	}
	return "USD"
}
