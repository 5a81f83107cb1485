package opsapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

const (
	// contactPollsMax limits the concurrent requests for contacts. An operator needs one.
	contactPollsMax = 16
	// contactsWait is the longest wait of a long poll. It is below the server's timeouts.
	contactsWait = 25 * time.Second
	// contactsInterval is how often a long poll checks for a change. It has to poll, because a member that stops
	// responding causes no event.
	contactsInterval = 100 * time.Millisecond
)

// contacts responds with the node's admin.Contacts, which say which members the leader can reach. With
// ?after=VERSION, it first waits until their version differs.
func (a *api) contacts(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	for name := range query {
		if name != "after" {
			writeProblem(w, problemOf(malformed("unknown parameter %.40q; use after=VERSION or none", name)))
			return
		}
	}
	select {
	case a.contactPolls <- struct{}{}:
		defer func() { <-a.contactPolls }()
	default:
		writeProblem(w, admin.Problem{
			Status: http.StatusServiceUnavailable, Code: "overloaded", Retryable: true,
			Title:  "The node is overloaded",
			Detail: fmt.Sprintf("%d requests are waiting for contacts; retry later", contactPollsMax),
		})
		return
	}
	// The timeout ends the request if the Raft loop is stuck.
	ctx, cancel := context.WithTimeout(r.Context(), contactsWait+admin.ContactsIdleTimeout)
	defer cancel()
	contacts, err := a.node.Contacts(ctx)
	if err != nil {
		writeProblem(w, problemOf(err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if query.Has("after") && query.Get("after") == contacts.Version {
		contacts = a.awaitContacts(ctx, w, contacts)
	}
	_ = json.NewEncoder(w).Encode(contacts) // A write error means that the client has disconnected.
}

// awaitContacts returns the node's contacts once they differ from known, or after contactsWait.
// Meanwhile it sends newlines as keep-alives, which JSON allows before a value.
func (a *api) awaitContacts(ctx context.Context, w http.ResponseWriter, known admin.Contacts) admin.Contacts {
	began := time.Now()
	var lastKeepAlive time.Time
	for time.Since(began) < contactsWait {
		if time.Since(lastKeepAlive) >= admin.ContactsKeepAlive {
			lastKeepAlive = time.Now()
			// A failed write cancels ctx.
			_, _ = io.WriteString(w, "\n")
			_ = http.NewResponseController(w).Flush()
		}
		if !bounded.SleepAligned(ctx, contactsInterval) {
			return admin.Contacts{}
		}
		contacts, err := a.node.Contacts(ctx)
		if err != nil {
			// The status line is already sent. The caller's next request gets the error.
			return admin.Contacts{}
		}
		if contacts.Version != known.Version {
			return contacts
		}
	}
	return known
}
