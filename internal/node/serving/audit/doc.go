// Package audit writes access decisions as JSON lines. An entry has no field for a
// value or a token. No request waits for the output: lines beyond the limits are
// dropped and counted.
package audit
