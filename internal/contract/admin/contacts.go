package admin

import (
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"net/http"
	"net/url"
	"time"
)

// ContactsPath is the route of the long poll for a leader's Contacts.
const ContactsPath = "/admin/v1/contacts"

const (
	// ContactsKeepAlive is how often a waiting long poll sends a newline. Without it, a caller couldn't
	// distinguish a leader that has nothing to report from a leader that has vanished or is frozen.
	ContactsKeepAlive = time.Second
	// ContactsIdleTimeout is how long the client waits for the next byte from a known leader.
	ContactsIdleTimeout = 2 * ContactsKeepAlive
	// ContactsSearchTimeout is how long the client waits for the next byte while it looks for a leader. A leader
	// that lacks CPU needs that long. The wait delays nothing, because the caller polls all members at once.
	ContactsSearchTimeout = 10 * time.Second

	// A member is silent after silentElectionTimeouts maximum election timeouts, and at least minSilence.
	silentElectionTimeouts = 3
	minSilence             = 3 * time.Second
)

// Contact classifies how recently a member has responded to the leader.
type Contact string

const (
	// ContactHeard: the member has acknowledged entries in this term, and has responded within the
	// maximum election timeout. The leader itself is always heard.
	ContactHeard Contact = "heard"
	// ContactLate: the member is neither heard nor silent.
	ContactLate Contact = "late"
	// ContactSilent: the member hasn't responded for three maximum election timeouts, and at least 3 s.
	ContactSilent Contact = "silent"
)

// Contacts is the response of GET /admin/v1/contacts. A node that doesn't lead responds with the zero
// value. A leader steps down after one election timeout without a quorum, so a leader that reports
// a silent member has a quorum without it.
type Contacts struct {
	// Leader is the name of the node that responded, if it leads.
	Leader string `json:"leader,omitempty"`
	// Members holds the contact with each member, by name.
	Members map[string]Contact `json:"members,omitempty"`
	// Version changes whenever another field does.
	Version string `json:"version,omitempty"`
}

// ContactsOf derives a node's Contacts from its status. The node may run any release.
func ContactsOf(status *Status) Contacts {
	if status.Role != "Leader" {
		return Contacts{}
	}
	electionTimeout := time.Duration(status.ElectionTimeoutMaxMillis) * time.Millisecond
	members := map[string]Contact{status.Name: ContactHeard}
	for _, member := range status.Members {
		// During a replacement two members share a name, and the better contact counts.
		contact := contactWith(member, electionTimeout)
		other, shared := members[member.Name]
		if !shared || other == ContactSilent || contact == ContactHeard {
			members[member.Name] = contact
		}
	}
	version := fnv.New64a()
	fmt.Fprint(version, status.Name, members) // fmt sorts a map's keys.
	return Contacts{Leader: status.Name, Members: members, Version: fmt.Sprintf("%016x", version.Sum64())}
}

// contactWith classifies one member of a leader's status.
func contactWith(member Member, electionTimeout time.Duration) Contact {
	if member.SinceContactMillis == nil {
		return ContactLate
	}
	silence := time.Duration(*member.SinceContactMillis) * time.Millisecond
	acknowledged := member.MatchIndex > 0
	if !acknowledged {
		// A new leader measures from its election, which came about this long after the old leader stopped
		// responding. With this correction, a failed leader is reported as quickly as a failed follower.
		silence += electionTimeout / 2
	}
	switch {
	case silence >= max(minSilence, silentElectionTimeouts*electionTimeout):
		return ContactSilent
	case acknowledged && silence <= electionTimeout:
		return ContactHeard
	default:
		return ContactLate
	}
}

// AwaitContacts returns the node's Contacts once their version differs from after, or unchanged when
// the node ends the long poll. An empty version therefore waits until the node leads. It fails if the
// node sends nothing for ContactsIdleTimeout, or for ContactsSearchTimeout if the version is empty.
func (c *Client) AwaitContacts(ctx context.Context, after string) (Contacts, error) {
	timeout := ContactsIdleTimeout
	if after == "" {
		timeout = ContactsSearchTimeout
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(timeout, func() { cancel(fmt.Errorf("the node has sent nothing for %s", timeout)) })
	defer idle.Stop()

	poll := request{
		method: http.MethodGet,
		path:   ContactsPath + "?after=" + url.QueryEscape(after),
		onRead: func() { idle.Reset(timeout) },
	}
	var contacts Contacts
	if err := c.send(ctx, poll, &contacts); err != nil {
		return Contacts{}, fmt.Errorf("wait for the contacts of %s: %w", c.BaseURL, err)
	}
	return contacts, nil
}

// notifyingBody is a response body that calls onRead after each read.
type notifyingBody struct {
	io.ReadCloser
	onRead func()
}

func (b notifyingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.onRead()
	return n, err
}
