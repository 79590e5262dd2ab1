// Package prices estimates the monthly cost of a topology.
//
// Start with [Table.Compare], which prices the cluster before and after a plan, or with [Table.Monthly], which prices one
// topology (the set of a cluster's AWS resources). A [Table] has AWS list prices by region. [Bundled] returns the embedded table,
// so a plan needs no request for prices; `make prices` updates it. A price that the table lacks is unknown. It is never taken as
// zero, or from another region.
package prices
