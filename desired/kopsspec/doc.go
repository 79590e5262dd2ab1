// Package kopsspec decodes kops v1alpha2 manifests and reports their problems with file positions.
//
// Start with [Decode]. It is deliberately stricter than kops. kops ignores unknown fields, so the cluster could differ from
// what its author reviewed. The structs have only the fields that Quorate reads, or whose types it checks without kops; a
// [Schema] has the fields that one version of kops knows. The package knows nothing about AWS.
//
// [DecodeStrict] reads Quorate's own YAML files with the same decoder.
package kopsspec
