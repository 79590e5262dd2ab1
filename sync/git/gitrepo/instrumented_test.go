//go:build !race

package gitrepo

// raceAllocFactor scales allocation limits. It is 1 without the race detector.
const raceAllocFactor = 1
