package httpapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// withDocuments creates the store's and pay's access documents, in open mode.
func withDocuments(a *api) {
	a.protect(access.Open)
	a.grant("a", access.Read)
}

// accessWriteFaults are the faults of a write that reads first.
func accessWriteFaults() []statusCase {
	list := append(writeFaults(),
		failure("whose read fails", func(f *fakeReplicator) { f.barrier = errBroken },
			request{}, 500, "internal", "rejected", false),
		failure("whose read is late", func(f *fakeReplicator) { f.barrier = config.ErrNotCaughtUp },
			request{}, 504, "not_caught_up", "rejected", true))
	for i, d := range list {
		list[i].fault = nil
		list[i].prepare = func(a *api) {
			withDocuments(a)
			if d.fault != nil {
				a.fake.set(d.fault)
			}
			if d.prepare != nil {
				d.prepare(a)
			}
		}
	}
	return list
}

// accessErrorCases returns the access errors of every operation that needs a permission.
func accessErrorCases(t *testing.T) (list []statusCase) {
	foreign := identitytest.New(t).Token(account)
	for _, q := range validRequests() {
		if q.target == "/openapi.json" || q.target == "/v1/login" {
			continue
		}
		add := func(token string, status int, code string, retry bool) *statusCase {
			list = append(list, failure(q.method+" "+q.target+" "+code, nil, as(token, q), status, code, "rejected", retry))
			d := &list[len(list)-1]
			d.prepare = func(a *api) { a.protect(access.Enforced) }
			return d
		}
		add("", 401, "unauthenticated", false)
		add(foreign, 401, "unknown_key", true)
		add("", 503, "parked", true).prepare = func(a *api) { a.protect(access.Enforced); a.fake.set(park) }
		add("", 503, "not_ready", true).options = func(o *config.StoreOptions, _ *httpapi.Options) {
			o.Ready = func() error { return config.ErrNotReady }
		}
		if len(routeOf(q).Rights) > 0 {
			add(appToken, 403, "forbidden", false)
		}
	}
	return list
}

func accessCases() (list []statusCase) {
	prepare := withDocuments
	add := func(status int, code string, requests ...request) {
		for _, q := range requests {
			list = append(list, failure(q.method+" "+q.target+" "+code, nil, as(adminToken, q), status, code, "rejected", false))
			list[len(list)-1].prepare = prepare
		}
	}
	puts := func(body string, header ...string) []request {
		return []request{jsonPut("/v1/access", body, header...), jsonPut("/v1/access/pay", body, header...)}
	}
	gets := func(header ...string) []request {
		return []request{getOf("/v1/access", header...), getOf("/v1/access/pay", header...)}
	}
	canI := func(fields string) request { return jsonPost("/v1/can-i", `{"right":"read"`+fields+"}") }
	add(200, "", slices.Concat(gets(), puts("{}"))...)
	add(200, "", getOf("/v1/whoami"), getOf("/v1/login"), canI(""),
		getOf("/v1/revisions/pay"), jsonPut("/v1/access?dry-run=1", "{}"))
	add(201, "", jsonPut("/v1/access/new", "{}"))
	add(204, "", deleteOf("/v1/access/pay"), deleteOf("/v1/access/none"))
	add(304, "", gets("If-None-Match: *")...)
	add(400, "invalid_namespace", getOf("/v1/access/Pay"), jsonPut("/v1/access/", "{}"), deleteOf("/v1/access/"),
		getOf("/v1/whoami?namespace=Pay"), getOf("/v1/revisions/Pay"), canI(`,"key":"a"`))
	add(400, "invalid_access_document",
		append(puts(`{"mode":"on"}`), jsonPut("/v1/access", `{"rules":[],"rules":[]}`), canI(`,"policy":{"rule":[]}`))...)
	add(400, "invalid_key", canI(`,"namespace":"pay","key":"a/"`))
	add(400, "invalid_prefix", canI(`,"namespace":"pay","prefix":"/"`), getOf("/v1/revisions/pay?prefix=/"))
	add(400, "invalid_limit", getOf("/v1/revisions/pay?limit=1001"))
	add(400, "malformed", canI(`,"as":"app"`), canI(`,"namespace":"pay","key":"a","prefix":""`),
		getOf("/v1/revisions/pay?before=x"))
	add(403, "forbidden", canI(`,"as":"token:other"`))
	list[len(list)-1].request = as(appToken, list[len(list)-1].request)
	const stale = `If-Match: "77"`
	add(412, "revision_mismatch",
		append(slices.Concat(gets(stale), puts("{}", stale)), deleteOf("/v1/access/pay", stale))...)
	add(413, "too_large",
		append(puts(strings.Repeat(" ", access.MaxDocumentBytes+1)), canI(strings.Repeat(" ", 300<<10)))...)
	for _, q := range append(puts("{}"), canI("")) {
		q.header = nil
		add(415, "unsupported_media_type", q)
		q.header = []string{"Content-Encoding: gzip"}
		add(415, "unsupported_encoding", q)
	}
	prepare = func(a *api) { withDocuments(a); a.setAccess("pay", access.Document{Mode: access.Report}) }
	add(400, "invalid_access_document", deleteOf("/v1/access/pay"), deleteOf("/v1/access/pay?dry-run=1"))
	prepare = func(a *api) {
		withDocuments(a)
		a.fake.set(func(f *fakeReplicator) { f.outcome = config.OutcomeAccessFull })
	}
	add(507, "quota_exceeded", puts("{}")...)
	return list
}
