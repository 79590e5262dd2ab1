package main

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// An offer is an hourly price of an instance type.
type offer struct {
	instanceType string
	hourly       float64
	currency     string
	published    string // YYYY-MM-DD
}

// productDocument is a product of the price list, in the format aws_v1.
type productDocument struct {
	Product struct {
		Attributes struct {
			InstanceType string `json:"instanceType"`
			LocationType string `json:"locationType"`
		} `json:"attributes"`
	} `json:"product"`
	Terms struct {
		OnDemand map[string]struct {
			Dimensions map[string]struct {
				Unit  string            `json:"unit"`
				Price map[string]string `json:"pricePerUnit"`
			} `json:"priceDimensions"`
		}
	} `json:"terms"`
	PublicationDate string `json:"publicationDate"`
}

// parseOffers returns the hourly on-demand prices of one product. It returns none for a product that is sold in a Local Zone, a
// Wavelength Zone or an Outpost.
func parseOffers(text string) ([]offer, error) {
	var doc productDocument
	if err := json.Unmarshal([]byte(text), &doc); err != nil {
		return nil, err
	}

	attributes := doc.Product.Attributes
	isOutsideRegion := attributes.LocationType != "" && attributes.LocationType != "AWS Region"
	if attributes.InstanceType == "" || isOutsideRegion {
		return nil, nil
	}

	published, _, _ := strings.Cut(doc.PublicationDate, "T")

	var offers []offer
	for _, term := range doc.Terms.OnDemand {
		for _, dimension := range term.Dimensions {
			for currency, value := range dimension.Price {
				price, err := strconv.ParseFloat(value, 64)
				if err != nil {
					return nil, fmt.Errorf("the price %q of %s is not a number", value, attributes.InstanceType)
				}
				if dimension.Unit != "Hrs" || price <= 0 {
					continue
				}

				offers = append(offers, offer{
					instanceType: attributes.InstanceType,
					hourly:       price,
					currency:     currency,
					published:    published,
				})
			}
		}
	}
	return offers, nil
}
