// Package channel defines the record of a channel: which release each reader of a prefix gets. It
// makes no rollout decisions.
//
// Package config aliases its types, so an exported method or field of these types is public API.
// Internal operations are therefore plain functions.
//
// # Files
//
//	channel, progress  the record; a rollout's documents and retries
//	policy             steps, durations, checks and approvers
//	layout             the stored form
//	event              what a change of the record means for history
package channel
