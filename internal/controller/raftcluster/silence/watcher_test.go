package silence

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// fakeCluster responds to the long polls of its watcher.
type fakeCluster struct {
	*Watcher
	// responses holds admin.Contacts or an error, by member. Other members are followers.
	responses            sync.Map
	polls, open, changes atomic.Int32
}

// errVanished is returned only after the client's idle timeout.
var errVanished = errors.New("the host is gone")

func watchCluster(t *testing.T) *fakeCluster {
	c := &fakeCluster{}
	c.Watcher = NewWatcher(c.respond, func() { c.changes.Add(1) })
	go c.Run(t.Context())
	synctest.Wait()
	c.SetMembers([]string{"a", "b", "c"})
	return c
}

func (c *fakeCluster) respond(ctx context.Context, member, after string) (admin.Contacts, error) {
	c.polls.Add(1)
	c.open.Add(1)
	defer c.open.Add(-1)
	for bounded.Sleep(ctx, 50*time.Millisecond) {
		response, _ := c.responses.Load(member)
		if err, failed := response.(error); failed {
			if err == errVanished && after == "" {
				bounded.Sleep(ctx, admin.ContactsSearchTimeout)
			} else if err == errVanished {
				bounded.Sleep(ctx, admin.ContactsIdleTimeout)
			}
			return admin.Contacts{}, err
		}
		if contacts, _ := response.(admin.Contacts); contacts.Version != after {
			return contacts, nil
		}
	}
	return admin.Contacts{}, ctx.Err()
}

func ledBy(leader, states string) admin.Contacts {
	members, _ := parseCluster(states)
	return admin.Contacts{Leader: leader, Members: members, Version: leader + states}
}

func (c *fakeCluster) expectContact(t *testing.T, member string, want admin.Contact) {
	t.Helper()
	if got := c.Report().Members[member]; got != want {
		t.Errorf("contact with %s: got %q, want %q", member, got, want)
	}
}

func TestWatcherKeepsOnePollToLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := watchCluster(t)
		c.responses.Store("a", ledBy("a", "heard, heard, heard"))
		time.Sleep(time.Minute)
		if open, since := c.open.Load(), c.Report().SinceLeader; open != 1 || since != 0 {
			t.Errorf("got %d open polls and %v without a leader, want 1 and 0s", open, since)
		}
		c.responses.Store("a", ledBy("a", "heard, heard, silent"))
		time.Sleep(pollDelay)
		c.SetFallback(ledBy("a", "heard, heard, heard"))
		c.expectContact(t, "c", admin.ContactSilent)
		if got := c.changes.Load(); got != 2 {
			t.Errorf("got %d calls of onChange, want 2", got)
		}
	})
}

func TestWatcherFindsNextLeaderWithinSilenceLimit(t *testing.T) {
	for name, oldLeader := range map[string]any{"stepped down": admin.Contacts{}, "vanished": errVanished} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := watchCluster(t)
				c.responses.Store("a", ledBy("a", "heard, heard, heard"))
				time.Sleep(time.Minute)
				c.responses.Store("a", oldLeader)
				time.Sleep(time.Second)
				c.responses.Store("b", ledBy("b", "late, heard, heard"))
				time.Sleep(1500 * time.Millisecond)
				c.expectContact(t, "a", admin.ContactLate)
			})
		})
	}
}

func TestWatcherCountsTimeFromLossOfLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := watchCluster(t)
		c.responses.Store("a", ledBy("a", "heard, heard, silent"))
		time.Sleep(time.Minute)
		c.responses.Delete("a")
		time.Sleep(10 * time.Second)
		c.SetFallback(admin.Contacts{})
		if got := c.Report(); got.Members != nil || got.SinceLeader.Round(time.Second) != 10*time.Second {
			t.Errorf("got %+v, want no contacts and 10s without a leader", got)
		}
	})
}

func TestWatcherUsesFallbackWhilePollsFail(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := watchCluster(t)
		for _, member := range []string{"a", "b", "c"} {
			c.responses.Store(member, &admin.Problem{Status: 503})
		}
		time.Sleep(50 * time.Second)
		c.SetFallback(ledBy("a", "heard, heard, silent"))
		c.expectContact(t, "c", admin.ContactSilent)
		if since := c.Report().SinceLeader; since != 0 {
			t.Errorf("got %v without a leader, want 0s", since)
		}
	})
}
