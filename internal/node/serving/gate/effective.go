package gate

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/effective"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// These calls answer the console's questions about files, so that it needs no merge of its own. They store nothing,
// and share the parser slots with renders.

const (
	// maxAskedBytes limits the sources that one call merges. maxAnswerBytes limits the values that it returns. A call
	// answers its first question in any case, and leaves the rest to the next call.
	maxAskedBytes  = 1 << 20
	maxAnswerBytes = 1 << 20
)

// viewKeys is effective.Keys for a namespace at one revision.
type viewKeys struct {
	view      *config.View
	namespace string
	revision  uint64
}

func (k *viewKeys) Get(key string) (document.Part, bool) {
	// A release may hold a key without the folders above it, so an error here only means that the key is absent.
	entry, _ := k.view.GetAt(k.namespace, key, k.revision)
	if entry == nil || entry.Deleted() {
		return document.Part{}, false
	}
	return partOf(entry), true
}

func (k *viewKeys) Under(prefix string) iter.Seq[document.Part] {
	return func(yield func(document.Part) bool) {
		entries, err := k.view.Scan(k.namespace, prefix, k.revision)
		if err != nil {
			return // environmentOf has checked that the layers can be read.
		}
		for entry := range entries {
			if !yield(partOf(entry)) {
				return
			}
		}
	}
}

// withParser runs work in a parser slot, with the timeout of a read.
func (c *Call) withParser(ctx context.Context, work func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.gate.options.ReadTimeout)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return err
	}
	defer c.gate.LeaveParser()
	return work(ctx)
}

// environmentOf returns some layers of a view. It fails if the view is a release that lacks one of them.
func (c *Call) environmentOf(view *config.View, revision uint64, layers []string) (*effective.Environment, error) {
	namespace := c.request.Namespace
	for _, layer := range layers {
		if _, err := view.References(namespace, layer, revision); err != nil {
			return nil, err
		}
	}
	keys := &viewKeys{view: view, namespace: namespace, revision: revision}
	return &effective.Environment{Layers: layers, Keys: keys, Workspace: c.gate.store.Workspace()}, nil
}

// EffectiveValue is the value that the readers of some layers get for one name.
type EffectiveValue struct {
	effective.Value
	// Description is set if the query asks for it.
	effective.Description
	// Sensitive is set if one of the sources is.
	Sensitive bool `json:"sensitive,omitempty"`
	// Hidden replaces a sensitive merge that the caller hasn't asked to see.
	Hidden bool `json:"hidden,omitempty"`
	// Error says why the sources can't be merged.
	Error string `json:"error,omitempty"`
}

// EffectiveValues answers the first queries, and at least one. It checks the read permission on the layers.
func (c *Call) EffectiveValues(
	ctx context.Context, layers []string, queries []effective.Query, hidesSensitive bool, readOpts config.ReadOptions,
) (values []EffectiveValue, meta config.Standing, err error) {
	namespace := c.request.Namespace
	if err := c.Admit(ctx, needsOnPrefixes(namespace, access.Read, layers...)); err != nil {
		return nil, meta, err
	}
	view, meta, err := c.View(ctx, readOpts)
	if err != nil {
		return nil, meta, err
	}
	environment, err := c.environmentOf(view, meta.Revision, layers)
	if err != nil {
		return nil, meta, err
	}
	if c.gate.renders.Schemas != nil {
		environment.Schemas = c.gate.renders.Schemas(view, namespace)
	}
	err = c.withParser(ctx, func(ctx context.Context) error {
		answerBytes := 0
		for _, query := range queries {
			value, err := c.effectiveValue(environment, query, hidesSensitive)
			if err != nil {
				return err
			}
			values = append(values, value)
			answerBytes += len(value.Merged)
			for _, field := range value.Fields {
				answerBytes += len(field.Field) + len(field.Key) + len(field.Value)
				answerBytes += len(field.Name) + len(field.Setting)
			}
			if environment.MergedBytes > maxAskedBytes || answerBytes > maxAnswerBytes || ctx.Err() != nil {
				break
			}
		}
		return nil
	})
	return values, meta, err
}

func (c *Call) effectiveValue(
	environment *effective.Environment, query effective.Query, hidesSensitive bool,
) (value EffectiveValue, _ error) {
	sources, err := environment.Sources(query)
	all := slices.Concat(sources...)
	value.Sensitive = c.anySensitive(all)
	if query.Describes {
		value.Description = environment.Describe(query, sources)
	}
	if value.Sensitive && hidesSensitive && environment.NeedsMerge(query, sources) {
		value.Hidden, value.Key = true, all[len(all)-1].Key
		return value, nil
	}
	if err == nil {
		value.Value, err = environment.Value(query, sources)
	}
	if err != nil && !errors.Is(err, config.ErrOverloaded) && !errors.Is(err, config.ErrMemoryFull) {
		value.Value, value.Error = effective.Value{}, c.hideSensitiveFieldNames(err).Error()
		return value, nil
	}
	return value, err
}

func (c *Call) anySensitive(parts []document.Part) bool {
	return slices.ContainsFunc(parts, func(p document.Part) bool { return c.IsSensitive(c.request.Namespace, p.Key) })
}

// FieldCopy asks for the copy of a field into a file of an environment's last layer.
type FieldCopy struct {
	Layers []string
	// Query names the target as the environment merges it.
	Query          effective.Query
	Field          string
	Source, Target document.Part
}

// CopyField returns the target's value with the field. It needs read on the layers, and write on the target.
func (c *Call) CopyField(
	ctx context.Context, request FieldCopy, readOpts config.ReadOptions,
) (value []byte, meta config.Standing, err error) {
	write := access.Need{Right: access.Write, Namespace: c.request.Namespace, Name: request.Target.Key}
	needs := append(needsOnPrefixes(c.request.Namespace, access.Read, request.Layers...), write)
	return c.edit(ctx, needs, readOpts, func(view *config.View) ([]byte, error) {
		environment, err := c.environmentOf(view, view.Revision, request.Layers)
		if err != nil {
			return nil, err
		}
		return environment.Promote(request.Query, request.Field, request.Source, request.Target)
	})
}

// UndoChange returns the target's value without the change from before to after, as a revert merges it.
func (c *Call) UndoChange(
	ctx context.Context, before, after, target document.Part, readOpts config.ReadOptions,
) (value []byte, meta config.Standing, err error) {
	needs := []access.Need{{Right: access.Write, Namespace: c.request.Namespace, Name: target.Key}}
	return c.edit(ctx, needs, readOpts, func(*config.View) ([]byte, error) {
		if max(len(before.Value), len(after.Value), len(target.Value)) > filepatch.MaxCopyBytes {
			return nil, fmt.Errorf("only files of at most %d KiB are merged", filepatch.MaxCopyBytes>>10)
		}
		merged, err := c.gate.store.Workspace().MergeRevert(before, after, target)
		return merged.Value, err
	})
}

// edit runs an edit of a text in a parser slot. It reports a rejection of the edit as a conflict.
func (c *Call) edit(
	ctx context.Context, needs []access.Need, readOpts config.ReadOptions, apply func(*config.View) ([]byte, error),
) (value []byte, meta config.Standing, err error) {
	if err := c.Admit(ctx, needs); err != nil {
		return nil, meta, err
	}
	view, meta, err := c.View(ctx, readOpts)
	if err != nil {
		return nil, meta, err
	}
	err = c.withParser(ctx, func(context.Context) (err error) {
		value, err = apply(view)
		if err != nil && !errors.Is(err, config.ErrOverloaded) && !errors.Is(err, config.ErrMemoryFull) {
			return problem.NotPatchable.Because("%v", c.hideSensitiveFieldNames(err))
		}
		return err
	})
	return value, meta, err
}

func partOf(entry *config.Entry) document.Part {
	return document.Part{Key: entry.Key, MediaType: entry.MediaType, Value: entry.Value}
}
