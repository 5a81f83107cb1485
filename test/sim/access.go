package sim

import (
	"context"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// kindAccess changes the access document of the namespace in Key. No history knows it.
const kindAccess history.Kind = "access"

// decision is what a node knew when it allowed a write.
type decision struct {
	author string
	// documents holds the revisions of the documents that cover the write.
	documents map[string]uint64
}

// drawAccess makes up a change of the store's document, the keys' or an unrelated one.
func (c *client) drawAccess() *request {
	r := &request{Operation: history.Operation{Worker: c.number, Kind: kindAccess, Key: pick(c.w.random, "", namespace, "other")}}
	if r.Key == "" || c.w.chance(0.7) {
		r.Value = c.smallValue()
	}
	return r
}

// setAccess returns the change. An empty value removes the document.
func (r *request) setAccess() config.SetAccess {
	change := config.SetAccess{Namespace: r.Key}
	if r.Value != "" {
		change.Document = &access.Document{Rules: []access.Rule{{Who: []string{"user:sim"}, May: []access.Right{access.Write}, Keys: []string{r.Value}}}}
	}
	return change
}

// encode returns the command that a Store makes from the node's state, however stale.
func (op *operation) encode() ([]byte, error) {
	r, view := op.request, op.node.machine.View()
	hasLevel := view.Settings.FeatureLevel >= config.AccessLevel
	if needsLevel(r.Kind) && !hasLevel {
		r.Kind, op.record.Kind = kindSettings, kindSettings // This raises the level.
	}
	scope := namespace
	switch r.Kind {
	case kindSettings:
		scope = ""
	case kindAccess, kindPurge, kindFlood:
		scope = r.Key
	}
	_, store := view.AccessDocument("")
	_, own := view.AccessDocument(scope)
	op.decided.documents = map[string]uint64{"": store, scope: own}
	// A Store repeats a keyed write that lost its author below the level. Clients
	// here don't, so their keyed writes have an author only once that can't happen.
	if hasLevel && (r.idempotency == "" || store != 0) {
		op.decided.author = fmt.Sprint("user:", op.client.number)
	}
	var proposed capture
	s, err := config.NewStore(op.node.machine, &proposed, config.StoreOptions{})
	if err != nil {
		return nil, err
	}
	ctx := config.WithAuthority(context.Background(), config.Authority{Author: op.decided.author, Allow: func(*config.View) error { return nil }})
	if err := r.write(ctx, s, &op.client.w.options); proposed.command == nil {
		return nil, err
	}
	return proposed.command, nil
}

// capture is a replicator that only keeps the command.
type capture struct {
	config.Replicator
	command []byte
}

func (c *capture) Propose(_ context.Context, command []byte, _ bool) (config.Result, error) {
	c.command = command
	return config.Result{}, config.ErrOutcomeUnknown
}

// lostRace reports whether Apply refused the command for its outdated rules.
func (op *operation) lostRace() bool { return op.result.Outcome == config.OutcomeAccessRace }

// applyDecided applies a request unless a document that decided it has changed.
func (m *model) applyDecided(r *request, d decision) config.Result {
	for name, revision := range d.documents {
		if m.documents[name] != revision {
			return config.Result{Outcome: config.OutcomeAccessRace, Revision: m.revision}
		}
	}
	m.author = d.author
	return m.apply(r)
}

func (m *model) setAccess(r *request) config.Result {
	current := m.documents[r.Key]
	if r.Value == "" && current == 0 {
		return config.Result{Outcome: config.OutcomeNotFound, Revision: m.revision}
	}
	m.commit()
	if m.documents[r.Key] = m.revision; r.Value == "" {
		delete(m.documents, r.Key)
	}
	return config.Result{Outcome: config.OutcomeApplied, Revision: m.revision, Current: current}
}
