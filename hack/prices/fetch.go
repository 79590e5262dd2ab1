package main

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/pricing"
	"github.com/aws/aws-sdk-go-v2/service/pricing/types"

	"github.com/quorate/quorate/internal/prices"
)

// sourceName is recorded in the table as the source of the fetched prices.
const sourceName = "AWS price list API; Linux, on demand, shared tenancy"

// fetchRegion reads the prices of a region's instance types. A type that the list has with two prices is left out, and stays
// unknown. It fails if the list has no instance types, which means that the region does not exist.
func fetchRegion(ctx context.Context, client pricing.GetProductsAPIClient, name string) (prices.Region, error) {
	offers, err := listOffers(ctx, client, name)
	if err != nil {
		return prices.Region{}, fmt.Errorf("list the prices of instances in %s: %w", name, err)
	}

	region := prices.Region{
		Source: sourceName,
		Hourly: map[string]float64{},
	}
	ambiguous := map[string]bool{}
	for _, offer := range offers {
		if previous, exists := region.Hourly[offer.instanceType]; exists && previous != offer.hourly {
			ambiguous[offer.instanceType] = true
		}

		region.Hourly[offer.instanceType] = offer.hourly
		region.Currency = offer.currency
		region.Date = max(region.Date, offer.published)
	}

	for instanceType := range ambiguous {
		delete(region.Hourly, instanceType)
	}
	if len(region.Hourly) == 0 {
		return prices.Region{}, fmt.Errorf("AWS's price list has no instances in %s; is that a region?", name)
	}
	return region, nil
}

// listOffers reads all pages of a region's on-demand Linux instances. AWS documents the attributes only in the price list itself:
// see "Finding services and products" in the AWS Billing user guide.
func listOffers(ctx context.Context, client pricing.GetProductsAPIClient, region string) ([]offer, error) {
	pages := pricing.NewGetProductsPaginator(client, &pricing.GetProductsInput{
		ServiceCode:   aws.String("AmazonEC2"),
		FormatVersion: aws.String("aws_v1"),
		Filters: []types.Filter{
			termMatch("regionCode", region),
			termMatch("capacitystatus", "Used"),
			termMatch("marketoption", "OnDemand"),
			termMatch("operatingSystem", "Linux"),
			termMatch("preInstalledSw", "NA"),
			termMatch("tenancy", "Shared"),
		},
	})

	var offers []offer
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}

		for _, text := range page.PriceList {
			found, err := parseOffers(text)
			if err != nil {
				return nil, fmt.Errorf("parse a product: %w", err)
			}
			offers = append(offers, found...)
		}
	}
	return offers, nil
}

func termMatch(field, value string) types.Filter {
	return types.Filter{Type: types.FilterTypeTermMatch, Field: aws.String(field), Value: aws.String(value)}
}
