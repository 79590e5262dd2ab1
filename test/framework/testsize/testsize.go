// Package testsize keeps make test short. It runs go test with -short, and make test-all runs every test in full.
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
