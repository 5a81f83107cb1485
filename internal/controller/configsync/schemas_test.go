package configsync_test

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"

	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func requires(field string) string { return `{"required":["` + field + `"]}` }

// withField returns a spec whose key app/db.json has one field.
func withField(field string) string { return `prefix: app/, data: {db.json: '{"` + field + `":1}'}` }

// withSchema adds a schema for app/ that requires a field.
func withSchema(field, required string) string {
	return withField(field) + `, schemas: {"": 'required: [` + required + `]'}`
}

// schemaFixture lets pay's ConfigSets manage the schemas of app/. The operator reaches the store through a proxy.
type schemaFixture struct {
	*fixture
	// writesLeft counts down with each write. At 0, the operator gets no response to that write or to any later request.
	writesLeft                   atomic.Int64
	schemaRequests, transactions atomic.Int64
}

func (k *kube) newSchemaFixture(t *testing.T, period time.Duration) *schemaFixture {
	s := &schemaFixture{fixture: k.newFixture(t, 1)}
	s.permit(access.Schemas)
	s.writesLeft.Store(math.MaxInt64)
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.address})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/schemas") {
			s.schemaRequests.Add(1)
		}
		if r.URL.Path == "/v1/txn" {
			s.transactions.Add(1)
		}
		if r.Method != http.MethodGet && r.URL.Path != "/v1/can-i" {
			left := s.writesLeft.Add(-1)
			if left == 0 {
				node.ServeHTTP(httptest.NewRecorder(), r)
			}
		}
		if s.writesLeft.Load() <= 0 {
			panic(http.ErrAbortHandler)
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	s.address = server.Listener.Addr().String()
	s.operate(period, false)
	return s
}

func (s *schemaFixture) permit(right access.Right, sensitive ...string) {
	rule := access.Rule{Who: []string{"configsets:" + s.pay}, May: []access.Right{right}, Keys: []string{"app/"}}
	d := &access.Document{Rules: []access.Rule{rule}, Sensitive: sensitive}
	_, err := s.store.PutAccess(s.t.Context(), s.pay, d, store.AccessOptions{})
	must(s.t, err)
}

func (s *schemaFixture) attach(prefix, schema string) {
	s.t.Helper()
	_, err := s.store.AttachSchema(s.t.Context(), s.pay, prefix, []byte(schema), store.SchemaOptions{})
	must(s.t, err)
}

func (s *schemaFixture) awaitSchemas(want string) {
	s.t.Helper()
	eventually(s.t, "<"+want+">", func() string {
		listed, err := s.store.Schemas(s.t.Context(), s.pay, store.ReadOptions{})
		must(s.t, err)
		var pairs []string
		for _, entry := range listed {
			schema, err := s.store.Schema(s.t.Context(), s.pay, entry.Prefix, store.ReadOptions{})
			if err != nil {
				return err.Error()
			}
			pairs = append(pairs, entry.Prefix+"="+string(schema.Document))
		}
		return "<" + strings.Join(pairs, " ") + ">"
	})
}

// declare applies the ConfigSet app, and waits for its result.
func (s *schemaFixture) declare(spec, reason string, parts ...string) {
	s.t.Helper()
	s.await(s.set(s.pay, "app", spec), reason, parts...)
}

func (s *schemaFixture) awaitMore(counter *atomic.Int64, more int64) {
	s.t.Helper()
	want := counter.Load() + more
	eventually(s.t, "true", func() string { return fmt.Sprint(counter.Load() >= want) })
}

func TestSchemasChangeWithTheirValues(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newSchemaFixture(t, quick)
	s.attach("app/other/", "{}")
	s.declare(withSchema("host", "host")+", message: first", "Synced")
	s.awaitSchemas("app/=" + requires("host") + " app/other/={}")

	before := s.revision()
	s.awaitMore(&s.schemaRequests, 2)
	s.declare(withSchema("hots", "host"), "SchemaViolation", `Key "app/db.json" fails spec.schemas[""]`)
	s.declare(withSchema("port", "url"), "SchemaViolation", "url")
	s.declare(withField("url")+`, schemas: {"": 'type: objet'}`, "DataInvalid", `spec.schemas[""]`)
	s.declare(withSchema("url", "url")+", reconcilePolicy: Paused", "SyncPaused")
	s.equal("the revision at rest, after mistakes and in a pause", s.revision(), before)
	_, err := s.try(s.pay, s.manifest("ConfigSet", "app", withField("url")+", schemas: {../x/: '{}'}"))
	s.equal("the API server refuses ../", strings.Contains(fmt.Sprint(err), "prefixes must have"), true)

	s.declare(withSchema("url", "url"), "Synced")
	s.equal("the revisions of a rename", s.revision()-before, 3)
	s.declare(withField("url")+`, schemas: {.: 'required: [url]'}`, "Synced")
	s.equal("the revisions after respelling the prefix", s.revision()-before, 3)
	s.declare(withField("url")+`, schemas: {.: 'require: [url]'}`, "DataInvalid", `"required"`)
	s.declare(withField("url")+`, schemas: {.: 'needs: [url]'}`, "Synced")
	eventually(t, "UnknownSchemaKeyword", s.public)
	s.declare(withSchema("url", "url"), "Synced")
	s.awaitKeys(s.pay, `app/db.json={"url":1}`)
	s.attach("app/", "{}")
	s.awaitSchemas("app/=" + requires("url") + " app/other/={}")
	eventually(t, "DriftCorrected", s.public)

	before = s.revision()
	s.declare(`prefix: app/, data: {db.json: '{"url":1,"pool":1}'}, schemas: {"": 'required: [pool]'}`, "Synced")
	s.equal("the revisions of a change that the old schema accepts", s.revision()-before, 2)
	s.declare("prefix: app/, data: {a: text}, schemas: {b/: '{ }'}", "Synced", `spec.schemas["b/"] covers no key`)
	s.awaitSchemas("app/b/={ } app/other/={}")
	s.declare("prefix: app/, data: {a: text}", "Synced")
	s.awaitSchemas("app/other/={}")

	// The store is lost while git has a bad value.
	s.declare(withSchema("host", "host"), "Synced")
	set := s.await(s.set(s.pay, "app", withSchema("hots", "host")), "SchemaViolation")
	s.killNodes()
	must(t, os.RemoveAll(s.nodes[0].Dir))
	s.startNodes()
	s.put("setup", "done", "")
	s.permit(access.Schemas)
	s.patchStatus(s.cluster, `{"clusterID": "2"}`)
	eventually(t, "2", func() string { return s.field(set, "status.observedClusterID") })
	s.await(set, "SchemaViolation")
	s.awaitKeys(s.pay, "")
	s.declare(withSchema("host", "host"), "Synced")
	s.awaitSchemas("app/=" + requires("host"))
}

func TestSchemasAfterRefusedWrites(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newSchemaFixture(t, quick)
	const noURL = `{"properties":{"url":false}}`
	s.attach("", noURL)
	s.attach("app/", requires("host"))
	s.declare(withField("host"), "Synced")
	s.declare(withSchema("url", "url"), "SchemaViolation", `schema of prefix ""`)
	s.awaitSchemas("=" + noURL + " app/=" + requires("host"))
	// The ConfigSet never attached its schema, so the revert leaves the manual one.
	s.declare(withField("host"), "Synced")
	s.awaitSchemas("=" + noURL + " app/=" + requires("host"))

	setQuota := func(bytes int64) {
		settings := store.NamespaceSettings{QuotaBytes: bytes}
		_, err := s.store.PutNamespaceSettings(t.Context(), s.pay, settings, store.SettingsOptions{})
		must(t, err)
	}
	long := strings.Repeat("x", 2000)
	setQuota(1024)
	s.declare(withSchema(long, long), "StoreRefused", "quota")
	s.awaitSchemas("=" + noURL + " app/=" + requires("host"))
	s.awaitKeys(s.pay, `app/db.json={"host":1}`)
	// Later attempts leave the schema attached.
	eventually(t, "true", func() string {
		before := s.revision()
		s.awaitMore(&s.transactions, 3)
		return fmt.Sprint(s.revision() == before)
	})
	setQuota(1 << 20)
	s.declare(withSchema(long, long), "Synced")
	s.awaitSchemas("=" + noURL + " app/=" + requires(long))
	eventually(t, "SchemaReplaced", s.public)
}

// TestSchemasAfterInterruptions cuts the operator off after each write of a rename: the refused transaction, the
// detach, the transaction and the attach. Git then stays, is reverted, or drops the schema.
func TestSchemasAfterInterruptions(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newSchemaFixture(t, quick)
	for writes := range int64(4) {
		for _, next := range []struct{ spec, field, schemas string }{
			{withSchema("url", "url"), "url", "app/=" + requires("url")},
			{withSchema("host", "host"), "host", "app/=" + requires("host")},
			{withField("port"), "port", ""},
		} {
			s.declare(withSchema("host", "host"), "Synced")
			s.writesLeft.Store(writes + 1)
			s.declare(withSchema("url", "url"), "StoreUnavailable")
			s.declare(next.spec, "StoreUnavailable")
			s.writesLeft.Store(math.MaxInt64)
			s.declare(next.spec, "Synced")
			s.awaitSchemas(next.schemas)
			s.awaitKeys(s.pay, `app/db.json={"`+next.field+`":1}`)
		}
	}
}

func TestSchemaPermissions(t *testing.T) {
	tier.Long(t)
	k := sharedKube(t)
	// The period is longer than a test waits, so only the quick retries find a new rule.
	s := k.newSchemaFixture(t, 65*time.Second)
	s.permit(access.Read)
	before := s.revision()
	s.declare(withField("host"), "Synced")
	s.equal("requests about schemas without spec.schemas", s.schemaRequests.Load(), 0)

	set := s.set(s.pay, "app", withSchema("url", "url")+", waitFor: live")
	s.await(set, "Forbidden", `may: [schemas], keys: ["app/"]`)
	s.equal("the revisions so far", s.revision()-before, 1)
	s.equal("what a deploy tool sees", s.kstatus(set), kstatus.InProgressStatus)
	s.permit(access.Schemas)
	s.await(set, "Synced")

	s.permit(access.Read)
	s.declare(withField("url"), "Synced")
	eventually(t, "SchemasLeft", s.public)
	s.awaitSchemas("app/=" + requires("url"))

	// Any denied ConfigSet waits if the RaftCluster declares rules.
	s.apply(s.home, `{apiVersion: conclave.dev/v1, kind: RaftCluster, metadata: {name: cfg},
		spec: {configFrom: {namespaces: ["*"]}, store: {namespaces: []}}}`)
	set = s.await(s.set(s.shop, "db", "prefix: db/, data: {a: b}, waitFor: live, namespace: "+s.pay), "Forbidden")
	s.await(set, "Delivering")

	s = k.newSchemaFixture(t, quick)
	set = s.await(s.set(s.pay, "app", withSchema("url", "url")), "Synced")
	s.permit(access.Read)
	s.await(set, "Forbidden")
	set = s.set(s.pay, "app", withSchema("url", "url")+", waitFor: live")
	s.equal("the verdict if no rule comes", s.awaitFinalStatus(set), kstatus.FailedStatus)
}

func TestSchemasOfRenamedAndDeletedSets(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newSchemaFixture(t, quick)
	spec := withSchema("host", "host") + ", retention: {whenDeleted: Delete}"
	s.remove(s.await(s.set(s.pay, "retained", withSchema("host", "host")), "Synced"))
	s.awaitSchemas("app/=" + requires("host"))
	before := s.revision()
	old := s.await(s.set(s.pay, "old", spec), "Synced")
	s.remove(s.await(s.set(s.pay, "rival", withSchema("url", "url")), "PrefixTaken"))
	renamed := s.await(s.set(s.pay, "new", spec), "PrefixTaken")
	s.remove(old)
	s.await(renamed, "Synced")
	s.equal("the revision after a rename", s.revision(), before)
	s.remove(renamed)
	s.awaitSchemas("")
}

func TestSchemasOfSecrets(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newSchemaFixture(t, quick)
	s.permit(access.Schemas, "app/")
	s.secret("login", `conclave.dev/import: "true"`, `json: '{"`+marker+`": 1}'`)
	s.declare(`prefix: app/, secretData: {db.json: {name: login, key: json}}, schemas: {"": 'additionalProperties: false'}`,
		"SchemaViolation", "from Secret login, fails its schema")
	s.expectNoLeak()
}
