package compat

import (
	"archive/zip"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// hashIndex is the first log index at which every release keeps its state hash.
const hashIndex = 1024

// A storeShape is one way in which a fixture is written.
type storeShape struct {
	settings, snapshot bool
	// If raised is set, a release of a lower feature level creates the store, and the node under test then
	// raises the level.
	raised, encrypted bool
	end               os.Signal
}

var storeShapes = map[string]storeShape{
	"log":       {settings: true, end: syscall.SIGTERM},
	"snapshot":  {settings: true, snapshot: true, end: syscall.SIGTERM},
	"killed":    {end: os.Kill},
	"raised":    {settings: true, raised: true, end: syscall.SIGTERM},
	"encrypted": {snapshot: true, encrypted: true, end: os.Kill},
}

// recordStores writes a new fixture of each shape.
func recordStores(t *testing.T) {
	for name, shape := range storeShapes {
		dir := t.TempDir()
		if shape.encrypted {
			writeKeyFile(t, dir)
		}
		n := beginStore(t, dir, shape)
		probes, unblock := n.fill(shape)
		r := n.record(probes)
		n.stop(shape.end)
		unblock()
		r.Hash = replayedHash(t, dir, r.Purged)
		text, err := json.MarshalIndent(r, "", " ")
		check(t, err)
		writeFile(t, filepath.Join(dir, "recording.json"), string(text))

		pack(t, dir, filepath.Join(storesDir, recorded.name+"-"+name+".zip"))
	}
}

// writeKeyFile gives a fixture its encryption key.
func writeKeyFile(t *testing.T, dir string) {
	key := base64.StdEncoding.EncodeToString([]byte("compatibility-fixture-not-secret"))
	writeFile(t, filepath.Join(dir, keyFile), "# Only for this fixture.\n"+key+"\n")
}

// replayedHash returns the state hash at hashIndex. It asks a node on a copy of the fixture,
// because a node can't verify its data while its snapshots are blocked.
func replayedHash(t *testing.T, dir, purged string) admin.StateHash {
	copied := t.TempDir()
	check(t, os.CopyFS(copied, os.DirFS(dir)))
	n := openStore(t, copied)
	defer n.stop(os.Kill)
	if purged != "" {
		n.awaitRewrite(purged)
	}
	hashes := n.verify().StateHashes
	i := slices.IndexFunc(hashes, func(hash admin.StateHash) bool { return hash.Index == hashIndex })
	if i < 0 {
		t.Fatalf("got the state hashes %+v, want one at index %d", hashes, hashIndex)
	}
	return hashes[i]
}

// pack writes a directory as a new fixture. It never replaces one.
func pack(t *testing.T, dir, fixture string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(fixture), 0o755))
	file, err := os.OpenFile(fixture, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	check(t, err)
	archive := zip.NewWriter(file)
	check(t, archive.AddFS(os.DirFS(dir)))
	check(t, archive.Close())
	check(t, file.Close())
}

// fixtureSettings are the settings of a shape that has some, apart from the history's size. They prune by count.
const fixtureSettings = `"quotaBytes":8388608,"historyRevisions":430,"historyAgeMillis":1,"idempotencyWindowMillis":3600000,`

// beginStore starts a node on a new store, and makes the writes that precede the scenarios.
func beginStore(t *testing.T, dir string, shape storeShape) (n *node) {
	const settings = fixtureSettings + `"historyBytes":4194304`
	if shape.raised {
		n = startNodeWith(t, recorded.levelBefore(t).Program(t, "node"), filepath.Join(dir, "data"), singleMemberFlags)
	} else {
		n = openStore(t, dir)
	}
	if shape.settings { // These prune by count, before and after the snapshot.
		n.expect(200, request{"PUT", "/v1/settings", nil, "{" + settings + "}"})
	}
	n.expect(201, request{"PUT", "/v1/kv/filler/count", nil, "0"})
	n.writeBeforeLevel9()
	n.countTo(hashIndex - 640) // The hash must cover all scenarios, and history must keep the early and the late one.
	if shape.raised {
		// Below level 5, this revision has no namespace.
		n.expect(201, request{"PUT", "/v1/settings/filler", nil, `{"quotaBytes":1048576}`})
		n.stop(syscall.SIGTERM)
		n = openStore(t, dir)
		n.expect(200, request{"PUT", "/v1/settings", nil, fmt.Sprintf(`{%s,"featureLevel":%d}`, settings, recorded.level)})
	}
	return n
}

// countTo writes a key until the log reaches an index.
func (n *node) countTo(index uint64) {
	status, err := n.admin().Status(n.t.Context())
	check(n.t, err)
	if status.AppliedIndex > index {
		n.t.Fatalf("the log is already at index %d, beyond %d; start the scenarios earlier", status.AppliedIndex, index)
	}
	for i := status.AppliedIndex; i < index; i++ {
		n.expect(200, request{"PUT", "/v1/kv/filler/count", nil, fmt.Sprint(i)})
	}
}

// fill writes the scenarios and returns requests that show the store without changing it.
// Call unblock once the node has stopped.
func (n *node) fill(shape storeShape) (probes []request, unblock func()) {
	writeAll := func(namespace string) {
		probes = append(probes, n.writeScenario(namespace)...)
		if shape.settings {
			probes = append(probes, n.overflowHistory(namespace+"-noisy")...)
			probes = append(probes, n.writeArchiveScenario(namespace+"-archived", fixtureSettings)...)
		}
	}
	probes = n.writeLongLevel7Scenario()
	if shape.snapshot {
		writeAll("early")
		n.awaitRewrite("early-purged")
		n.snapshot()
		unblock = n.blockSnapshots()
	} else {
		unblock = n.blockSnapshots()
		writeAll("early")
	}
	writeAll("late")
	n.countTo(hashIndex)
	probes = append(probes, withToken(adminToken, gets("/v1/settings", "/v1/usage")...)...)
	return append(probes, gets("/v1/kv/filler/count?revision=2", "/v1/history/filler/count?limit=1000")...), unblock
}

// blockSnapshots moves the directory of snapshots away. Otherwise a purge would replace
// the log, whose commands the fixture must keep.
func (n *node) blockSnapshots() (unblock func()) {
	snapshots, away := filepath.Join(n.Dir, "snapshots"), filepath.Join(n.t.TempDir(), "snapshots")
	check(n.t, os.Rename(snapshots, away))
	writeFile(n.t, snapshots, "") // A node refuses writes while nothing has that name.
	return func() {
		check(n.t, os.Remove(snapshots))
		check(n.t, os.Rename(away, snapshots))
	}
}

// writeScenario makes every kind of write in a namespace and returns the requests that show them.
func (n *node) writeScenario(namespace string) (probes []request) {
	at := func(route, rest string) string { return "/v1/" + route + "/" + namespace + rest }
	write := func(status int, method, path string, header headers, body string) (revision string) {
		r := request{method, path, header, body}
		revision = n.expect(status, r).Header["Conclave-Revision"]
		if header["Idempotency-Key"] != "" || status >= 400 {
			probes = append(probes, r)
		}
		probes = append(probes, gets(at("keys", "?values=1&revision="+revision))...)
		return revision
	}
	keyed := func(key string) headers { return headers{"Idempotency-Key": key} }

	first := write(201, "PUT", at("kv", "/db/url"), headers{"Content-Type": "text/plain"}, "postgres://one")
	write(200, "PUT", at("kv", "/db/url"), headers{"If-Match": `"` + first + `"`}, `"postgres://two"`)
	write(201, "PUT", at("kv", "/binary"), headers{"Content-Type": "application/octet-stream"}, "\x00\xff\xfe\n")
	write(201, "PUT", at("kv", "/empty"), nil, "")
	write(201, "PUT", at("kv", "/gr%C3%BC%C3%9Fe"), headers{"Content-Type": "application/yaml"}, "text: 你好\n")
	write(201, "PUT", at("kv", "/gone"), keyed("put"), "1")
	write(422, "PUT", at("kv", "/gone"), keyed("put"), "2")
	write(412, "PUT", at("kv", "/gone"), headers{"Idempotency-Key": "refused", "If-None-Match": "*"}, "3")
	write(204, "DELETE", at("kv", "/gone"), keyed("delete"), "")

	txn := `{"namespace":"` + namespace + `","if":[{"key":"db/pool","exists":false}],
		"then":[{"op":"put","key":"db/pool","type":"text/plain","text":"16"},{"op":"delete","key":"db/url"}],
		"else":[{"op":"get","key":"db/pool"},{"op":"put","key":"db/else","type":"text/plain","text":"taken"}]}`
	write(200, "POST", "/v1/txn", keyed("then"), txn)
	write(200, "POST", "/v1/txn", keyed("else"), txn)
	write(200, "POST", at("rollback", ""), keyed("rollback"), `{"to":`+first+`,"prefix":"db/","reason":"two is slow"}`)

	write(201, "PUT", at("schemas", "/listen/"), nil, `{"type":"object","properties":{"port":{"maximum":65535}}}`)
	write(201, "PUT", at("schemas", "/detached/"), nil, `{"type":"string"}`)
	write(204, "DELETE", at("schemas", "/detached/"), nil, "")
	write(201, "PUT", at("kv", "/listen/http"), nil, `{"port":80,"old":true}`)
	write(200, "PATCH", at("kv", "/listen/http"), headers{"Content-Type": "application/merge-patch+json", "If-Match": "*"},
		`{"port":8080,"old":null}`)
	write(422, "PUT", at("kv", "/listen/https"), nil, `{"port":80800}`)

	probes = append(probes, n.writeAccessScenario(namespace+"-enforced")...)
	probes = append(probes, n.writeReleaseScenario(namespace+"-released")...)
	write(201, "PUT", at("schemas", "/draft7/"), nil, `{"$schema":"http://json-schema.org/draft-07/schema#","items":[{"type":"integer"}]}`)
	write(201, "PUT", at("kv", "/draft7/good"), keyed("draft7"), `[1,"x"]`)
	write(422, "PUT", at("kv", "/draft7/bad"), nil, `["x"]`)

	probes = append(probes, n.writeLevel5Scenario(namespace)...)
	probes = append(probes, n.writeLevel6Scenario(namespace)...)
	probes = append(probes, n.writeLevel7Scenario(namespace)...)
	probes = append(probes, n.writeLevel8Scenario(namespace)...)
	probes = append(probes, n.writeLevel9Scenario(namespace)...)

	write(201, "PUT", at("kv", "-large/value"), headers{"Content-Type": "text/plain"},
		strings.Repeat("0123456789", 10_000))
	write(201, "PUT", at("settings", "-large"), nil, `{"quotaBytes":1048576}`)
	write(204, "DELETE", at("settings", "-large"), nil, "")
	write(201, "PUT", at("settings", ""), nil, `{"quotaBytes":16384}`)
	write(507, "PUT", at("kv", "/over-quota"), nil, strings.Repeat("1", 16384))

	for _, key := range []string{
		"/db/url", "/db/pool", "/db/else", "/binary", "/empty", "/gr%C3%BC%C3%9Fe", "/gone", "/listen/http", "-large/value",
	} {
		probes = append(probes, gets(at("kv", key), at("history", key))...)
	}
	return append(probes,
		gets(at("schemas", ""), at("schemas", "/listen/"), at("schemas", "/detached/"), at("settings", ""),
			at("settings", "-large"), at("usage", ""), at("diff", "?from="+first), at("render", "?prefix=listen/"))...)
}

func gets(paths ...string) (requests []request) {
	for _, path := range paths {
		requests = append(requests, request{Method: "GET", Path: path})
	}
	return requests
}

// record sends the probes and returns their responses, without the wording of errors.
func (n *node) record(probes []request) recording {
	status, err := n.admin().Status(n.t.Context())
	check(n.t, err)
	r := recording{Version: status.Version, SnapshotIndex: status.SnapshotIndex, Purged: "late-purged"}
	for _, probe := range probes {
		a := n.send(n.client, probe)
		if a.Status == 400 {
			n.t.Fatalf("%s %s is malformed: %+v", probe.Method, probe.Path, a)
		}
		if problem, ok := a.Document.(map[string]any); ok && a.Status > 400 {
			for _, name := range []string{"title", "detail", "errors", "requestId"} {
				delete(problem, name)
			}
		}
		r.Exchanges = append(r.Exchanges, exchange{Request: probe, Answer: a})
	}
	return r
}
