package schemacheck

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// Schema is a compiled schema of the store.
type Schema struct {
	*document.Schema
	Prefix string
}

// Checker checks keys of one namespace. The command's timeout applies to each of its requests.
type Checker struct {
	env       *command.Env
	client    *client.Client
	namespace string
	// schemas has an element for each prefix with a schema. SchemasOf reads and compiles it on first use.
	schemas []*Schema
}

// New lists the schemas of a namespace, which needs the read permission on all of it.
func New(ctx context.Context, env *command.Env, c *client.Client, namespace string) (*Checker, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	listed, err := c.Schemas(ctx, namespace, client.ReadOptions{})
	if err != nil {
		return nil, err
	}
	checker := &Checker{env: env, client: c, namespace: namespace}
	for _, entry := range listed {
		checker.schemas = append(checker.schemas, &Schema{Prefix: entry.Prefix})
	}
	return checker, nil
}

// SchemasOf returns the schemas that cover a key.
func (c *Checker) SchemasOf(ctx context.Context, key string) ([]*Schema, error) {
	var covering []*Schema
	for _, schema := range c.schemas {
		if !strings.HasPrefix(key, schema.Prefix) {
			continue
		}
		if schema.Schema == nil {
			if err := c.compile(ctx, schema); err != nil {
				return nil, err
			}
		}
		covering = append(covering, schema)
	}
	return covering, nil
}

func (c *Checker) compile(ctx context.Context, schema *Schema) error {
	ctx, cancel := context.WithTimeout(ctx, c.env.Timeout)
	defer cancel()
	stored, err := c.client.Schema(ctx, c.namespace, schema.Prefix, client.ReadOptions{})
	if err != nil {
		return err
	}
	schema.Schema, err = document.CompileSchema(stored.Document)
	if err != nil {
		return fmt.Errorf("this version can't use the schema of prefix %q; use the same version as the nodes: %w",
			schema.Prefix, err)
	}
	return nil
}

// storedKeys lists the keys of the namespace, without their values.
func (c *Checker) storedKeys(ctx context.Context) ([]string, error) {
	var keys []string
	err := c.env.EachEntry(ctx, c.client, c.namespace, client.ListOptions{}, func(entry *client.Entry) error {
		keys = append(keys, entry.Key)
		return nil
	})
	return keys, err
}

func (c *Checker) storedPart(ctx context.Context, key string) (document.Part, error) {
	ctx, cancel := context.WithTimeout(ctx, c.env.Timeout)
	defer cancel()
	entry, err := c.client.Get(ctx, c.namespace, key, client.ReadOptions{})
	if err != nil {
		return document.Part{}, err
	}
	return document.Part{Key: key, MediaType: entry.Type, Value: entry.Value}, nil
}

// channelStacks returns the layers of each channel.
func (c *Checker) channelStacks(ctx context.Context) ([][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.env.Timeout)
	defer cancel()
	channels, err := c.client.Channels(ctx, c.namespace, client.ChannelOptions{})
	if errors.Is(err, client.CodeNoEndpoint) { // The nodes predate channels.
		return nil, nil
	}
	var stacks [][]string
	for _, channel := range channels {
		stacks = append(stacks, channel.Policy.Layers)
	}
	return stacks, err
}
