package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/audit"
	"github.com/conclave-dev/conclave/internal/identity"
	"github.com/conclave-dev/conclave/pkg/access"
)

var (
	decisionsSample       = counter("conclave_access_decisions_total", "Access decisions. Open mode makes none.", "decision")
	defaultModeSample     = gauge("conclave_access_default_mode", "1 for the mode of namespaces without their own.", "mode")
	namespaceModesSample  = gauge("conclave_access_namespaces", "Namespaces with an access document, by effective mode.", "mode")
	auditDroppedSample    = counter("conclave_audit_dropped_total", "Audit entries lost to a limit or a failed write.")
	unauthenticatedSample = counter("conclave_authentication_failures_total", "Requests with invalid credentials, in any mode.", "cause")
	cachedTokensSample    = gauge("conclave_identity_cached_tokens", "Verified ServiceAccount tokens in the cache.")
	identityFailingSample = gauge("conclave_identity_file_failing", "1 while the identity file is missing or invalid.")
	signingKeysSample     = gauge("conclave_identity_keys", "Keys that verify ServiceAccount tokens.")
	verificationsSample   = counter("conclave_identity_verifications_total", "Signature checks of tokens and client certificates.")
)

func (n *node) collectAccess(ch chan<- prometheus.Metric, policy *access.Policy) {
	d := n.clients.Decisions()
	decisionsSample.emit(ch, float64(d.Allowed), audit.Allowed)
	decisionsSample.emit(ch, float64(d.Refused), audit.Refused)
	decisionsSample.emit(ch, float64(d.WouldRefuse), audit.WouldRefuse)
	for _, cause := range identity.Causes() {
		unauthenticatedSample.emit(ch, float64(d.Unauthenticated[string(cause)]), string(cause))
	}
	defaultMode, namespaces := n.effectiveModes(policy)
	for _, mode := range accessModes {
		defaultModeSample.emit(ch, boolean(mode == defaultMode), string(mode))
		namespaceModesSample.emit(ch, float64(len(namespaces[mode])), string(mode))
	}
	s := n.callers.Status()
	cachedTokensSample.emit(ch, float64(s.CachedTokens))
	identityFailingSample.emit(ch, boolean(s.FileError != ""))
	signingKeysSample.emit(ch, float64(len(s.KeyIDs)))
	verificationsSample.emit(ch, float64(s.Verifications))
	auditDroppedSample.emit(ch, float64(n.audit.Dropped()))
}
