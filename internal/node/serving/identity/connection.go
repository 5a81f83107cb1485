package identity

import (
	"context"
	"crypto/sha256"
	"hash/maphash"
	"net"
	"sync/atomic"
)

// maxCachedHeaderBytes limits the memory that a connection's last token holds.
const maxCachedHeaderBytes = 2 << 10

// connection caches authentication results for the requests of one connection.
type connection struct {
	certificate atomic.Pointer[certificateResult]
	lastToken   atomic.Pointer[hashedToken]
}

type hashedToken struct {
	// tag is a seeded hash of token, and is compared first to prevent a timing attack. Callers may share a
	// proxy's connection, and the duration of a string comparison would reveal a prefix of another caller's
	// token.
	tag   uint64
	token string
	sum   [32]byte
}

var tagSeed = maphash.MakeSeed()

type connectionKey struct{}

// ConnContext is for http.Server.ConnContext. With it, Identify hashes a repeated
// token once per connection. It verifies a certificate once, and again after expiry
// or a change of CAs.
func ConnContext(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, new(connection))
}

// hash returns the SHA-256 of token, and caches it for the connection's next request. c may be nil. token is a
// substring of header and keeps it in memory, so the header's size decides whether it is cached.
func (c *connection) hash(header, token string) [32]byte {
	if c == nil || len(header) > maxCachedHeaderBytes {
		return sha256.Sum256([]byte(token))
	}
	tag := maphash.String(tagSeed, token)
	last := c.lastToken.Load()
	if last == nil || last.tag != tag || last.token != token {
		last = &hashedToken{tag: tag, token: token, sum: sha256.Sum256([]byte(token))}
		c.lastToken.Store(last)
	}
	return last.sum
}
