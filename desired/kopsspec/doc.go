// Package kopsspec answers one question: what does this file say, in the kops v1alpha2 format, and what is wrong with
// it?
//
// Start with [Decode]. It is stricter than kops on purpose: kops ignores a field that it does not know, and then the
// cluster differs from what its author reviewed. The structs have the fields that Quorate itself reads; a [Schema] has
// those that one version of kops knows. The package knows nothing of AWS.
//
// [Strict] reads Quorate's own YAML files with the same decoder.
package kopsspec
