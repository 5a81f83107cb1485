package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/conclave-dev/conclave/internal/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// permits saves reads an allocation.
var permits = sync.Pool{New: func() any { return new(permit) }}

// guard serves a request under its row's needs, and audits it.
func (h *Handler) guard(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	if row.needs.scope == public {
		return h.serveRow(row, w, r, to)
	}
	p := permits.Get().(*permit) //nolint:forcetypeassert // the pool holds nothing else
	p.handler, p.request, p.header, p.scope = h, r, w.Header(), row.needs.scope
	reads := slices.Contains(reading, r.Method)
	p.changes = !reads && !to.query.Has("dry-run")
	if p.changes && strings.HasPrefix(row.path, "/v1/releases/") {
		p.release = to.name
	}
	to.permit = p
	err := p.begin(r.Context(), row.needs, to)
	if err == nil && reads {
		err = h.serveRow(row, w, r, to)
	} else if err == nil {
		err = p.redact(h.serveRow(row, w, r.WithContext(p.authorize(r.Context(), nil)), to))
	}
	err = p.record(err)
	if reads { // A write's context may outlive the request, and refers to the permit.
		*p = permit{}
		permits.Put(p)
	}
	return err
}

func (h *Handler) serveRow(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	if _, conditional := r.Header["If-Match"]; conditional {
		return h.serveIfMatch(row, w, r, to)
	}
	return row.serve(h, w, r, to)
}

// begin identifies the caller and admits the request, unless its body names the needs.
func (p *permit) begin(ctx context.Context, n needs, to target) error {
	p.identify(p.handler.policy(p.handler.Store.Current()))
	if p.cause() == identity.UnknownToken && (p.changes || p.policy.Mode(to.namespace) != access.Open) &&
		strings.Contains(p.request.Header.Get("Authorization"), access.TokenPrefix) {
		// The token may be new. Its first write must have an author, in open mode too.
		p.catchUp(ctx)
	}
	if n.scope == inBody {
		return nil
	}
	list, err := n.appendTo(p.inline[:0], to)
	if err != nil {
		return err
	}
	return p.admit(ctx, list)
}

// authorize returns the context of a write. The store checks the permit against the
// rules under which each proposal will be applied. also is an optional further check.
func (p *permit) authorize(ctx context.Context, also func(*config.View) error) context.Context {
	author := p.author()
	return config.WithAuthority(ctx, config.Authority{Author: author, Allow: func(view *config.View) error {
		if err := p.check(view); err != nil {
			return err
		}
		if now := p.author(); now != "" && now != author {
			return fmt.Errorf("%w: this member learned of the credential during the write", config.ErrOverloaded)
		}
		if also != nil {
			return also(view)
		}
		return nil
	}})
}

func (p *permit) author() string {
	if p.caller.Name == access.Anonymous {
		return ""
	}
	return cmp.Or(p.caller.Resource, p.caller.Name)
}

// flooredPolicy is a stored policy with InitialAccessMode applied.
type flooredPolicy struct{ stored, effective *access.Policy }

// policy returns the rules in force at a view. Unchanged rules keep their address.
func (h *Handler) policy(view *config.View) *access.Policy {
	stored := view.Access()
	if h.InitialAccessMode == "" || stored.MinimumMode() != "" {
		return stored
	}
	cached := h.floored.Load()
	if cached == nil || cached.stored != stored {
		var d access.Document
		if current := stored.Document(""); current != nil {
			d = *current
		}
		d.MinimumMode = h.InitialAccessMode
		cached = &flooredPolicy{stored, stored.With("", &d)}
		h.floored.Store(cached)
	}
	return cached.effective
}
