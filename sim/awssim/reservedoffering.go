package awssim

import "fmt"

// reservedOffering is a year of a type in a zone. Prices are left out: who asks for them asks the price list.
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

// describeReservedOfferings offers one type, which has to be named, in every zone that has it. Clients ask to learn these zones.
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
