//go:build linux

package process

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// longPause exceeds the node's threshold for a pause.
const longPause = 9 * time.Second

// A thawedPut is a put that waits for a frozen member.
type thawedPut struct {
	key  string
	conn net.Conn
	// isOpen is set if the client keeps its connection, as a proxy may.
	isOpen bool
}

func sendOldValue(t *testing.T, n *node, key string, isOpen bool) thawedPut {
	conn, err := net.Dial("tcp", n.http)
	mustSucceed(t, err)
	t.Cleanup(func() { conn.Close() })
	put, err := http.NewRequest(http.MethodPut, "http://"+n.http+"/v1/kv/"+namespace+"/"+key, strings.NewReader("old"))
	mustSucceed(t, err)
	mustSucceed(t, put.Write(conn))
	if !isOpen {
		conn.Close()
	}
	return thawedPut{key, conn, isOpen}
}

func (p thawedPut) expectRefusal(t *testing.T) {
	t.Helper()
	mustSucceed(t, p.conn.SetReadDeadline(time.Now().Add(waitTimeout)))
	response, err := http.ReadResponse(bufio.NewReader(p.conn), nil)
	mustSucceed(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	mustSucceed(t, err)
	if got := parseResponse(response, body); got.problem == nil || got.problem.Outcome != "rejected" {
		t.Errorf("the put of %s that waited got %v, want a rejection", p.key, got)
	}
}

func TestThawedMemberUndoesNoNewerWrite(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 3)
	for _, role := range []string{"follower", "leader"} {
		frozen := c.awaitLeader(c.nodes)
		if role == "follower" {
			frozen = c.without(frozen.name)[0]
		}
		freeze(t, frozen)
		var puts []thawedPut
		for i := range 16 {
			puts = append(puts, sendOldValue(t, frozen, fmt.Sprint(role, i), i%2 == 0))
		}
		healthy := c.awaitLeader(c.without(frozen.name))
		for _, put := range puts {
			c.awaitPut(healthy, put.key, "new")
		}
		time.Sleep(longPause)
		frozen.signal(syscall.SIGCONT)

		for _, put := range puts {
			if put.isOpen {
				put.expectRefusal(t)
			}
		}
		c.awaitPut(frozen, "after-"+role, "the member takes writes again")
		for _, put := range puts {
			if got := c.read(healthy, put.key); got.value != "new" {
				t.Errorf("after the thaw of a %s, %s is %v, want new", role, put.key, got)
			}
		}
	}
}

// The member has accepted the writes, and waits for a leader when it freezes.
func TestThawedMemberProposesNoAcceptedWrite(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 3)
	leader := c.awaitLeader(c.nodes)
	frozen := c.without(leader.name)[0]
	others := c.without(frozen.name)
	each(others, (*node).kill)
	await(t, "the member to lose its leader", func() error {
		view, err := c.view(frozen)
		if err == nil && view.Leader != "" {
			return fmt.Errorf("it follows %s", view.Leader)
		}
		return err
	})
	var puts []thawedPut
	for i := range 16 {
		puts = append(puts, sendOldValue(t, frozen, fmt.Sprint("key", i), true))
	}
	time.Sleep(300 * time.Millisecond) // The member reads the requests. Any that it doesn't read must be refused too.
	freeze(t, frozen)
	each(others, (*node).start)
	healthy := c.awaitLeader(others)
	for _, put := range puts {
		c.awaitPut(healthy, put.key, "new")
	}
	time.Sleep(longPause)
	frozen.signal(syscall.SIGCONT)

	c.awaitPut(frozen, "after", "the member takes writes again")
	for _, put := range puts {
		if got := c.read(healthy, put.key); got.value != "new" {
			t.Errorf("after the thaw, %s is %v, want new", put.key, got)
		}
	}
}
