package awssim

import "fmt"

// reservedOffering is a one-year reservation of an instance type in a zone. It has no prices: clients get those from the
// price list.
type reservedOffering struct {
	ID          string `xml:"reservedInstancesOfferingId"`
	Type        string `xml:"instanceType"`
	Zone        string `xml:"availabilityZone"`
	Duration    int    `xml:"duration"`
	Product     string `xml:"productDescription"`
	Tenancy     string `xml:"instanceTenancy"`
	Class       string `xml:"offeringClass"`
	Payment     string `xml:"offeringType"`
	Marketplace bool   `xml:"marketplace"`
	Scope       string `xml:"scope"`
}

type describeReservedOfferingsInput struct {
	InstanceType       string
	InstanceTenancy    string
	IncludeMarketplace *bool
	OfferingClass      string
	OfferingType       string
	ProductDescription string
	paging
}

type describeReservedOfferingsOutput struct {
	Offerings items[reservedOffering] `xml:"reservedInstancesOfferingsSet"`
	NextToken string                  `xml:"nextToken,omitempty"`
}

// describeReservedOfferings returns an offering for each zone that has the instance type, which is a required parameter.
// Clients call it to find these zones.
func (w *world) describeReservedOfferings(in describeReservedOfferingsInput) (describeReservedOfferingsOutput, error) {
	if in.InstanceType == "" {
		return describeReservedOfferingsOutput{}, refuse("InvalidParameterValue", "the simulated region lists the offerings of one instance type only")
	}
	if _, exists := w.allInstanceTypes()[in.InstanceType]; !exists {
		return describeReservedOfferingsOutput{}, refuse("InvalidParameterValue", "Invalid instance type: %s", in.InstanceType)
	}
	var list []reservedOffering
	for _, zone := range w.region.cfg.Zones {
		if w.region.unoffered[Offer{in.InstanceType, zone}] {
			continue
		}
		list = append(list, reservedOffering{
			ID: fmt.Sprintf("%s-%s", in.InstanceType, zone), Type: in.InstanceType, Zone: zone, Duration: 365 * 24 * 60 * 60,
			Product: in.ProductDescription, Tenancy: in.InstanceTenancy, Class: in.OfferingClass, Payment: in.OfferingType, Scope: "Availability Zone",
		})
	}
	list, next, err := page(list, func(o reservedOffering) string { return o.ID }, in.paging, 100)
	return describeReservedOfferingsOutput{items[reservedOffering]{list}, next}, err
}
