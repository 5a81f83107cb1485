// Package memory keeps a process within its memory limit.
//
// CgroupLimit finds the limit. A Guard gives it to the Go runtime and measures
// the heap. Fixed budgets can't bound memory that slow clients and a running
// snapshot keep alive, so the Guard reports pressure, and its owner sheds load.
//
// TuneGC sets a higher GOGC for a small heap than for a large one.
//
// The package promises that a nil Guard is valid and never refuses or delays anything.
//
// It never decides the result of a command. It only refuses or delays local work.
//
// cmd/node creates one Guard for the process, and internal/node runs it.
package memory
