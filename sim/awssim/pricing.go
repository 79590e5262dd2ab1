package awssim

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/prices"
)

// pricingOperations are the simulated operations of the Price List API.
var pricingOperations = map[string]operation{"GetProducts": reads((*world).getProducts)}

var pricingProtocol = awsJSON{contentType: "application/x-amz-json-1.1", shapes: "com.amazonaws.pricing"}

// ListPrices returns the simulated price list: the bundled instance prices.
func ListPrices() prices.Table {
	table, err := prices.Bundled()
	if err != nil {
		panic(err)
	}
	return table
}

type getProductsInput struct {
	ServiceCode   string
	FormatVersion string
	Filters       []struct{ Type, Field, Value string }
	MaxResults    *int
	NextToken     string
}

type getProductsOutput struct {
	FormatVersion string
	// PriceList holds one JSON document for each product.
	PriceList []string
	NextToken string `json:",omitempty"`
}

// getProducts returns pages of at most 100 products, sorted by SKU.
func (w *world) getProducts(in getProductsInput) (getProductsOutput, error) {
	for _, f := range in.Filters {
		if f.Type != "TERM_MATCH" {
			return getProductsOutput{}, refuse("InvalidParameterException", "the simulator has no filters of type %s", f.Type)
		}
	}
	if in.ServiceCode == "" {
		return getProductsOutput{}, refuse("InvalidParameterException", "ServiceCode is required")
	}
	var found []product
	for name, region := range w.region.cfg.Prices.Regions {
		for _, p := range productsOf(name, region) {
			if p.service == in.ServiceCode && p.matches(in.Filters) {
				found = append(found, p)
			}
		}
	}
	for i := range found {
		found[i].sku = found[i].newSKU()
	}
	slices.SortFunc(found, func(a, b product) int { return strings.Compare(a.sku, b.sku) })
	pageItems, next, err := page(found, func(p product) string { return p.sku }, paging{in.MaxResults, in.NextToken}, 100)
	if err != nil {
		return getProductsOutput{}, err
	}
	out := getProductsOutput{FormatVersion: "aws_v1", PriceList: []string{}, NextToken: next}
	for _, p := range pageItems {
		out.PriceList = append(out.PriceList, p.document())
	}
	return out, nil
}

// product is one entry of the price list.
type product struct {
	service, family string
	attributes      map[string]string
	unit, currency  string
	price           float64
	published       string // YYYY-MM-DD
	sku             string
}

// productsOf converts the prices of a region to products. It adds Windows instances at other prices, which clients must filter out.
func productsOf(name string, r prices.Region) []product {
	var all []product
	for kind, price := range r.Hourly {
		all = append(all, instanceProduct(name, kind, "Linux", r, price), instanceProduct(name, kind, "Windows", r, 2*price))
	}
	return all
}

func instanceProduct(region, kind, system string, r prices.Region, price float64) product {
	family := "Compute Instance"
	if strings.HasSuffix(kind, ".metal") {
		family = "Compute Instance (bare metal)"
	}
	return product{service: "AmazonEC2", family: family, attributes: map[string]string{
		"instanceType": kind, "operatingSystem": system, "tenancy": "Shared", "preInstalledSw": "NA", "capacitystatus": "Used",
		"marketoption": "OnDemand", "licenseModel": "No License required", "locationType": "AWS Region", "regionCode": region,
		"servicecode": "AmazonEC2",
	}, unit: "Hrs", currency: r.Currency, price: price, published: r.Date}
}

func (p product) matches(filters []struct{ Type, Field, Value string }) bool {
	for _, f := range filters {
		value := p.attributes[f.Field]
		if f.Field == "productFamily" {
			value = p.family
		}
		if !strings.EqualFold(value, f.Value) {
			return false
		}
	}
	return true
}

// newSKU returns sixteen letters and digits that are derived from the product's attributes.
func (p product) newSKU() string {
	keys := slices.Sorted(maps.Keys(p.attributes))
	h := sha256.New()
	for _, k := range keys {
		fmt.Fprintf(h, "%s=%s\n", k, p.attributes[k])
	}
	return base32.StdEncoding.EncodeToString(h.Sum(nil))[:16]
}

// AWS's codes for the on-demand term and the hourly rate.
const (
	onDemandTerm   = "JRTCKXETXF"
	hourlyRateCode = "6YS6EN2CT7"
)

// document returns the product in the JSON format of the price list.
func (p product) document() string {
	term, rate := p.sku+"."+onDemandTerm, p.sku+"."+onDemandTerm+"."+hourlyRateCode
	text, err := json.Marshal(map[string]any{
		"product":     map[string]any{"productFamily": p.family, "attributes": p.attributes, "sku": p.sku},
		"serviceCode": p.service,
		"terms": map[string]any{"OnDemand": map[string]any{term: map[string]any{
			"sku": p.sku, "offerTermCode": onDemandTerm, "effectiveDate": p.published + "T00:00:00Z", "termAttributes": map[string]any{},
			"priceDimensions": map[string]any{rate: map[string]any{
				"rateCode": rate, "unit": p.unit, "beginRange": "0", "endRange": "Inf", "appliesTo": []string{},
				"description":  fmt.Sprintf("%.10f %s per %s", p.price, p.currency, p.unit),
				"pricePerUnit": map[string]string{p.currency: fmt.Sprintf("%.10f", p.price)},
			}},
		}}},
		"version": strings.ReplaceAll(p.published, "-", "") + "000000", "publicationDate": p.published + "T00:00:00Z",
	})
	if err != nil {
		panic(err) // cannot happen: the values are strings, maps and slices
	}
	return string(text)
}
