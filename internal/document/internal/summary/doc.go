// Package summary says in a few words what changed between two values: their fields, or else their lines.
//
// A [Budget] limits the work, and the two sides of a change never look equal. document.Summarizer calls it.
package summary
