package opsapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/pki"
)

// authorized lets only those through who hold a token of any role or a certificate
// of one, and logs who did what. A token that is sent counts, whatever certificate
// the connection has. A browser shows a certificate whichever page asks, so pages
// of other origins may change nothing.
func (a *api) authorized(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := a.browsers.Check(r); err != nil {
			refuse(w, admin.Problem{
				Status: http.StatusForbidden,
				Code:   "cross_origin",
				Title:  "Cross-origin request refused",
				Detail: err.Error() + "; send the request from outside a browser",
			})
			return
		}
		holder, err := a.credentials.holder(r)
		log := a.log.With("method", r.Method, "path", r.URL.Path, "remote", r.RemoteAddr)
		if r.Header.Get("Authorization") == "" {
			var who pki.Identity
			holder, who = certified(r, a.clusterID, time.Now())
			if holder != roleNone {
				log = log.With("certificate", who.String())
			}
		}
		switch {
		case err != nil:
			log.Error("admin request refused: no usable tokens", "error", err)
			refuse(w, admin.Problem{
				Status:    http.StatusServiceUnavailable,
				Code:      "credentials_unavailable",
				Title:     "Admin tokens are unavailable",
				Detail:    "fix the node's token files; its log names the problem",
				Retryable: true,
			})
		case holder == roleNone:
			log.Warn("admin request refused: no valid token or certificate")
			w.Header().Set("WWW-Authenticate", `Bearer realm="conclave"`)
			w.Header().Set("Connection", "close") // Only a new connection can present a renewed certificate.
			refuse(w, admin.Problem{
				Status: http.StatusUnauthorized,
				Code:   "unauthorized",
				Title:  "The admin endpoints need a valid token or certificate",
				Detail: a.unauthorizedDetail(r),
			})
		case onlyPath[holder] != "" && onlyPath[holder] != r.URL.Path:
			log.Warn("admin request refused: the token is for another route", "role", holder)
			refuse(w, admin.Problem{
				Status: http.StatusForbidden, Code: "forbidden", Title: "The token doesn't open this route",
				Detail: "a " + string(holder) + " token opens only " + onlyPath[holder] + "; use an admin token",
			})
		default:
			log = log.With("role", holder)
			log.Debug("admin request")
			ctx := context.WithValue(r.Context(), roleKey{}, holder)
			next(w, r.WithContext(context.WithValue(ctx, logKey{}, log)))
		}
	}
}

// unauthorizedDetail tells what would be valid.
func (a *api) unauthorizedDetail(r *http.Request) string {
	detail := "send a token as Authorization: Bearer TOKEN"
	if r.TLS != nil && a.clusterID != "" {
		person := pki.Identity{Cluster: a.clusterID, Role: pki.RoleAdmin, Name: "NAME"}
		detail += ", or connect with a certificate issued to " + person.String()
	}
	return detail
}

// roleKey is where a request's context holds the role of who sent it.
type roleKey struct{}

// logKey is where it holds the log that tells whose request it is.
type logKey struct{}

// membershipAuth admits callers who may change the membership. In a managed cluster
// that is only the operator, which would undo an admin's changes.
func (a *api) membershipAuth(next http.HandlerFunc) http.HandlerFunc {
	return a.authorized(func(w http.ResponseWriter, r *http.Request) {
		if a.managed && r.Context().Value(roleKey{}) != roleOperator {
			refuse(w, admin.Problem{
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

// status answers with the node's admin.Status.
func (a *api) status(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	status := a.node.Status()
	status.Managed = a.managed
	writeJSON(w, http.StatusOK, status)
}

// refuse answers with a problem; its type is derived from its code, and nothing
// has changed unless it says otherwise.
func refuse(w http.ResponseWriter, problem admin.Problem) {
	problem.Outcome = cmp.Or(problem.Outcome, admin.OutcomeRejected)
	problem.Type = "/problems/" + strings.ReplaceAll(problem.Code, "_", "-")
	w.Header().Set("Content-Type", admin.ProblemType)
	writeJSON(w, problem.Status, problem)
}

// writeJSON writes the status and the value. The values are types of package
// admin, which can always be encoded; a reader that has gone is no news.
func writeJSON(w http.ResponseWriter, status int, value any) {
	body, _ := json.Marshal(value)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)+1)) // A flushed reply is then complete.
	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n'))
}
