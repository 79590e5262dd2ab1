package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/pricing"
	"github.com/aws/aws-sdk-go-v2/service/pricing/types"

	"github.com/quorate/quorate/internal/prices"
)

// sourceName is recorded in the table as the source of the fetched prices.
const sourceName = "AWS price list API"

// fetchRegion reads the prices of a region. A price that the list lacks, or has twice with different values, is left out and
// stays unknown. missing lists the rates that were left out. It fails if the list has no instance types, which means that
// the region does not exist.
func fetchRegion(ctx context.Context, client pricing.GetProductsAPIClient, region string) (r prices.Region, missing []prices.Rate, err error) {
	found := priceCollector{region: prices.Region{
		Instances: prices.Section{Source: sourceName + "; Linux, on demand, shared tenancy", Prices: map[string]float64{}},
		Rates:     prices.Section{Source: sourceName, Prices: map[string]float64{}},
	}, ambiguous: map[string]bool{}}
	for _, q := range queries {
		if err := q.collectPrices(ctx, client, region, &found); err != nil {
			return prices.Region{}, nil, fmt.Errorf("prices of %s in %s: %w", q.name, region, err)
		}
	}
	if len(found.region.Instances.Prices) == 0 {
		return prices.Region{}, nil, fmt.Errorf("AWS's price list has no instances in %s; is that a region?", region)
	}
	for _, rate := range prices.Rates() {
		if _, known := found.region.Rates.Prices[string(rate)]; !known {
			missing = append(missing, rate)
		}
	}
	return found.region, missing, nil
}

// A priceCollector collects the prices of one region.
type priceCollector struct {
	region prices.Region
	// ambiguous has the keys that were found with two different prices.
	ambiguous map[string]bool
}

// addPrice stores the offer's price under key. If the key already has another price, it is removed for good.
func (c *priceCollector) addPrice(section *prices.Section, key string, o offer) {
	if o.unit == "GiBps-mo" { // AWS prices throughput per GiB/s, and the table per MiB/s
		o.price /= 1024
	}
	if c.ambiguous[key] || o.price <= 0 {
		return
	}
	if previous, exists := section.Prices[key]; exists {
		if previous != o.price {
			c.ambiguous[key] = true
			delete(section.Prices, key)
		}
		return
	}
	section.Prices[key] = o.price
	section.Date = max(section.Date, o.publicationDay())
	c.region.Currency = o.currency
}

// collectPrices reads all pages of the query's products, and adds their prices to found.
func (q query) collectPrices(ctx context.Context, client pricing.GetProductsAPIClient, region string, found *priceCollector) error {
	in := &pricing.GetProductsInput{ServiceCode: aws.String(q.service), FormatVersion: aws.String("aws_v1"), Filters: q.buildFilters(region)}
	pages := pricing.NewGetProductsPaginator(client, in)
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		for _, text := range page.PriceList {
			o, err := parseOffer(text)
			if err != nil {
				return err
			}
			instanceType := o.Product.Attributes["instanceType"]
			rate := q.rates[o.joinAttributes(q.keyAttributes)]
			switch {
			case o.isOutsideRegion():
			case rate != "":
				found.addPrice(&found.region.Rates, string(rate), o)
			case q.rates == nil && instanceType != "" && o.unit == "Hrs":
				found.addPrice(&found.region.Instances, instanceType, o)
			}
		}
	}
	return nil
}

func (q query) buildFilters(region string) []types.Filter {
	filters := []types.Filter{termMatch(cmp.Or(q.regionAttribute, "regionCode"), region)}
	for _, field := range slices.Sorted(maps.Keys(q.match)) {
		filters = append(filters, termMatch(field, q.match[field]))
	}
	return filters
}

func termMatch(field, value string) types.Filter {
	return types.Filter{Type: types.FilterTypeTermMatch, Field: aws.String(field), Value: aws.String(value)}
}
