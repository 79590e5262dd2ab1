// Package largeoutput tests what operators read about a cluster of 1,000 workers.
//
// It generates observations and plans as values, and hands them to the pure stages, so it needs no simulator.
package largeoutput
