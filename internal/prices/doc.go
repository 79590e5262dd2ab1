// Package prices answers: what does a topology cost a month?
//
// Start with [Table.Compare], which prices both sides of a plan, or with [Table.Monthly], which prices one. A [Table]
// is a file of list prices by region. One is embedded ([Bundled]), so that a plan needs no request. A price that the table
// does not have is unknown. It never becomes zero, nor the price of another region.
package prices
