// Package prices estimates how a plan changes the monthly cost of a cluster's instances.
//
// Start with [Table.Compare]. A [Table] has AWS's on-demand list prices by region. [Bundled] returns the embedded table, so a plan
// needs no request for prices; `make prices` updates it. A price that the table lacks is unknown. It is never taken as zero, or
// from another region.
package prices
