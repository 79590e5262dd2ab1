// Package testsize keeps make test and make test-all short. The first runs go test with -short, and the second leaves the extended
// tests to make soak.
package testsize

import "testing"

// Choose returns short under -short, and full otherwise. Use it for the number of seeds or the bound of an exhaustive search.
func Choose[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}

// Large skips a test under -short. Use it for a test that takes seconds, and cannot be made smaller.
func Large(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test is large; make test-all runs it")
	}
}

// Extended skips a test unless make soak runs it. Use it for a test that takes about a minute, if a shorter one covers its main path.
func Extended(t testing.TB) {
	t.Helper()
	if !Soak {
		t.Skip("this test is long; make soak ONLY=extended runs it")
	}
}
