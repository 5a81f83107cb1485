package lint

import (
	"time"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/skipsyntax"
	"github.com/conclave-dev/conclave/internal/system/fairqueue"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Slots is the number of namespaces that each queue of a Linter admits at once.
const Slots = 2

// Store is the part of a *config.Store that a check uses besides its view.
type Store interface {
	Workspace() *document.Workspace
	SchemasOf(view *config.View, namespace string) document.SchemasOf
}

// Linter holds the state that all checks of a member share. It is safe for concurrent use.
type Linter struct {
	// Files admits the parsing of written values, which no write can skip. Merges admits the merges and field warnings
	// of writes. Starts has slots of its own, so that no writer can hold up a start, which may be a rollback. Renders
	// wait in none of these queues.
	Files, Merges, Starts *fairqueue.Queue

	store        Store
	writeTimeout time.Duration
	harmless     harmlessMerges
}

// New returns a linter whose checks leave a write at least a quarter of its timeout.
func New(store Store, writeTimeout time.Duration) *Linter {
	return &Linter{
		Files: fairqueue.New(Slots), Merges: fairqueue.New(Slots), Starts: fairqueue.New(Slots),
		store: store, writeTimeout: writeTimeout,
	}
}

// Caller says what the author of a change may learn.
type Caller interface {
	MayRead(namespace, key string) bool
	// MayReadAll reports whether the caller may read every key under the prefixes.
	MayReadAll(namespace string, prefixes ...string) bool
	// IsSensitive reports whether the names of a key's fields must stay hidden.
	IsSensitive(namespace, key string) bool
}

// Options are the parts of a request that affect its checks.
type Options struct {
	// PutType is the Content-Type of a PUT. The key may be stored with another type.
	PutType string
	// PutUserAgent is the User-Agent of a PUT.
	PutUserAgent string
	// WantsFieldWarnings is set if the response to a write or a dry run should include field warnings. WantsSkipped
	// also asks for a warning whenever the field check is incomplete.
	WantsFieldWarnings, WantsSkipped bool
	// Templates names the files that needn't parse.
	Templates skipsyntax.Patterns
	// ToleratesComments asks a dry run for a warning instead of an error, if a JSON file keeps having comments.
	ToleratesComments bool
}

// Check checks one request's change of a namespace against a view.
type Check struct {
	Linter *Linter
	Caller Caller
	Options
	View      *config.View
	Namespace string
}

func (c Check) mayRead(key string) bool { return c.Caller.MayRead(c.Namespace, key) }

func (c Check) isSensitive(key string) bool { return c.Caller.IsSensitive(c.Namespace, key) }

// Warning is a probable mistake in a change that the store accepts.
type Warning struct {
	Text string
	// Code is empty unless programs act on the warning.
	Code client.WarningCode
}

func partOf(entry *config.Entry) document.Part {
	return document.Part{Key: entry.Key, MediaType: entry.MediaType, Value: entry.Value}
}

// OperationOf returns a put as the operation of a transaction.
func OperationOf(put config.Put) config.Operation {
	return config.Operation{Kind: config.OperationPut, Key: put.Key, Value: put.Value, MediaType: put.MediaType}
}
