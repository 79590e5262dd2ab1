//go:build !integration

package testprocess

// Integration reports whether the tests were built with the tag integration, as make test-all and make soak build them.
const Integration = false
