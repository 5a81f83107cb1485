// Package input holds the size limits of values and schemas, and the errors for input that is invalid or too large.
//
// The store and internal/document return the same error values, so one errors.Is matches both. Package config
// aliases InvalidError, so its exported fields and methods are public API.
package input
