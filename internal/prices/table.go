// Package prices estimates how a plan changes the monthly cost of a cluster's instances.
//
// Start with [Table.Compare]. A [Table] has AWS's on-demand list prices by region. [Bundled] returns the embedded table, so a plan
// needs no request for prices; `make prices` updates it. A price that the table lacks is unknown. It is never taken as zero, or
// from another region.
package prices

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// A Table has list prices by AWS region.
type Table struct {
	Regions map[string]Region `json:"regions"`
}

// A Region has the prices of one AWS region.
type Region struct {
	// Currency is USD or, in China, CNY.
	Currency string `json:"currency"`
	// Date is when the prices were published, as YYYY-MM-DD.
	Date string `json:"date"`
	// Source says where the prices come from.
	Source string `json:"source"`
	// Hourly has the hourly prices of on-demand Linux instances with shared tenancy, by instance type.
	Hourly map[string]float64 `json:"hourly"`
}

//go:embed prices.json
var bundled []byte

// Bundled returns the table that is embedded in the program.
func Bundled() (Table, error) {
	table, err := Parse(bundled)
	if err != nil {
		return Table{}, fmt.Errorf("load the bundled price table: %w", err)
	}
	return table, nil
}

// Parse reads a table from JSON. It fails if the table has no region, or if a region lacks a currency or a date, or has a price
// that is not positive.
func Parse(data []byte) (Table, error) {
	var table Table
	if err := json.Unmarshal(data, &table); err != nil {
		return Table{}, fmt.Errorf("read prices: %w", err)
	}

	if len(table.Regions) == 0 {
		return Table{}, errors.New("read prices: there is no region")
	}
	for _, name := range slices.Sorted(maps.Keys(table.Regions)) {
		if err := table.Regions[name].validate(); err != nil {
			return Table{}, fmt.Errorf("read prices: %s: %w", name, err)
		}
	}
	return table, nil
}

func (r Region) validate() error {
	if r.Currency == "" {
		return errors.New("there is no currency")
	}
	if _, err := time.Parse(time.DateOnly, r.Date); err != nil {
		return fmt.Errorf("the date %q is not of the form YYYY-MM-DD", r.Date)
	}
	for instanceType, price := range r.Hourly {
		if price <= 0 {
			return fmt.Errorf("the price of %s is %v", instanceType, price)
		}
	}
	return nil
}
