// Package adminerror builds the errors with which the operations port refuses a request: an invalid change, or a change
// that Raft has rejected. Packages node and settings return them, and package opsapi encodes them.
package adminerror
