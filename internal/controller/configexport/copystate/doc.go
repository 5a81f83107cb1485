// Package copystate decides when a ConfigExport with spec.copyOf writes its copy, and with which content. It does no
// I/O. Package configexport collects the facts, and makes the writes.
package copystate
