package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// An offer is a product of the price list (format aws_v1) with its on-demand price.
type offer struct {
	Product struct {
		Attributes map[string]string `json:"attributes"`
	} `json:"product"`
	Terms struct {
		OnDemand map[string]struct {
			Dimensions map[string]dimension `json:"priceDimensions"`
		}
	} `json:"terms"`
	PublicationDate string `json:"publicationDate"`

	unit, currency string
	price          float64
}

// A dimension is one tier of a price. Begin is the usage at which the tier starts.
type dimension struct {
	Unit  string            `json:"unit"`
	Begin string            `json:"beginRange"`
	Price map[string]string `json:"pricePerUnit"`
}

// parseOffer parses one product. For a tiered price it takes the first tier that is not free, because a free allowance
// belongs to the account and not to one cluster.
func parseOffer(text string) (offer, error) {
	var o offer
	if err := json.Unmarshal([]byte(text), &o); err != nil {
		return offer{}, fmt.Errorf("read a product: %w", err)
	}
	firstTier := -1.0
	for _, term := range o.Terms.OnDemand {
		for _, d := range term.Dimensions {
			begin, _ := strconv.ParseFloat(d.Begin, 64) // absent, and so zero, if the price has no tiers
			for currency, value := range d.Price {
				price, err := strconv.ParseFloat(value, 64)
				if err != nil {
					return offer{}, fmt.Errorf("read a product: its price is %q", value)
				}
				if price > 0 && (firstTier < 0 || begin < firstTier) {
					firstTier = begin
					o.unit = d.Unit
					o.currency = currency
					o.price = price
				}
			}
		}
	}
	return o, nil
}

// publicationDay returns the date of the price list, as YYYY-MM-DD.
func (o offer) publicationDay() string {
	day, _, _ := strings.Cut(o.PublicationDate, "T")
	return day
}

// isOutsideRegion reports whether the product is sold in a Local Zone, a Wavelength Zone or an Outpost.
func (o offer) isOutsideRegion() bool {
	isOutside := func(field string) bool { return cmp.Or(o.Product.Attributes[field], "AWS Region") != "AWS Region" }
	return isOutside("locationType") || isOutside("fromLocationType")
}

// joinAttributes returns the values of the named attributes. Both the names and the values are separated by spaces.
func (o offer) joinAttributes(attributes string) string {
	var values []string
	for name := range strings.FieldsSeq(attributes) {
		if name == "usagetype" {
			values = append(values, o.usageType())
		} else {
			values = append(values, o.Product.Attributes[name])
		}
	}
	return strings.Join(values, " ")
}

// usageType returns the usage type without its region prefix: "NatGateway-Hours" for "USW2-NatGateway-Hours".
func (o offer) usageType() string {
	usage := o.Product.Attributes["usagetype"]
	code, rest, found := strings.Cut(usage, "-")
	if found && code == strings.ToUpper(code) && !strings.Contains(code, ":") {
		return rest
	}
	return usage
}
