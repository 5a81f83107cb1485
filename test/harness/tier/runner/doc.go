// Command runner runs the tiers of tests for the Makefile, and reports what passed, failed and was skipped.
//
//	runner phases [-done DIR] TARGET...   run make for each target, and print a summary
//	runner test [FLAG...] -- PACKAGE...   run go test for the tier that CONCLAVE_TIER names
//	runner fuzz TIME PACKAGE...           run each fuzz test for TIME, and for at least 10,000 inputs
//
// runner test takes the flags of go test, and -two-per-core, which runs two packages at a time for each core.
//
// A phase is one make target. It reports to the runner in two ways. It appends events in the format of go test
// -json to the file that TEST_EVENTS names. Or it prints a line "SKIPPED: what: why".
//
// A phase that skipped anything has the state "skipped", never "passed". With STRICT=1 it fails.
package main
