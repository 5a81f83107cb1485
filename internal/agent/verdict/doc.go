// Package verdict decides what an agent reports to the store, and what it remembers across
// its restart. It does no I/O and reads no clock, so the fleet simulator runs it too.
//
// The driver calls Start once for each run, and then a method of Judge for each event.
// After each event, it saves Judge.Memory and reports Judge.On.
package verdict
