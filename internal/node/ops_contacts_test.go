package node

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestContactsFollowStoppedLeader(t *testing.T) {
	tier.Long(t)
	c := newTestCluster(t)
	c.startAll()
	defer func() {
		for i := range 3 {
			c.stop(i)
		}
	}()
	stopped := c.leader()
	name := c.status(stopped).Name
	awaitContact := func(want admin.Contact) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var contacts admin.Contacts
		harness.AwaitWithin(t, "the leader's contacts", time.Minute, func() (err error) {
			contacts, err = c.admin(c.leader()).AwaitContacts(ctx, contacts.Version)
			if got := contacts.Members[name]; err == nil && got != want {
				return fmt.Errorf("contact with %s: got %q, want %q", name, got, want)
			}
			return err
		})
	}
	c.stop(stopped)
	awaitContact(admin.ContactSilent)
	c.start(stopped)
	awaitContact(admin.ContactHeard)
}
