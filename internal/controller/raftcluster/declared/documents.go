package declared

import (
	"context"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file syncs the declared parts of access documents: rules and sensitive prefixes.

func rulesOf(namespace string) plan.Field {
	return plan.Field{Namespace: namespace, Name: plan.FieldRules}
}

func convertRules(declared []v1.AccessRule) []access.Rule {
	var rules []access.Rule
	for _, rule := range declared {
		converted := access.Rule{Who: rule.Who, Keys: rule.Keys}
		for _, right := range rule.May {
			converted.May = append(converted.May, access.Right(right))
		}
		rules = append(rules, converted)
	}
	// A user may have copied the mark into the spec, along with the stored rules.
	return withoutMark(rules)
}

func withoutMark(rules []access.Rule) []access.Rule {
	return slices.DeleteFunc(slices.Clone(rules), access.Rule.IsMark)
}

// withRules returns a document with these rules, and a mark for the declared ones. It omits a mark that would exceed
// the document's limits, because a rejection would keep the old rules in force.
func withRules(namespace string, document access.Document, declared, manual []access.Rule) access.Document {
	document.Rules = slices.Concat(access.MarkDeclared(namespace, declared), manual)
	if document.Check(namespace) != nil {
		document.Rules = slices.Concat(declared, manual)
	}
	return document
}

func equalRule(a, b access.Rule) bool {
	return slices.Equal(a.Who, b.Who) && slices.Equal(a.May, b.May) && slices.Equal(a.Keys, b.Keys)
}

// without returns the rules that are not among others.
func without(rules, others []access.Rule) []access.Rule {
	return slices.DeleteFunc(slices.Clone(rules), func(rule access.Rule) bool {
		return slices.ContainsFunc(others, func(other access.Rule) bool { return equalRule(rule, other) })
	})
}

// read returns a namespace's document. The caller may set its fields, but not change the elements of its lists.
func (r *run) read(ctx context.Context, namespace string) (access.Document, error) {
	if r.documents[namespace] == nil {
		state, err := r.Store.Access(ctx, namespace, client.ReadOptions{Consistency: client.Local})
		if err != nil {
			return access.Document{}, err
		}
		r.documents[namespace] = state
		if slices.ContainsFunc(state.Document.Rules, access.Rule.IsMark) {
			r.markedDocuments++
		}
	}
	return r.documents[namespace].Document, nil
}

// write replaces a document, unless another client has changed it since read.
func (r *run) write(ctx context.Context, namespace string, document access.Document) error {
	revision, err := r.Store.PutAccess(ctx, namespace, &document, r.documents[namespace].Unchanged())
	if err == nil {
		r.documents[namespace] = &client.AccessState{Document: document, Revision: revision}
	}
	return err
}

// checkRules records a problem if the store would refuse some rules. It writes nothing.
func (r *run) checkRules(ctx context.Context, namespace string, rules []access.Rule) error {
	_, err := r.Store.PutAccess(ctx, namespace, &access.Document{Rules: rules}, client.AccessOptions{DryRun: true})
	return r.recordRejection(rulesOf(namespace), err)
}

// addStoreRules adds the new store-wide rules to the old ones.
func (r *run) addStoreRules(ctx context.Context) error {
	if r.request.StoreRules == nil || r.request.ReadOnly {
		return nil
	}
	document, err := r.read(ctx, "")
	if err != nil {
		return err
	}
	wanted := convertRules(*r.request.StoreRules)
	if len(without(wanted, document.Rules)) == 0 {
		return nil
	}
	declared, manual := access.SplitDeclared("", document.Rules)
	declared = slices.Concat(wanted, without(declared, wanted))
	err = r.write(ctx, "", withRules("", document, declared, without(manual, wanted)))
	if rejectionCause(err) != "" {
		// The new rules alone may fit the limits.
		return r.checkRules(ctx, "", wanted)
	}
	if err == nil {
		r.result.Changed = append(r.result.Changed, rulesOf(""))
	}
	return err
}

func (r *run) replaceStoreRules(ctx context.Context) error {
	return r.replaceRules(ctx, "", r.request.StoreRules)
}

// replaceRules makes the declared rules a document's only ones. If declared is nil, it ends the earlier ones.
func (r *run) replaceRules(ctx context.Context, namespace string, declared *[]v1.AccessRule) error {
	if declared == nil {
		return r.endRules(ctx, namespace)
	}
	field := rulesOf(namespace)
	stored, err := r.read(ctx, namespace)
	if err != nil || r.result.HasProblem(field) {
		return err
	}
	wanted := convertRules(*declared)
	document := withRules(namespace, stored, wanted, nil)
	if !slices.EqualFunc(withoutMark(stored.Rules), wanted, equalRule) {
		return r.change(field, func() error {
			r.logReplaced(field, stored.Rules)
			return r.write(ctx, namespace, document)
		})
	}
	if r.request.ReadOnly || slices.EqualFunc(stored.Rules, document.Rules, equalRule) {
		return nil
	}
	// Only the mark differs, as after an upgrade. No permission changes, so the result lists no change.
	return r.recordRejection(field, r.write(ctx, namespace, document))
}

func (r *run) logReplaced(field plan.Field, stored []access.Rule) {
	if rules := withoutMark(stored); len(rules) > 0 {
		r.LogReplaced(field, rules)
	}
}

// addSensitive adds an entry's sensitive prefixes. They have a write of their own, so that their rejection can't
// keep a revoked right in force.
func (r *run) addSensitive(ctx context.Context, entry v1.StoreNamespace) error {
	if len(entry.Sensitive) == 0 {
		return nil
	}
	document, err := r.read(ctx, entry.Name)
	if err != nil {
		return err
	}
	prefixes := slices.Clone(document.Sensitive)
	for _, prefix := range entry.Sensitive {
		if !slices.Contains(prefixes, prefix) {
			prefixes = append(prefixes, prefix)
		}
	}
	if len(prefixes) == len(document.Sensitive) {
		return nil
	}
	// A sensitive prefix is enforced in every mode, so it waits until its readers can get in.
	field := plan.Field{Namespace: entry.Name, Name: plan.FieldSensitive}
	if !r.request.HasSigningKeys {
		r.postpone(field, "waits until every member has the signing keys; set spec.access, and see IdentityReady")
		return nil
	}
	lacksRules := r.result.HasProblem(rulesOf(entry.Name)) || r.result.HasProblem(rulesOf(""))
	if lacksRules {
		// The documents don't show a new cluster's initial mode, so ask for the mode in force.
		identity, err := r.Store.WhoAmI(ctx, entry.Name)
		if err != nil {
			return err
		}
		if identity.Mode != access.Enforced {
			r.postpone(field, "waits for the rules")
			return nil
		}
	}
	document.Sensitive = prefixes
	return r.change(field, func() error { return r.write(ctx, entry.Name, document) })
}
