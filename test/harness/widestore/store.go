package widestore

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/solonode"
)

// The tokens of the admin and of the operator.
const (
	AdminToken    = "admin-token-of-the-wide-store"
	OperatorToken = "operator-token-of-the-wide-store"
)

// A Store is a member whose namespace shop has these folders:
//
//	base/     app.yaml, log.yaml, and the Keys in flags/ and files/
//	prod/     app.yaml, log-prod.yaml, and paired overlays of the Keys in files/
//	staging/  app.yaml
//	eu/       namesakes of the Keys in files/
//	shops/N/  app.yaml
//	misc/     a, b.json, and nothing that grows
//
// The channels prod, staging and shop-N merge base/ with their folder, and shop-N has eu/ between the two. Each has a
// stable release. The Releases hold misc/. One schema covers base/app.yaml, and the Schemas cover no key. The Readers
// read prod. Each of the other Namespaces has a key, a channel and a rule.
type Store struct {
	// Handler serves the client API, and so does URL.
	Handler http.Handler
	URL     string
	// Token may do everything, by the last of the Rules.
	Token string

	t     *testing.T
	store *config.Store
}

// Revision returns the store's revision.
func (s *Store) Revision() uint64 { return s.store.Current().Revision }

// Send makes a request as the admin, and returns the response's body. line is a method and a target. The test fails
// unless the request succeeds.
func (s *Store) Send(line, body string, headers ...string) string {
	s.t.Helper()
	response := httptest.NewRecorder()
	s.Handler.ServeHTTP(response, NewRequest(s.t.Context(), AdminToken, line, body, headers...))
	if response.Code >= http.StatusMultipleChoices {
		s.t.Fatalf("%s: status %d, want a success: %s", line, response.Code, response.Body)
	}
	return response.Body.String()
}

// NewRequest returns a request for Store.Handler. Each header has the form "Name: value". A body is JSON by default.
func NewRequest(ctx context.Context, token, line, body string, headers ...string) *http.Request {
	method, target, _ := strings.Cut(line, " ")
	request := httptest.NewRequestWithContext(ctx, method, "http://localhost"+target, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+token)
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	return request
}

// start serves a store until the test ends. scale gives the factor of each dimension.
func start(t *testing.T, scale func(Dimension) int) *Store {
	s := &Store{t: t}
	tokenFile := func(token string) string {
		file := filepath.Join(t.TempDir(), "token")
		s.check(os.WriteFile(file, []byte(token), 0o600))
		return file
	}
	alone := &solonode.Cluster{Solo: harness.NewSolo()}
	alone.Stamp = func(uint64) config.Stamp { return config.Stamp{TimeMillis: uint64(time.Now().UnixMilli())} }
	var err error
	s.store, err = config.NewStore(alone.State, alone, config.StoreOptions{})
	s.check(err)
	s.Handler, err = httpapi.New(httpapi.Options{
		Store: s.store, Cluster: alone, Readers: solonode.NewReaderTable(), Hosts: []string{"cfg.*"},
		Identity: identity.New(identity.Options{
			AdminTokenFile: tokenFile(AdminToken), OperatorTokenFile: tokenFile(OperatorToken),
		}),
		Disks: func(context.Context, uint64) ([]httpapi.PurgedDisk, error) {
			return []httpapi.PurgedDisk{{Name: "node-0", State: httpapi.DiskRewritten}}, nil
		},
	})
	s.check(err)
	var running sync.WaitGroup
	running.Go(func() { _ = s.store.Run(t.Context()) }) // It ends only with its context.
	server := httptest.NewServer(s.Handler)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		running.Wait()
	})
	s.URL = server.URL

	s.addKeys(40 * scale(Keys))
	s.addChannels(10 * scale(Channels))
	s.addRules(50 * scale(Rules))
	for i := range 10 * scale(Releases) {
		s.Send(fmt.Sprint("PUT /v1/releases/shop/old-", i), `{"prefix": "misc/"}`)
	}
	s.Send("PUT /v1/schemas/shop/base/app.yaml", `{"properties": {"pool": {"type": "integer"}}}`)
	for i := range 10 * scale(Schemas) {
		s.Send(fmt.Sprintf("PUT /v1/schemas/shop/typed/%d/", i), fmt.Sprintf(`{"maxLength": %d}`, i))
	}
	for i := range 20 * scale(Readers) {
		s.Send("GET /v1/render/shop?channel=prod&key=app.yaml", "", fmt.Sprintf("Conclave-Reader: pod-%d; state=applying", i))
	}
	for i := range 10 * scale(Namespaces) {
		s.Send(fmt.Sprintf("PUT /v1/kv/team-%d/app/a", i), "1")
		s.Send(fmt.Sprintf("PUT /v1/channels/team-%d/live", i), `{"prefix": "app/"}`)
		s.Send(fmt.Sprint("PUT /v1/access/team-", i), `{"rules": [{"who": ["user:ann"], "may": ["read"], "keys": [""]}]}`)
	}
	return s
}

func (s *Store) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *Store) encode(value any) string {
	text, err := json.Marshal(value)
	s.check(err)
	return string(text)
}

// shopsMax is the number of folders in shops/. Every store has them all, so that more channels bring no more keys.
const shopsMax = 100

func (s *Store) addKeys(count int) {
	var puts []map[string]string
	put := func(key, text string) { puts = append(puts, map[string]string{"op": "put", "key": key, "text": text}) }
	for _, key := range strings.Fields("base/app.yaml base/log.yaml prod/app.yaml prod/log-prod.yaml staging/app.yaml") {
		put(key, "pool: 1\n")
	}
	put("misc/a", "a")
	puts = append(puts, map[string]string{"op": "put", "key": "misc/b.json", "text": "{}", "type": "application/json"})
	for i := range shopsMax {
		put(fmt.Sprintf("shops/%d/app.yaml", i), "pool: 2\n")
	}
	for i := range count {
		put(fmt.Sprint("base/flags/", i), "on")
		put(fmt.Sprintf("base/files/%d.yaml", i), "a: 1\n")
		if i%4 == 0 {
			put(fmt.Sprintf("prod/files/%d-prod.yaml", i), "a: 2\n")
			put(fmt.Sprintf("eu/files/%d.yaml", i), "a: 3\n")
		}
	}
	for len(puts) > 0 {
		part := puts[:min(len(puts), config.MaxTxnOperations)]
		s.Send("POST /v1/txn", s.encode(map[string]any{"namespace": "shop", "then": part}))
		puts = puts[len(part):]
	}
}

func (s *Store) addChannels(count int) {
	add := func(name string, overlays ...string) {
		s.Send("PUT /v1/channels/shop/"+name, s.encode(map[string]any{"layers": append([]string{"base/"}, overlays...)}))
		s.Send("POST /v1/rollouts/shop/"+name, `{"action": "start", "now": true}`)
	}
	add("prod", "prod/")
	add("staging", "staging/")
	for i := range count {
		add(fmt.Sprint("shop-", i), "eu/", fmt.Sprintf("shops/%d/", i))
	}
}

func (s *Store) addRules(count int) {
	var token access.Token
	now := time.Now().Truncate(time.Second) // The document must have the same length in every store.
	s.Token, token = access.NewToken("app", now, now.AddDate(0, 6, 0))
	s.Send("PUT /v1/access", s.encode(access.Document{
		Mode: access.Enforced, Tokens: []access.Token{token},
		Rules: []access.Rule{{Who: []string{"token:app"}, May: access.Rights(), Keys: []string{""}}},
	}))
	var rules []access.Rule
	for i := range count {
		who, folder := fmt.Sprint("user:u", i), fmt.Sprintf("shops/%d/", i)
		rules = append(rules, access.Rule{Who: []string{who}, May: []access.Right{access.Read}, Keys: []string{folder}})
	}
	s.Send("PUT /v1/access/shop", s.encode(access.Document{Rules: rules}))
}
