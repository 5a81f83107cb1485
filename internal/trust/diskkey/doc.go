// Package diskkey reads the keys that encrypt a member's disk.
//
// A key file has one base64 key of 32 bytes on each line. The first key encrypts, and all
// decrypt. Messages and statuses name a key by its fingerprint, never by its bytes.
//
// The package encrypts nothing. Package badgerlog does.
package diskkey
