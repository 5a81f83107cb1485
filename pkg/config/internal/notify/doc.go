// Package notify wakes the watches of changed keys. The goroutine that applies the log only hands
// over a list, so its cost doesn't depend on the number of watches.
//
// # Files
//
//	scope  what a watch covers
//	hub    subscriptions and delivery
package notify
