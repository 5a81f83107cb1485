// Package bounded reads, waits and logs within a limit. All three programs use it.
//
// A read never returns a truncated input as if it were complete. A wait ends with its context.
package bounded
