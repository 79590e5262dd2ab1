//go:build !soak

package testsize

// Soak reports whether the tests were built with the tag soak, as make soak builds them.
const Soak = false
