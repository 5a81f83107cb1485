// Package bounded reads, waits and logs within a limit. All three programs use it.
//
// A read never returns a shortened input as if it were whole. A wait ends with its context.
package bounded
