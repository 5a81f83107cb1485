// Package mutants holds deliberate bugs, one patch each, and measures how many seeds the simulator
// needs to catch them. README.md lists the bugs and the seed budget.
//
// make check verifies that every patch applies and compiles. The search itself is slow:
//
//	make sim-mutants [MUTANTS=10,13]
//
// For each bug, it builds the simulator's test with go test -overlay and runs seeds until one fails.
// A run over all bugs writes bin/sim-mutants.md.
//
// The patches are applied to copies, so the product contains none of them.
package mutants
