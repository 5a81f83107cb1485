package httpapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxCanIBytes limits the body of /v1/can-i. It fits a draft access document and the other fields.
const maxCanIBytes = access.MaxDocumentBytes + 16<<10

// getWhoami serves /v1/whoami. It returns the caller's identity, groups and permissions.
func (h *Handler) getWhoami(w http.ResponseWriter, r *http.Request, to target) error {
	// Scripts test a login by this rejection, so a caller without credentials must ask for an answer.
	if _, allowsAnonymous := preference(r, "allow-anonymous"); !allowsAnonymous {
		if err := to.call.RequireIdentity(r.Context()); err != nil {
			return err
		}
	}
	namespace := to.query.Get("namespace")
	if namespace != "" {
		if err := config.CheckNamespace(namespace); err != nil {
			return err
		}
	}
	meta, err := to.call.AdmitQuestion(r.Context(), namespace, nil)
	if err != nil {
		return err
	}
	caller, policy := to.call.Caller(), to.call.Policy()
	groups := append([]string{}, policy.GroupsOf(caller)...)
	for _, team := range caller.Teams.Names() {
		groups = append(groups, access.TeamPrefix+team) // No group's name has a colon.
	}
	if _, wantsDigest := preference(r, "access-digest"); wantsDigest {
		w.Header().Set("Conclave-Access-Digest", accessDigest(policy, caller))
	}
	return writeJSON(w, meta, client.Identity{
		Who:     caller.Name,
		Groups:  groups,
		Expires: caller.Expires.UTC(),
		Pod:     caller.Pod,
		TokenID: caller.TokenID,
		Mode:    policy.Mode(namespace),
		Grants:  policy.GrantsFor(caller, namespace),
		Warning: identity.Warning(caller),
	})
}

// accessDigest returns a hash of the caller's name, and of its mode, grants and sensitive prefixes in every
// namespace. The console drops everything that it has loaded when the hash changes. The revision of the access
// documents would do that at each change of another caller's rule or token too.
func accessDigest(policy *access.Policy, caller access.Caller) string {
	hash := sha256.New()
	storeGrants := policy.GrantsFor(caller, "")
	fmt.Fprintf(hash, "%q %q %q\n", caller.Name, policy.DefaultMode(), storeGrants)
	for _, namespace := range policy.Namespaces() {
		mode, grants := policy.Mode(namespace), policy.GrantsFor(caller, namespace)
		grants = grants[:len(grants)-len(storeGrants)] // The store's grants come last, and are hashed already.
		sensitive := slices.Clone(policy.Document(namespace).Sensitive)
		if mode == access.Enforced && len(storeGrants) == 0 {
			// The caller could test guesses against the hash, so it omits the prefixes outside the caller's keys.
			sensitive = slices.DeleteFunc(sensitive, func(prefix string) bool { return !overlapsGrant(prefix, grants) })
		}
		if mode != policy.DefaultMode() || len(grants) > 0 || len(sensitive) > 0 {
			fmt.Fprintf(hash, "%q %q %q %q\n", namespace, mode, grants, sensitive)
		}
	}
	return hex.EncodeToString(hash.Sum(nil)[:16])
}

// overlapsGrant reports whether a key under prefix can belong to one of the grants.
func overlapsGrant(prefix string, grants []access.Grant) bool {
	return slices.ContainsFunc(grants, func(grant access.Grant) bool {
		return slices.ContainsFunc(grant.Keys, func(key string) bool {
			isFolder := key == "" || strings.HasSuffix(key, "/")
			return strings.HasPrefix(key, prefix) || (isFolder && strings.HasPrefix(prefix, key))
		})
	})
}

// canIRequest is the body of /v1/can-i.
type canIRequest struct {
	Right     access.Right `json:"right"`
	Namespace string       `json:"namespace"`
	Key       *string      `json:"key"`
	Prefix    *string      `json:"prefix"`
	// As asks about another subject instead of the caller.
	As string `json:"as"`
	// Policy is a draft access document, which is evaluated in place of the stored one.
	Policy jsontext.Value `json:"policy"`
}

// need validates the request, and returns the permission that it asks about. Without a key or prefix, that
// covers the whole namespace. Without a namespace, it covers the store.
func (q *canIRequest) need() (access.Need, error) {
	if err := access.CheckRight(q.Right); err != nil {
		return access.Need{}, problem.Malformed.Because("the body: right: %v", err)
	}
	if q.As != "" && q.As != access.Admin {
		if err := access.CheckSubject(q.As); err != nil {
			return access.Need{}, problem.Malformed.Because("the body: as: %v", err)
		}
	}
	item := batchItem{Namespace: q.Namespace, Key: q.Key, Prefix: q.Prefix}
	if q.Key == nil {
		item.Prefix = cmp.Or(q.Prefix, new(string))
		if q.Namespace == "" && *item.Prefix == "" {
			return item.need(q.Right), nil
		}
	}
	return item.need(q.Right), item.check()
}

// postCanI serves /v1/can-i. It says whether the caller has a permission. A question about another subject or a
// draft needs the permission to manage access.
func (h *Handler) postCanI(w http.ResponseWriter, r *http.Request, to target) error {
	body, err := h.gate.ReadBody(r.Body, r.ContentLength, maxCanIBytes)
	if err != nil {
		return err
	}
	defer body.Release() // A draft policy counts against MaxBodyBytes until the response is sent.
	var q canIRequest
	if err := decodeBody(body.Bytes, &q); err != nil {
		return err
	}
	need, err := q.need()
	if err != nil {
		return err
	}
	var needs []access.Need
	if q.As != "" || q.Policy != nil {
		needs = append(needs, access.Need{Right: access.Access, Namespace: q.Namespace, Prefix: true})
	}
	meta, err := to.call.AdmitQuestion(r.Context(), q.Namespace, needs)
	if err != nil {
		return err
	}
	policy := to.call.Policy()
	if q.Policy != nil {
		draft, err := parseAccess(q.Namespace, q.Policy)
		if err != nil {
			return fmt.Errorf("policy: %w", err)
		}
		if err := draft.CheckWildcards(policy.Document(q.Namespace)); err != nil {
			return fmt.Errorf("policy: %w", gate.InvalidAccess(err.Error()))
		}
		policy = policy.With(q.Namespace, draft.Inherit(policy.Document(q.Namespace)))
	}
	caller := to.call.Caller()
	if q.As != "" {
		caller = access.Caller{Name: q.As}
	}
	return writeJSON(w, meta, explainPermission(policy, caller, need))
}

// explainPermission says whether a policy gives a caller a permission, and why.
func explainPermission(policy *access.Policy, caller access.Caller, need access.Need) client.Permission {
	d := policy.DecideFor(caller, need)
	who := caller.Name
	result := client.Permission{
		Allowed: d.Allowed,
		Who:     who,
		Mode:    d.Mode,
		Rule:    d.Rule(),
		Detail:  fmt.Sprintf("%s has %s", who, need),
	}
	if !d.Allowed {
		result.Detail = gate.DescribeMissing(policy, caller, need)
		if d.Passes() {
			result.Detail += fmt.Sprintf("; mode %s serves the request anyway", d.Mode)
		}
	}
	return result
}
