//go:build linux

package process

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAccessWithdrawnWhileMembersAreKilled(t *testing.T) {
	tier.Long(t)
	issuer := identitytest.New(t)
	c := startCluster(t, 3,
		append(tokenFile(t), "--identity-file", issuer.File, "--snapshot-entries", "200", "--log-level", "debug")...)
	var tokens []string
	var written, refused, byes int64
	rounds := tier.Size(3, 45)
	for round := range rounds {
		w := newWithdrawal(c, issuer, round)
		w.run(round)
		w.checkHistory()
		tokens = append(tokens, w.token)
		written, refused, byes = written+w.written.Load(), refused+w.refused.Load(), byes+w.byes.Load()
		c.expectSameStateHash()
	}
	if byes == 0 {
		t.Error("no watch ended with bye")
	}
	c.expectNoSecretsInLogs(tokens...)
	t.Logf("EVIDENCE rights withdrawn: %d rounds with a kill each; %d writes before, %d requests refused after, %d watches ended by bye",
		rounds, written, refused, byes)
}

// A withdrawal is one round of the test: a caller gets its permissions, uses them and loses them.
type withdrawal struct {
	*cluster
	who, token string
	// Writing document to path withdraws the permissions.
	path     string
	document access.Document
	// granted and withdrawn are revisions.
	granted, withdrawn uint64
	sent, acknowledged atomic.Bool

	serial, written, refused, watching, ended, byes atomic.Int64

	mu sync.Mutex
	// writes has the answer for each value. newest is the last revision shown to the caller.
	writes map[string]apiResponse
	newest uint64
}

func newWithdrawal(c *cluster, issuer *identitytest.Issuer, round int) *withdrawal {
	name := fmt.Sprint("app-", round)
	w := &withdrawal{
		cluster: c,
		who:     "serviceaccount:shop/" + name,
		token:   issuer.Token("shop/" + name),
		path:    "/v1/access",
		writes:  map[string]apiResponse{},
	}
	switch round % 3 {
	case 0: // The rule is removed.
		w.path += "/" + namespace
	case 1: // The token is removed.
		secret, record := access.NewToken(name, time.Now(), time.Now().Add(time.Hour))
		c.setAccess(w.path, &access.Document{Tokens: []access.Token{record}})
		w.who, w.token, w.document.Tokens = "token:"+name, secret, []access.Token{}
	default:
		w.document.Revocations = []access.Revocation{{Who: w.who, IssuedBefore: time.Now()}}
	}
	w.granted = c.setAccess("/v1/access/"+namespace, &access.Document{
		Mode:       access.Enforced,
		AuditReads: true,
		Rules: []access.Rule{
			{Who: []string{w.who}, May: []access.Right{access.Read, access.Write}, Keys: []string{""}},
		},
	})
	return w
}

// adminWrite makes a revision that a caller without permissions must not see.
var adminWrite = apiCall{token: adminToken, line: "PUT /v1/kv/" + namespace + "/admin", body: secretValue}

func (w *withdrawal) run(round int) {
	w.awaitCall(adminWrite)
	var users loopGroup
	defer users.stop()
	users.repeat(func(context.Context) bool { w.call(w.random(), adminWrite); return true })
	for i := range clients {
		users.repeat(func(context.Context) bool { w.writeAndRead(i); return true })
		users.repeat(w.watcher())
	}
	w.awaitCount("writes pass", w.written.Load, 100)
	w.awaitCount("all watchers get events", w.watching.Load, clients)

	victim := w.awaitLeader(w.nodes)
	if round%2 == 1 {
		victim = w.without(victim.name)[0]
	}
	var killing sync.WaitGroup
	defer killing.Wait()
	killing.Go(func() { time.Sleep(rand.N(30 * time.Millisecond)); victim.kill() })
	w.sent.Store(true)
	w.withdrawn = w.setAccess(w.path, &w.document)
	w.acknowledged.Store(true)
	killing.Wait()
	victim.start() // It replays the old rules while requests arrive.
	victim.awaitReady()
	w.awaitCount("requests are refused", w.refused.Load, int(w.refused.Load())+100)
	w.awaitCount("all watchers are refused", w.ended.Load, clients)
}

func (w *withdrawal) writeAndRead(writer int) {
	value := fmt.Sprint(secretValue, w.who, "-", w.serial.Add(1))
	put := w.attempt(fmt.Sprintf("PUT /v1/kv/%s/%d", namespace, writer), value)
	if put.served() {
		w.written.Add(1)
	}
	read := "GET /v1/kv/" + namespace + "/admin"
	w.saw(w.attempt(read, "").etag)
	// A local read may pass later, but only with data as old as its rules.
	w.saw(w.call(w.random(), apiCall{token: w.token, line: read + "?consistency=local"}).etag)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes[value] = put
}

func (w *withdrawal) attempt(line, body string) apiResponse {
	late := w.acknowledged.Load()
	a := w.call(w.random(), apiCall{token: w.token, line: line, body: body})
	switch {
	case late && a.served():
		w.t.Errorf("%s: %s passed after the acknowledgement: %v", w.who, line, a)
	case a.denied() && !w.sent.Load():
		w.t.Errorf("%s: %s was refused before the withdrawal: %v", w.who, line, a)
	case a.denied():
		w.refused.Add(1)
	}
	return a
}

func (w *withdrawal) saw(revision uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.newest = max(w.newest, revision)
}

// watcher returns a step that reconnects until it is refused.
func (w *withdrawal) watcher() func(context.Context) bool {
	cursor := w.granted
	return func(ctx context.Context) bool {
		a := w.watchAs(ctx, w.token, cursor, func(e authoredEvent) bool {
			if e.Event == "change" {
				if cursor == w.granted {
					w.watching.Add(1)
				}
				cursor = e.Revision
				w.saw(cursor)
			} else if e.Event == "bye" && (e.Reason == "forbidden" || e.Reason == "expired") {
				w.byes.Add(1)
			}
			return true
		})
		if a.denied() {
			w.ended.Add(1)
		}
		return !a.denied()
	}
}

// checkHistory compares the responses with the store's history, which also has the writes that got no response.
func (w *withdrawal) checkHistory() {
	if w.newest > w.withdrawn {
		w.t.Errorf("%s saw revision %d after losing its rights at %d", w.who, w.newest, w.withdrawn)
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), waitTimeout)
	defer cancel()
	cursor, last := w.granted, w.awaitCall(adminWrite).etag
	applied := make(map[string]uint64)
	w.awaitCount("the history is read", func() int64 {
		w.watchAs(ctx, adminToken, cursor, func(e authoredEvent) bool {
			for _, change := range e.Changes {
				cursor, applied[change.Text] = e.Revision, e.Revision
				if change.Text != adminWrite.body && (change.By != w.who || e.Revision > w.withdrawn) {
					w.t.Errorf("revision %d is %+v; %s lost its rights at %d", e.Revision, change, w.who, w.withdrawn)
				}
			}
			return cursor < last
		})
		return int64(cursor)
	}, int(last))
	for value, a := range w.writes {
		if (a.served() && applied[value] != a.etag) || (a.denied() && applied[value] != 0) {
			w.t.Errorf("%s has revision %d in the history, but the answer was %v", value, applied[value], a)
		}
	}
}
