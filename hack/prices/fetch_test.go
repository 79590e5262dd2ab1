package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/pricing"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/internal/prices"
	"github.com/quorate/quorate/sim/awssim"
)

// newPricingClient returns a client for the pricing API of a simulated AWS that has these prices.
func newPricingClient(t *testing.T, table prices.Table) *pricing.Client {
	t.Helper()
	region := awssim.New(awssim.Config{Prices: table})
	t.Cleanup(region.Close)
	url, stop, err := region.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	cfg, err := config.LoadDefaultConfig(t.Context(), config.WithRegion("us-east-1"),
		config.WithBaseEndpoint(url), config.WithCredentialsProvider(credentials.NewStaticCredentialsProvider("x", "x", "")))
	if err != nil {
		t.Fatal(err)
	}
	return pricing.NewFromConfig(cfg)
}

func TestFetchRegionReturnsCurrentPrices(t *testing.T) {
	table := awssim.ListPrices()
	table.Regions["us-east-1"].Hourly["m5.large"] = 0.123
	got, err := fetchRegion(t.Context(), newPricingClient(t, table), "us-east-1")
	if err != nil {
		t.Fatal(err)
	}
	want := table.Regions["us-east-1"]
	want.Source = sourceName
	if d := cmp.Diff(want, got, cmpopts.EquateApprox(0, 1e-9)); d != "" {
		t.Errorf("prices (-want +got):\n%s", d)
	}
}

func TestChinaIsPricedInYuan(t *testing.T) {
	got, err := fetchRegion(t.Context(), newPricingClient(t, awssim.ListPrices()), "cn-north-1")
	if err != nil {
		t.Fatal(err)
	}
	if got.Currency != "CNY" || got.Hourly["m5.large"] == 0 {
		t.Errorf("m5.large costs %v %s, want a price in CNY", got.Hourly["m5.large"], got.Currency)
	}
	if endpointRegion("cn-north-1") != "cn-northwest-1" || endpointRegion("eu-west-1") != "us-east-1" {
		t.Error("endpointRegion must return cn-northwest-1 for China, and us-east-1 for other regions")
	}
}

func TestUnknownRegionIsAnError(t *testing.T) {
	if _, err := fetchRegion(t.Context(), newPricingClient(t, awssim.ListPrices()), "eu-nowhere-1"); err == nil || !strings.Contains(err.Error(), "no instances in eu-nowhere-1") {
		t.Errorf("error = %v, want it to say that the region has no instances", err)
	}
}

// A fakePriceList returns the same documents for every query. If it is nil, it denies access.
type fakePriceList []string

func (a fakePriceList) GetProducts(context.Context, *pricing.GetProductsInput, ...func(*pricing.Options)) (*pricing.GetProductsOutput, error) {
	if a == nil {
		return nil, errors.New("AccessDeniedException")
	}
	return &pricing.GetProductsOutput{PriceList: a, FormatVersion: aws.String("aws_v1")}, nil
}

func instanceOffer(instanceType, attributes, dimensions string) string {
	return fmt.Sprintf(`{"product": {"attributes": {"instanceType": %q %s}},
		"terms": {"OnDemand": {"A.B": {"priceDimensions": {%s}}}}, "publicationDate": "2026-02-03T04:05:06Z"}`, instanceType, attributes, dimensions)
}

func TestAmbiguousAndIrrelevantPricesAreOmitted(t *testing.T) {
	hourly := func(price string) string {
		return `"A.B.C": {"unit": "Hrs", "pricePerUnit": {"USD": "` + price + `"}}`
	}
	list := fakePriceList{
		instanceOffer("good.large", "", hourly("0.10")),
		instanceOffer("good.large", "", hourly("0.10")),
		instanceOffer("two.large", "", hourly("0.10")), instanceOffer("two.large", "", hourly("0.20")), instanceOffer("two.large", "", hourly("0.10")),
		instanceOffer("gift.large", "", hourly("0.00")),
		instanceOffer("local.large", `, "locationType": "AWS Local Zone"`, hourly("0.30")),
		instanceOffer("monthly.large", "", `"A.B.C": {"unit": "Mo", "pricePerUnit": {"USD": "70"}}`),
	}
	got, err := fetchRegion(t.Context(), list, "us-test-1")
	if err != nil {
		t.Fatal(err)
	}
	want := prices.Region{Currency: "USD", Date: "2026-02-03", Source: sourceName, Hourly: map[string]float64{"good.large": 0.10}}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("instances (-want +got):\n%s", d)
	}
}

func TestDeniedOrMalformedResponseIsAnError(t *testing.T) {
	for name, list := range map[string]fakePriceList{
		"refused": nil, "no JSON": {"price"}, "no number": {instanceOffer("m5.large", "", `"A.B.C": {"unit": "Hrs", "pricePerUnit": {"USD": "dear"}}`)},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := fetchRegion(t.Context(), list, "us-test-1"); err == nil || !strings.Contains(err.Error(), "prices of instances in us-test-1") {
				t.Errorf("error = %v, want it to name the region", err)
			}
		})
	}
}
