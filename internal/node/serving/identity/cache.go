package identity

import (
	"sync"

	"github.com/conclave-dev/conclave/pkg/access"
)

// cache maps the SHA-256 of a verified token to its holder.
type cache struct {
	mu      sync.RWMutex
	callers map[[32]byte]*access.Caller
}

func (c *cache) get(sum [32]byte) *access.Caller {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.callers[sum]
}

// put adds a token. At the limit it evicts an arbitrary entry, so that get needn't track usage.
func (c *cache) put(sum [32]byte, caller *access.Caller, limit int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.callers == nil {
		c.callers = make(map[[32]byte]*access.Caller)
	}
	for victim := range c.callers {
		if len(c.callers) < limit {
			break
		}
		delete(c.callers, victim)
	}
	c.callers[sum] = caller
}

func (c *cache) len() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.callers)
}
