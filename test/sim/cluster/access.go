package cluster

import (
	"context"
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// This file simulates changes to access documents, which hold the permissions of a namespace or of the whole
// store. A node authorizes a write against its own, possibly stale, documents. If one of them changes before the
// write is applied, the store must refuse the write. The model, the simulator's reference store, predicts this.

// kindAccess changes the access document of the namespace in Key. The linearizability check omits it.
const kindAccess history.Kind = "access"

// accessDecision records the state on which a node authorized a write.
type accessDecision struct {
	// author is the author to record for the write, or "" for no author.
	author string
	// documents holds the revisions of the access documents that cover the write, by namespace. The namespace ""
	// is the whole store, and revision 0 means that there is no document.
	documents map[string]uint64
}

// drawAccess returns a random change to an access document: of the whole store, of the clients' namespace, or of
// an unrelated namespace.
func (c *client) drawAccess() *request {
	r := &request{
		Operation: history.Operation{Worker: c.number, Kind: kindAccess, Key: pick(c.w.random, "", namespace, "other")},
	}
	// A request without a value removes the document. The whole store's document is never removed.
	if r.Key == "" || c.w.chance(0.7) {
		r.Value = c.smallValue()
	}
	return r
}

// setAccess returns the command for a kindAccess request. An empty value removes the document.
func (r *request) setAccess() config.SetAccess {
	change := config.SetAccess{Namespace: r.Key}
	if r.Value != "" {
		change.Document = &access.Document{
			Rules: []access.Rule{{Who: []string{"user:sim"}, May: []access.Right{access.Write}, Keys: []string{r.Value}}},
		}
	}
	return change
}

// encode returns the command that a Store would propose, given the node's possibly stale state, and sets
// op.authorization. While a change of the settings is due, such as a raise of the feature level, encode turns a
// request that needs a feature level into that change.
func (op *operation) encode() ([]byte, error) {
	r, view := op.request, op.node.machine.View()
	hasLevel := view.Settings.FeatureLevel >= feature.AccessLevel
	if change, isDue := op.client.w.options.dueSettings(view); isDue && needsFeatureLevel(r.Kind) {
		r.Kind, op.record.Kind = kindSettings, kindSettings
		r.settings = change
	}
	// scope is the namespace that the request writes to, or "" for the whole store.
	scope := namespace
	switch r.Kind {
	case kindSettings:
		scope = ""
	case kindAccess, kindPurge, kindFlood:
		scope = r.Key
	}
	_, storeDocument := view.AccessDocument("")
	_, scopeDocument := view.AccessDocument(scope)
	op.authorization.documents = map[string]uint64{"": storeDocument, scope: scopeDocument}
	// The store binds an idempotency key to the write's author, but a node that hasn't yet applied the access
	// feature level sends no author. A resend through such a node would look like another write with the same
	// key. A real Store then retries, and the simulated clients don't. So a write with a key gets an author only
	// once the whole store has an access document, which makes the store refuse that node's stale attempt.
	if hasLevel && (r.idempotencyKey == "" || storeDocument != 0) {
		op.authorization.author = fmt.Sprint("user:", op.client.number)
	}
	var proposed commandRecorder
	s, err := config.NewStore(op.node.machine, &proposed, config.StoreOptions{})
	if err != nil {
		return nil, err
	}
	ctx := config.WithAuthority(context.Background(), config.Authority{
		Author: op.authorization.author,
		Allow:  func(*config.View) error { return nil },
	})
	// A Store encodes a command as part of proposing it, so run the write against the recorder. The recorder
	// makes every proposal fail, so err matters only if nothing was proposed.
	err = r.write(ctx, s, &op.client.w.options)
	if proposed.command == nil {
		return nil, err
	}
	return proposed.command, nil
}

// commandRecorder is a replicator that records the proposed command and replicates nothing.
type commandRecorder struct {
	config.Replicator
	command []byte
}

func (c *commandRecorder) Propose(_ context.Context, command []byte, _ bool) (config.Result, error) {
	c.command = command
	return config.Result{}, config.ErrOutcomeUnknown
}

// lostAccessRace reports whether Apply refused the command because the access rules had changed since it was
// authorized.
func (op *operation) lostAccessRace() bool { return op.result.Outcome == config.OutcomeAccessRace }

// applyIfAuthorized applies a request, unless an access document that authorized it has changed.
func (m *model) applyIfAuthorized(r *request, d accessDecision) config.Result {
	for name, revision := range d.documents {
		if m.documents[name] != revision {
			return config.Result{Outcome: config.OutcomeAccessRace, Revision: m.revision}
		}
	}
	m.author = d.author
	return m.apply(r)
}

// setAccess sets or removes an access document. The model keeps only the document's revision.
func (m *model) setAccess(r *request) config.Result {
	current := m.documents[r.Key]
	if r.Value == "" && current == 0 {
		return config.Result{Outcome: config.OutcomeNotFound, Revision: m.revision}
	}
	m.addRevision()
	if r.Value == "" {
		delete(m.documents, r.Key)
	} else {
		m.documents[r.Key] = m.revision
	}
	return config.Result{Outcome: config.OutcomeApplied, Revision: m.revision, Current: current}
}
