package opsapi_test

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func (n *fakeNode) Contacts(ctx context.Context) (admin.Contacts, error) {
	if n.Alive() != nil {
		<-ctx.Done()
		return admin.Contacts{}, ctx.Err()
	}
	status := n.Status()
	if status.State == admin.StateStopping {
		return admin.Contacts{}, &admin.Problem{Status: 503, Code: "stopping", Title: "The node is stopping"}
	}
	return admin.ContactsOf(&status), nil
}

// pipeListener accepts in-memory connections, which work with the clock of synctest.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error {
	close(l)
	return nil
}

func (pipeListener) Addr() net.Addr { return &net.UnixAddr{} }

// pipeClient serves a node's operations port in memory, and returns a client for it.
func pipeClient(t *testing.T, node *fakeNode) *admin.Client {
	listener := make(pipeListener)
	server := &http.Server{Handler: port(t, options(t, node))}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		listener <- far
		return near, nil
	}}
	return &admin.Client{BaseURL: "http://127.0.0.1", Token: operatorToken, HTTPClient: &http.Client{Transport: transport}}
}

func TestContactsLongPollEnds(t *testing.T) {
	for name, test := range map[string]struct {
		change     func(*fakeNode) // happens just before 10 s
		wantAfter  time.Duration
		wantLeader string
		wantErr    string
	}{
		"no change":  {func(*fakeNode) {}, 25 * time.Second, "a", ""},
		"new member": {func(n *fakeNode) { n.status.Members = []admin.Member{{Name: "b"}} }, 10 * time.Second, "a", ""},
		"step-down":  {func(n *fakeNode) { n.status.Role = "Follower" }, 10 * time.Second, "", ""},
		"shutdown":   {func(n *fakeNode) { n.status.State = admin.StateStopping }, 10 * time.Second, "", ""},
		"stuck loop": {func(n *fakeNode) { n.dead = context.DeadlineExceeded }, 11 * time.Second, "", "sent nothing"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				node := &fakeNode{status: admin.Status{Name: "a", Role: "Leader"}}
				client := pipeClient(t, node)
				began := time.Now()
				first, err := client.AwaitContacts(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
				time.AfterFunc(10*time.Second-time.Millisecond, func() {
					node.mu.Lock()
					defer node.mu.Unlock()
					test.change(node)
				})
				got, err := client.AwaitContacts(t.Context(), first.Version)
				if took := time.Since(began); took != test.wantAfter || got.Leader != test.wantLeader {
					t.Errorf("got leader %q after %v, want %q after %v", got.Leader, took, test.wantLeader, test.wantAfter)
				}
				if (err == nil) != (test.wantErr == "") || (err != nil && !strings.Contains(err.Error(), test.wantErr)) {
					t.Errorf("got error %v, want %q", err, test.wantErr)
				}
			})
		})
	}
}

func TestContactsSearchWaitsForSlowLeader(t *testing.T) {
	for name, test := range map[string]struct {
		delay      time.Duration
		wantAfter  time.Duration
		wantLeader string
	}{
		"slow":   {9 * time.Second, 9 * time.Second, "a"},
		"frozen": {time.Minute, 10 * time.Second, ""},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				node := &fakeNode{status: admin.Status{Name: "a", Role: "Leader"}, hung: make(chan struct{})}
				time.AfterFunc(test.delay, func() { close(node.hung) })
				began := time.Now()
				got, err := pipeClient(t, node).AwaitContacts(t.Context(), "")
				if took := time.Since(began); took != test.wantAfter || got.Leader != test.wantLeader {
					t.Errorf("got leader %q and error %v after %v, want %q after %v",
						got.Leader, err, took, test.wantLeader, test.wantAfter)
				}
				<-node.hung // The handler must end before the test.
			})
		})
	}
}

func TestContactsRefusesBadAndSurplusRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		handler := port(t, options(t, &fakeNode{}))
		expect := func(query, token string, want int) {
			response, body := ask(handler, "GET", admin.ContactsPath+query, "Authorization: Bearer "+token)
			if response.StatusCode != want {
				t.Errorf("GET %q: got %d %s, want %d", query, response.StatusCode, body, want)
			}
		}
		expect("", "wrong", 401)
		expect("?wait=1", adminToken, 400)
		var polls sync.WaitGroup
		for range 16 {
			polls.Go(func() { expect("?after=", adminToken, 200) })
		}
		synctest.Wait()
		expect("", adminToken, 503)
		polls.Wait()
		expect("", adminToken, 200)
	})
}
