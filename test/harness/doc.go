// Package harness holds what the tests of several packages need: waiting for a condition,
// the programs of the work tree and of other projects, and a store that replicates to nobody.
//
// Only tests import it. A wait here is a limit for a failing test, never a measurement.
package harness
