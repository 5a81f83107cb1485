package config

import (
	"cmp"
	"sync"

	"github.com/conclave-dev/conclave/internal/document"
)

// Limits of a SchemaCache. A compiled schema takes some ten times the memory
// of its document.
const (
	maxCachedSchemas     = 256
	maxCachedSchemaBytes = 4 << 20
	// instructionBytes is charged for each instruction of a schema's compiled regular expressions.
	instructionBytes = 4
)

// SchemaID identifies one version of one schema.
type SchemaID struct {
	Namespace, Prefix string
	Revision          uint64
	// Corrections counts the calls of State.Correct. A corrected state may have another schema
	// at the same revision.
	Corrections uint64
}

// SchemaCache keeps recently used schemas in compiled form. The zero value is ready, and
// safe for concurrent use.
type SchemaCache struct {
	// maxBytes replaces maxCachedSchemaBytes unless it is 0.
	maxBytes int
	// compileMu bounds the memory of concurrent cache misses to one schema.
	compileMu sync.Mutex

	mu      sync.Mutex
	schemas map[SchemaID]*cachedSchema
	// bytes is the total charged size of the cached schemas.
	bytes int
	// clock counts the uses of the cache, and orders schemas for eviction.
	clock uint64
}

type cachedSchema struct {
	schema   *Schema
	bytes    int
	lastUsed uint64
}

// Get returns the compiled schema for id, and compiles source if the cache lacks it. It returns the same
// errors as document.CompileSchema.
func (c *SchemaCache) Get(id SchemaID, source []byte) (*Schema, error) {
	if schema := c.lookUp(id); schema != nil {
		return schema, nil
	}
	c.compileMu.Lock()
	defer c.compileMu.Unlock()
	// Another caller may have compiled the schema while this one waited for the lock.
	if schema := c.lookUp(id); schema != nil {
		return schema, nil
	}
	schema, err := document.CompileSchema(source)
	if err != nil {
		return nil, err
	}
	c.add(id, schema, len(source)+instructionBytes*schema.Instructions())
	return schema, nil
}

func (c *SchemaCache) lookUp(id SchemaID) *Schema {
	c.mu.Lock()
	defer c.mu.Unlock()
	cached := c.schemas[id]
	if cached == nil {
		return nil
	}
	c.clock++
	cached.lastUsed = c.clock
	return cached.schema
}

// add caches a schema, and evicts the least recently used schemas to stay within the limits.
func (c *SchemaCache) add(id SchemaID, schema *Schema, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.schemas == nil {
		c.schemas = make(map[SchemaID]*cachedSchema)
	}
	for len(c.schemas) > 0 &&
		(len(c.schemas) >= maxCachedSchemas || c.bytes+bytes > cmp.Or(c.maxBytes, maxCachedSchemaBytes)) {
		c.drop(c.oldest())
	}
	c.clock++
	c.schemas[id] = &cachedSchema{schema: schema, bytes: bytes, lastUsed: c.clock}
	c.bytes += bytes
}

func (c *SchemaCache) oldest() (id SchemaID) {
	var used uint64
	for candidate, cached := range c.schemas {
		if used == 0 || cached.lastUsed < used {
			id = candidate
			used = cached.lastUsed
		}
	}
	return id
}

func (c *SchemaCache) drop(id SchemaID) {
	c.bytes -= c.schemas[id].bytes
	delete(c.schemas, id)
}
