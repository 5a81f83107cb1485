package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/schemacheck"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// This file is the part of check that validates merged files, such as prod/app.yaml over base/app.yaml. Each
// file may be valid alone, while the result breaks a schema.

// checkMerged validates the merged files of one namespace. With --strict, it adds each violation to the problems
// of the ConfigSet or directory whose prefix covers the violating key. Otherwise it only warns.
func (r *checkRun) checkMerged(ctx context.Context, namespace string) error {
	violations, err := r.checkers[namespace].CheckMerged(ctx, r.mergeInput(namespace))
	if err != nil {
		return fmt.Errorf("the merged documents of namespace %s were not checked: %w", namespace, err)
	}
	for _, violation := range violations {
		if !r.opts.strict {
			r.env.Warnf("%s", violation.Message)
			continue
		}
		for i, set := range r.input.Sets {
			result := &r.results[i]
			if result.Namespace == namespace && strings.HasPrefix(violation.Key, set.Prefix) {
				result.Problems = append(result.Problems, violation.Message)
			}
		}
	}
	if r.opts.strict {
		return r.warnOfGaps(ctx, namespace)
	}
	return nil
}

// warnOfGaps warns of folders to merge that have no keys, and of keys that no schema covers. Both may be
// intended, so they don't fail the check.
func (r *checkRun) warnOfGaps(ctx context.Context, namespace string) error {
	warnings, err := r.checkers[namespace].Gaps(ctx, r.mergeInput(namespace))
	if err != nil {
		return fmt.Errorf("the layers of namespace %s were not checked: %w", namespace, err)
	}
	for _, warning := range warnings {
		r.env.WarnOnce(warning)
	}
	return nil
}

// mergeInput collects the keys that all ConfigSets, or the directory, would write and delete in a namespace.
func (r *checkRun) mergeInput(namespace string) schemacheck.Input {
	in := schemacheck.Input{Parts: map[string]document.Part{}}
	for i, set := range r.input.Sets {
		if r.results[i].Namespace != namespace || set.Err != nil {
			continue
		}
		if !r.input.isDirectory { // The operator deletes the undeclared keys of a ConfigSet's prefix.
			in.Pruned = append(in.Pruned, set.Prefix)
		}
		for _, item := range set.Items {
			key := set.Prefix + item.Key
			in.Parts[key] = document.Part{Key: key, MediaType: item.Type, Value: item.Value}
		}
	}
	// Each ConfigChannel and ConfigExport names a list of folders to merge, such as base/ and prod/.
	for _, consumer := range r.input.Consumers {
		if cmp.Or(consumer.Namespace, r.opts.namespace) == namespace {
			in.Stacks = append(in.Stacks, consumer.Layers)
		}
	}
	return in
}
