//go:build race

package gitrepo

// raceAllocFactor scales allocation limits. The race detector limits the reuse of pooled objects, so more is allocated.
const raceAllocFactor = 3
