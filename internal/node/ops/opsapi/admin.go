package opsapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// authorized is middleware that requires a valid token or client certificate, and logs the request. If the
// request has an Authorization header, the certificate is ignored. A browser presents its certificate on behalf
// of any page, so cross-origin requests may change nothing.
func (a *api) authorized(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := a.crossOrigin.Check(r); err != nil {
			writeProblem(w, admin.Problem{
				Status: http.StatusForbidden,
				Code:   "cross_origin",
				Title:  "Cross-origin request refused",
				Detail: err.Error() + "; send the request from outside a browser",
			})
			return
		}
		callerRole, err := a.credentials.tokenRole(r)
		log := a.log.With("method", r.Method, "path", r.URL.Path, "remote", r.RemoteAddr)
		if r.Header.Get("Authorization") == "" {
			var identity pki.Identity
			callerRole, identity = certificateRole(r, a.clusterID, time.Now())
			if callerRole != roleNone {
				log = log.With("certificate", identity.String())
			}
		}
		switch {
		case err != nil:
			log.Error("admin request refused: no usable tokens", "error", err)
			writeProblem(w, admin.Problem{
				Status:    http.StatusServiceUnavailable,
				Code:      "credentials_unavailable",
				Title:     "Admin tokens are unavailable",
				Detail:    "fix the node's token files; its log names the problem",
				Retryable: true,
			})
		case callerRole == roleNone:
			log.Warn("admin request refused: no valid token or certificate")
			w.Header().Set("WWW-Authenticate", `Bearer realm="conclave"`)
			w.Header().Set("Connection", "close") // Only a new connection can present a renewed certificate.
			writeProblem(w, admin.Problem{
				Status: http.StatusUnauthorized,
				Code:   "unauthorized",
				Title:  "The admin endpoints need a valid token or certificate",
				Detail: a.unauthorizedDetail(r),
			})
		// A backup or restore token is valid for only one route.
		case onlyPath[callerRole] != "" && onlyPath[callerRole] != r.URL.Path:
			log.Warn("admin request refused: the token is for another route", "role", callerRole)
			writeProblem(w, admin.Problem{
				Status: http.StatusForbidden, Code: "forbidden", Title: "The token doesn't open this route",
				Detail: "a " + string(callerRole) + " token opens only " + onlyPath[callerRole] + "; use an admin token",
			})
		default:
			log = log.With("role", callerRole)
			log.Debug("admin request")
			ctx := context.WithValue(r.Context(), roleKey{}, callerRole)
			next(w, r.WithContext(context.WithValue(ctx, logKey{}, log)))
		}
	}
}

// unauthorizedDetail returns the detail of a 401 response, which names the accepted credentials.
func (a *api) unauthorizedDetail(r *http.Request) string {
	detail := "send a token as Authorization: Bearer TOKEN"
	if r.TLS != nil && a.clusterID != "" {
		person := pki.Identity{Cluster: a.clusterID, Role: pki.RoleAdmin, Name: "NAME"}
		detail += ", or connect with a certificate issued to " + person.String()
	}
	return detail
}

// roleKey is the context key of the caller's role.
type roleKey struct{}

// logKey is the context key of a logger whose attributes identify the request and its caller.
type logKey struct{}

// membershipAuth admits callers who may change the membership. In a managed cluster
// that is only the operator, which would undo an admin's changes.
func (a *api) membershipAuth(next http.HandlerFunc) http.HandlerFunc {
	return a.authorized(func(w http.ResponseWriter, r *http.Request) {
		if a.managed && r.Context().Value(roleKey{}) != roleOperator {
			writeProblem(w, admin.Problem{
				Status: http.StatusConflict,
				Code:   admin.CodeManaged,
				Title:  "The operator manages this cluster's membership",
				Detail: "change spec.replicas of the RaftCluster instead",
			})
			return
		}
		next(w, r)
	})
}

// status responds with the node's admin.Status.
func (a *api) status(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	status := a.node.Status()
	status.Managed = a.managed
	writeJSON(w, http.StatusOK, status)
}

// writeProblem writes an error response. It derives Type from Code, and Outcome defaults to rejected.
func writeProblem(w http.ResponseWriter, problem admin.Problem) {
	problem.Outcome = cmp.Or(problem.Outcome, admin.OutcomeRejected)
	problem.Type = "/problems/" + strings.ReplaceAll(problem.Code, "_", "-")
	w.Header().Set("Content-Type", admin.ProblemType)
	writeJSON(w, problem.Status, problem)
}

// writeJSON writes a JSON response. It ignores errors: the types of package admin can always be encoded, and a
// write error means that the client has disconnected.
func writeJSON(w http.ResponseWriter, status int, value any) {
	body, _ := json.Marshal(value)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)+1)) // A flushed reply is then complete.
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n'))
}
