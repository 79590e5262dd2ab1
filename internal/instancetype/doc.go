// Package instancetype describes EC2 instance types from a built-in table.
//
// Start with [Find]. The table, types.csv, is a copy of AWS's data, so that manifests can be checked without access to AWS. Its
// first lines say when and where it was fetched. `make instance-types` updates it.
package instancetype
