package client

import (
	"crypto/rand"
	"net/http"
)

// idempotencyHeader carries the key by which a node recognizes a repeated write.
const idempotencyHeader = "Idempotency-Key"

// NewIdempotencyKey returns a random key that makes a write safe to retry.
//
// The client retries a write that has a key even if its outcome is unknown, on any node. The
// store applies the first copy. For at least ten minutes, later copies get the first one's
// result. A caller may repeat the same write with the same key too. A different write with
// that key gets CodeIdempotencyKeyReused.
//
// Callers may also choose their own keys, of 1 to 255 printable ASCII characters.
//
// The client adds no key by itself. A namespace keeps at most 65,536 keys, by default for ten minutes, so a key on
// every write would limit the namespace to 109 writes a second.
func NewIdempotencyKey() string { return rand.Text() }

// setIdempotencyKey adds the header, unless the key is empty.
func setIdempotencyKey(header http.Header, key string) {
	if key != "" {
		header.Set(idempotencyHeader, key)
	}
}
