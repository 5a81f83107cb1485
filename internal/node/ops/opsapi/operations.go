package opsapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"

	strict "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// Admin executes admin operations on the node. Its methods are called concurrently, and must return when ctx
// ends. An *admin.Problem is passed on to the client. Any other error becomes an internal server error.
type Admin interface {
	// ChangeMembership changes the membership, if this node leads, and returns
	// when the change is complete.
	ChangeMembership(ctx context.Context, change admin.Change) (admin.Membership, error)
	// TransferLeadership transfers this node's leadership to the named voter, or to the most suitable voter if
	// target is empty. It returns once this node has stepped down.
	TransferLeadership(ctx context.Context, target string) (admin.Transfer, error)
	// TakeSnapshot returns once a snapshot of all applied entries is on disk.
	TakeSnapshot(ctx context.Context) (admin.Snapshot, error)
	// Verify checks the log and the newest snapshot on disk for corruption.
	Verify(ctx context.Context) (admin.Verification, error)
	// ChangeStore changes some of the store's settings and returns the store afterwards.
	ChangeStore(ctx context.Context, change admin.StoreChange) (admin.Store, error)
}

// operationsMax limits the concurrent admin operations. Status requests don't count.
const operationsMax = 16

// An operation handles one admin request, and returns the body of the 200 response.
type operation func(ctx context.Context, r *http.Request) (any, error)

// registerOperations registers the routes that change something or take a long time.
func (a *api) registerOperations(mux *http.ServeMux) {
	post, remove := []string{http.MethodPost}, []string{http.MethodDelete}
	mux.HandleFunc("/admin/v1/members", a.membershipAuth(allowMethods(post, a.serveOperation(a.addLearner))))
	mux.HandleFunc("/admin/v1/members/{id}", a.membershipAuth(allowMethods(remove, a.serveOperation(a.remove))))
	mux.HandleFunc("/admin/v1/members/{id}/promote", a.membershipAuth(allowMethods(post, a.serveOperation(a.promote))))
	mux.HandleFunc("/admin/v1/transfer", a.authorized(allowMethods(post, a.serveOperation(a.transfer))))
	mux.HandleFunc("/admin/v1/snapshot", a.authorized(allowMethods(post, a.serveOperation(a.snapshot))))
	mux.HandleFunc("/admin/v1/verify", a.authorized(allowMethods(post, a.serveOperation(a.verify))))
	mux.HandleFunc("/admin/v1/store", a.authorized(allowMethods(post, a.serveOperation(a.changeStore))))
}

func (a *api) changeStore(ctx context.Context, r *http.Request) (any, error) {
	var change admin.StoreChange
	if err := decodeBody(r, &change); err != nil {
		return nil, err
	}
	return a.admin.ChangeStore(ctx, change)
}

func (a *api) addLearner(ctx context.Context, r *http.Request) (any, error) {
	change := admin.Change{Kind: admin.AddLearner}
	if err := decodeBody(r, &change.Member); err != nil {
		return nil, err
	}
	return a.changeMembership(ctx, r, change)
}

func (a *api) promote(ctx context.Context, r *http.Request) (any, error) {
	return a.changeMembership(ctx, r, admin.Change{
		Kind:   admin.Promote,
		Member: admin.NewMember{MemberID: r.PathValue("id")},
	})
}

func (a *api) remove(ctx context.Context, r *http.Request) (any, error) {
	return a.changeMembership(ctx, r, admin.Change{
		Kind:   admin.Remove,
		Member: admin.NewMember{MemberID: r.PathValue("id")},
	})
}

// changeMembership makes a membership change, conditional on the membership index in If-Match if the header is
// present.
func (a *api) changeMembership(ctx context.Context, r *http.Request, change admin.Change) (any, error) {
	if header := r.Header.Get("If-Match"); header != "" {
		index, err := strconv.ParseUint(strings.Trim(header, `"`), 10, 64)
		// Accept only the canonical form: "17" with its quotes, and without leading zeros.
		if err != nil || index == 0 || header != `"`+strconv.FormatUint(index, 10)+`"` {
			return nil, malformed(`If-Match: want the membershipIndex of a status in quotes, such as "17", not %.40q`, header)
		}
		change.IfIndex = index
	}
	return a.admin.ChangeMembership(ctx, change)
}

func (a *api) transfer(ctx context.Context, r *http.Request) (any, error) {
	var wanted admin.TransferRequest
	if err := decodeBody(r, &wanted); err != nil {
		return nil, err
	}
	return a.admin.TransferLeadership(ctx, wanted.Target)
}

func (a *api) snapshot(ctx context.Context, _ *http.Request) (any, error) {
	return a.admin.TakeSnapshot(ctx)
}

func (a *api) verify(ctx context.Context, _ *http.Request) (any, error) { return a.admin.Verify(ctx) }

// serveOperation returns a handler that runs an operation, with a timeout and a concurrency limit, and writes
// its result. If the client disconnects, the wait ends, but a change that has started continues.
func (a *api) serveOperation(do operation) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case a.operationSlots <- struct{}{}:
			defer func() { <-a.operationSlots }()
		default:
			writeProblem(w, admin.Problem{
				Status: http.StatusServiceUnavailable, Code: "overloaded", Retryable: true,
				Title:  "The node is overloaded",
				Detail: fmt.Sprintf("%d admin requests are in progress; retry later", operationsMax),
			})
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), a.operationTimeout)
		defer cancel()
		result, err := do(ctx, r)
		log := requestLog(r)
		if err != nil {
			log.Warn("admin request failed", "error", err)
			writeProblem(w, problemOf(err))
			return
		}
		log.Info("admin request completed")
		w.Header().Set("Content-Type", "application/json")
		writeJSON(w, http.StatusOK, result)
	}
}

// problemOf returns the *admin.Problem in err, or else an internal server error.
func problemOf(err error) admin.Problem {
	if problem := (*admin.Problem)(nil); errors.As(err, &problem) {
		return *problem
	}
	return admin.Problem{
		Status: http.StatusInternalServerError, Code: "internal", Outcome: admin.OutcomeUnknown,
		Title: "Internal error; see the node's log", Detail: err.Error(),
	}
}

// decodeBody decodes the request's JSON body into value. It rejects unknown and duplicate fields.
func decodeBody(r *http.Request, value any) error {
	mediaType, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || mediaType != "application/json" {
		return &admin.Problem{
			Status: http.StatusUnsupportedMediaType, Code: "unsupported_media_type",
			Title: "The body must be JSON", Detail: "send it with Content-Type: application/json",
		}
	}
	var body bytes.Buffer
	decoder := json.NewDecoder(io.TeeReader(r.Body, &body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(value); err != nil {
		if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
			return &admin.Problem{
				Status: http.StatusRequestEntityTooLarge, Code: "too_large", Title: "The body is too large",
				Detail: fmt.Sprintf("the limit is %d bytes", tooLarge.Limit),
			}
		}
		return malformed("invalid body: %v", err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return malformed("remove the data after the body's JSON object")
	}
	// Decode again with the strict package, only to find duplicates. The first decoder silently keeps the last
	// of two fields with one name, in any letter case.
	err = strict.Unmarshal(body.Bytes(), value, strict.MatchCaseInsensitiveNames(true))
	if repeated, ok := errors.AsType[*jsontext.SyntacticError](err); ok && errors.Is(err, jsontext.ErrDuplicateName) {
		return malformed("invalid body: duplicate field %.80q; remove one", repeated.JSONPointer.LastToken())
	}
	return nil
}

func malformed(detail string, args ...any) error {
	return &admin.Problem{
		Status: http.StatusBadRequest, Code: "malformed", Title: "Malformed request",
		Detail: fmt.Sprintf(detail, args...),
	}
}
