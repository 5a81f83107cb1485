// Package verdict decides what an agent reports to the store, and what it remembers across
// its restart. It does no I/O and reads no clock, so the fleet simulator runs it too.
//
// The caller calls Start once for each run of the agent, and then a method of Tracker for each event. After each
// event, it saves Tracker.SavedState and reports Tracker.VerdictOn.
package verdict
