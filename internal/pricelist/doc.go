// Package pricelist answers: what are AWS's list prices today?
//
// Start with [Fetch]. It reads the prices of one region from the AWS Price List API and converts them for package
// prices, which estimates what a plan costs.
package pricelist
