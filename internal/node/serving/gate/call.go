package gate

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
	"weak"

	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/node/serving/lint"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Request describes a client's request to Begin.
type Request struct {
	Credentials identity.Credentials
	// ReplyHeader gets the headers that the gate sets, such as Conclave-Access and Conclave-Warning. It may be nil.
	ReplyHeader http.Header
	// Namespace is the namespace in the request's path, if any.
	Namespace string
	// AllowAnonymous accepts a request without credentials, if it needs no permission.
	AllowAnonymous bool
	// Changes is set if the request may change the store. It is false for reads and dry runs.
	Changes bool
	// OnlyReads is set for a read, but not for a dry run of a write.
	OnlyReads bool
	// Lint has the options of the checks of a change.
	Lint lint.Options
	// Force overrides the rejection of a harmful change. It is "true" for any rejection, or one rejection's digest.
	Force string
	// Reason goes into the history of a write.
	Reason string
	// Release or Channel names what the request changes. The audit log records it with Method.
	Release, Channel, Method string
}

// Call gives one request access to the store. It holds the caller's identity, the permissions that the request
// needs, and the latest access decision. One goroutine uses it, from Begin to End.
type Call struct {
	gate    *Gate
	request Request
	// needs holds the permissions that were last passed to Admit.
	needs []access.Need
	// inlineNeeds saves most requests an allocation for needs.
	inlineNeeds [2]access.Need
	// shortFormLayers holds the layers from which needs was built, in a render that names only a channel.
	shortFormLayers string

	// policy holds the access rules under which the caller was last authenticated.
	policy *access.Policy
	// sleepingPolicy replaces policy while a long poll or a watch is idle.
	sleepingPolicy weak.Pointer[access.Policy]

	caller access.Caller
	// authErr says why the credentials are invalid, or is nil.
	authErr error
	// trustChanged is closed when signing keys, CAs or the admin token change.
	trustChanged <-chan struct{}
	// caughtUp is set once catchUp has tried to fetch the newest access rules. That happens at most once.
	caughtUp bool
	// writing is set once WriteTimeout applies instead of ReadTimeout.
	writing bool
	// hedge, unless nil, gives linearizable reads an alternative to a slow read barrier, such as asking a peer.
	hedge config.Hedge

	// decision is the latest access decision, and recorded the last decision that was counted and audited.
	decision, recorded decision
	// requestID is shared by the call's audit lines and its error response. It is empty until the first line.
	requestID string
	// sensitivePrefixes lists the prefixes that the request overlaps, and that the rules mark as sensitive. It
	// is the value of the header Conclave-Sensitive.
	sensitivePrefixes string
}

// callPool saves reads an allocation.
var callPool = sync.Pool{New: func() any { return new(Call) }}

// Begin identifies the caller. Call Admit next, and End last.
func (g *Gate) Begin(ctx context.Context, r Request) *Call {
	c := callPool.Get().(*Call)
	c.gate, c.request = g, r
	c.identify(g.policy(g.store.Current()))
	if c.needsNewestTokens() {
		c.catchUp(ctx)
	}
	c.promptRenewal()
	return c
}

// needsNewestTokens reports whether Begin must fetch the newest access rules to identify the caller. The
// tokens that the store issues are replicated with the rules, so an unknown token may just be too new for
// this member.
func (c *Call) needsNewestTokens() bool {
	if c.authFailureCause() != identity.UnknownToken {
		return false
	}
	// A read in open mode ignores the rules. A write needs the identity in every mode, because history must
	// record its author.
	identityMatters := c.request.Changes || c.policy.Mode(c.request.Namespace) != access.Open
	return identityMatters && c.request.Credentials.HasStoreToken()
}

// SetReplyHeader replaces Request.ReplyHeader, when the reply moves to another writer.
func (c *Call) SetReplyHeader(header http.Header) { c.request.ReplyHeader = header }

// promptRenewal sets the headers that make a client renew its credential.
func (c *Call) promptRenewal() {
	header := c.request.ReplyHeader
	if header == nil {
		return
	}
	if identity.TokenExpiresSoon(&c.caller) {
		header.Set("Conclave-Token-Expires", c.caller.Expires.UTC().Format(time.RFC3339))
	}
	if c.authFailureCause() == identity.Expired && !c.request.Credentials.HasToken() {
		// The client certificate has expired, and only a new connection can present a renewed one. A 401 would
		// close the connection, but a namespace that doesn't enforce its rules sends no 401.
		header.Set("Connection", "close")
	}
}

// End counts and audits the call. It returns the request's error without the details
// that the caller may not read. The call must not be used afterwards.
func (c *Call) End(err error) error {
	err = c.recordDecision(c.redact(err))
	if !c.writing { // A write's context may outlive the request, and refers to the call.
		*c = Call{}
		callPool.Put(c)
	}
	return err
}

// Caller returns the caller as last identified.
func (c *Call) Caller() access.Caller { return c.caller }

// Policy returns the rules of the latest decision.
func (c *Call) Policy() *access.Policy { return c.policy }

// releasePolicy lets the garbage collector free the call's policy once the store has replaced it.
//
// A policy indexes the access documents of all namespaces, and each change of any document builds a new one. A change
// in another namespace doesn't wake a waiting reader. With a strong reference, each reader could therefore keep
// another policy of hundreds of KiB in memory.
func (c *Call) releasePolicy() {
	if c.policy != nil {
		c.sleepingPolicy = weak.Make(c.policy)
		c.policy = nil
	}
}

// restorePolicy undoes releasePolicy. If the policy was freed, it decides the call's access under the newest rules.
func (c *Call) restorePolicy() {
	if c.policy != nil {
		return // The call isn't idle.
	}
	c.policy = c.sleepingPolicy.Value()
	if c.policy == nil {
		c.identify(c.gate.policy(c.gate.store.Current()))
		c.decide()
	}
}

// identify authenticates the request's credentials under a policy.
func (c *Call) identify(policy *access.Policy) {
	c.policy = policy
	c.caller = access.Caller{Name: access.Anonymous}
	authenticator := c.gate.options.Identity
	if authenticator != nil {
		c.trustChanged = authenticator.Changed()
		c.caller, c.authErr = authenticator.Identify(c.request.Credentials, policy)
	}
	if c.request.Credentials.Asserts() && (c.authErr != nil || authenticator == nil) {
		// The request claims to come from the operator, on behalf of a Kubernetes resource, but isn't verified.
		// A namespace in open mode would serve it as anonymous. Such a namespace relies on the NetworkPolicy,
		// which lets the operator through, whichever resource it acts for. Confined enforces the rules in every
		// mode.
		c.caller.Confined = true
	}
}

// authFailureCause returns why the credentials are invalid, or "".
func (c *Call) authFailureCause() identity.Cause {
	if invalid, ok := errors.AsType[*identity.Error](c.authErr); ok {
		return invalid.Cause
	}
	return ""
}

// mustReauthenticate reports whether the credential has expired, or the node's trusted keys have changed, since
// it was verified.
func (c *Call) mustReauthenticate() bool {
	select {
	case <-c.trustChanged:
		return true
	default:
		return !c.caller.Expires.IsZero() && !time.Now().Before(c.caller.Expires)
	}
}

// TrustChanged returns a channel that closes when signing keys, CAs or the admin token change. An idle request
// must then call Recheck.
func (c *Call) TrustChanged() <-chan struct{} { return c.trustChanged }

// Expiry returns a channel that fires when the credential expires, or nil if it never does. An idle request must
// then call Recheck.
func (c *Call) Expiry() <-chan time.Time {
	if c.caller.Expires.IsZero() {
		return nil
	}
	return time.After(max(time.Until(c.caller.Expires), time.Millisecond))
}
