package render

import (
	"fmt"
	"math"
)

// currencySymbols has the symbols of the currencies that AWS bills in.
var currencySymbols = map[string]string{"USD": "$", "CNY": "CN¥"}

// CostChange returns the difference in the monthly cost of the instances, such as "+$12.30". It returns "" if the difference is
// zero or unknown.
func (p Plan) CostChange() string {
	if !p.Cost.Known || p.Cost.Monthly == 0 {
		return ""
	}

	sign := "+"
	if p.Cost.Monthly < 0 {
		sign = "-"
	}
	return fmt.Sprintf("%s%s%.2f", sign, currencySymbols[p.Cost.Currency], math.Abs(p.Cost.Monthly))
}

// costLine returns the text of the Cost row. It says that it covers only instances, because the plan may also add volumes or gateways.
func (p Plan) costLine() string {
	switch {
	case !p.Cost.Known:
		return ""
	case p.Cost.Monthly == 0:
		return "No change for instances."
	}
	return p.CostChange() + " a month for instances."
}

// trafficLine returns the text of the Traffic row, or "" if the plan adds no zone.
func (p Plan) trafficLine() string {
	traffic := p.Cost.Traffic
	if traffic.Zones == 0 {
		return ""
	}
	return fmt.Sprintf("AWS charges for traffic between the %d zones: about %d GiB a month, plus what workloads send.",
		traffic.Zones, traffic.MonthlyGiB)
}
