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
	return rules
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
	}
	return r.documents[namespace].Document, nil
}

// write replaces a document, unless somebody has changed it since read.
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
	return r.recordRefusal(rulesOf(namespace), err)
}

// adoptNamespaces records the namespaces whose rules are declared for the first time. It leaves out those whose
// rules the store refuses. Otherwise the revert of a mistyped entry would remove the rules that it never replaced.
func (r *run) adoptNamespaces(ctx context.Context) error {
	if r.request.ReadOnly {
		return nil
	}
	var adopted []string
	for _, entry := range r.request.Namespaces {
		if entry.Rules == nil || slices.Contains(r.request.Managed, entry.Name) {
			continue
		}
		if err := r.checkRules(ctx, entry.Name, convertRules(*entry.Rules)); err != nil {
			return err
		}
		if !r.result.HasProblem(rulesOf(entry.Name)) {
			adopted = append(adopted, entry.Name)
		}
	}
	if len(adopted) == 0 {
		return nil
	}
	return r.RecordManaged(adopted)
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
	document.Rules = slices.Concat(wanted, without(document.Rules, wanted))
	err = r.write(ctx, "", document)
	if refusalCause(err) != "" {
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

func (r *run) replaceRules(ctx context.Context, namespace string, declared *[]v1.AccessRule) error {
	field := rulesOf(namespace)
	if declared == nil || r.result.HasProblem(field) {
		return nil
	}
	document, err := r.read(ctx, namespace)
	if err != nil {
		return err
	}
	wanted := convertRules(*declared)
	if slices.EqualFunc(document.Rules, wanted, equalRule) {
		return nil
	}
	return r.change(field, func() error {
		if len(document.Rules) > 0 {
			r.LogReplaced(field, document.Rules)
		}
		document.Rules = wanted
		return r.write(ctx, namespace, document)
	})
}

// addSensitive adds an entry's sensitive prefixes. They have a write of their own, so that their refusal can't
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
