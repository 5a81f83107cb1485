// Package bubble runs a test in a testing/synctest bubble, and works around a crash of the race detector.
//
// In Go 1.26, all timers of a bubble share one context of the race detector. If two threads fire
// expired timers at the same moment, they corrupt that context, and the test binary dies with
// SIGSEGV or "ThreadSanitizer: CHECK failed". So with -race, the process uses one CPU while a
// bubble runs. The detector still finds races there, because it compares happens-before
// relations, not timing. Tests outside of bubbles use all CPUs.
package bubble
