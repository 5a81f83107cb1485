package declared

import (
	"context"
	"maps"
	"slices"

	"github.com/conclave-dev/conclave/pkg/access"
)

// This file removes the rules whose declaration has gone. Their mark in the store identifies them.

// maxInspected limits the unlisted namespaces whose document a sync reads, unless a marked document is still missing.
const maxInspected = 1000

// noDigests is the key of a mark that lists no rule. The store refuses a rule without keys.
const noDigests = "none"

// endDropped ends the rules of the entries that the spec has just lost. It comes before the other entries' writes,
// so that those can't delay a revocation.
func (r *run) endDropped(ctx context.Context) error {
	for _, namespace := range r.request.Dropped {
		if err := r.endRules(ctx, namespace); err != nil {
			return err
		}
	}
	return nil
}

// endUnlisted reads the documents of the namespaces without an entry in the spec, and ends their declared rules.
func (r *run) endUnlisted(ctx context.Context) error {
	unlisted := maps.Clone(r.sizes)
	for _, entry := range r.request.Namespaces {
		delete(unlisted, entry.Name)
	}
	for inspected, namespace := range largestFirst(unlisted) {
		if inspected >= maxInspected && r.markedDocuments >= r.request.MarkedDocuments {
			break
		}
		if err := r.endRules(ctx, namespace); err != nil {
			return err
		}
	}
	return nil
}

// endRules removes the declared rules of a document for which the spec declares none. The manual rules stay.
func (r *run) endRules(ctx context.Context, namespace string) error {
	field := rulesOf(namespace)
	document, err := r.read(ctx, namespace)
	if err != nil {
		return err
	}
	if r.result.HasProblem(field) { // For example, the spec lists the namespace twice.
		return nil
	}
	ended, kept := r.splitEnded(namespace, document.Rules)
	switch {
	case slices.EqualFunc(kept, document.Rules, equalRule), r.request.ReadOnly && len(ended) == 0:
		return nil
	case r.request.ReadOnly:
		r.postpone(field, "is no longer declared, but still in the store")
		return nil
	case len(ended) > 0:
		r.logReplaced(field, document.Rules)
	}
	document.Rules = kept
	if err := r.write(ctx, namespace, document); err != nil {
		return r.recordRefusal(field, err)
	}
	if len(ended) > 0 {
		r.result.Ended = append(r.result.Ended, field)
	}
	return nil
}

// splitEnded separates the formerly declared rules of a document from the rules that it keeps.
func (r *run) splitEnded(namespace string, rules []access.Rule) (ended, kept []access.Rule) {
	markIndex := slices.IndexFunc(rules, access.Rule.IsMark)
	switch {
	case markIndex < 0 && slices.Contains(r.request.Dropped, namespace):
		// Only the status knows that these rules were declared: 0.13.0 wrote them, or a mark exceeded the limits.
		return rules, nil
	case markIndex < 0:
		return nil, rules
	}
	ended, kept = access.SplitDeclared(namespace, rules)
	if len(kept) > 0 && slices.Contains(r.request.Managed, namespace) {
		// A mark stays until the status no longer lists the namespace. Without it, the retry of an interrupted sync
		// would remove the manual rules too. It loses its digests, so that an admin may add an ended rule again.
		mark := rules[markIndex]
		mark.Keys = []string{noDigests}
		kept = append(kept, mark)
	}
	return ended, kept
}
