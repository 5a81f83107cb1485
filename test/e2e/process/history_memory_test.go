//go:build linux

package process

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/s3"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	// pastVersions of pastFileBytes overfill a history of 256 MiB. It keeps at least pastKept.
	pastVersions, pastKept = 280, 260
	pastFileBytes          = 1_000_000
	pastFiles              = 4
)

// generatedFiles is a history whose versions differ in changedBytes of every 700 bytes.
type generatedFiles struct {
	changedBytes int
	base         string
	revisions    []uint64
}

func (g *generatedFiles) key(i int) string { return fmt.Sprint("files/", i%pastFiles) }

func (g *generatedFiles) value(i int) string {
	value, stamp := []byte(g.base), noise(i+1, 700)[:g.changedBytes]
	for at := 300; at < len(value); at += 700 {
		copy(value[at:], stamp)
	}
	return string(value)
}

// check reads every version that history must have.
func (g *generatedFiles) check(c *cluster) {
	c.t.Helper()
	for i := pastVersions - pastKept; i < pastVersions; i++ {
		got := c.doWithRetries(c.nodes[0], request{
			method: http.MethodGet, key: g.key(i), query: fmt.Sprint("revision=", g.revisions[i]),
		})
		if got.value != g.value(i) {
			c.t.Fatalf("version %d differs: %.200s", i, got)
		}
	}
}

// historyFloods has a request for each route that reads old versions. {n} is a revision.
// The writes come last, because they prune history.
func historyFloods() []flood {
	const busy = "overloaded memory_full"
	return []flood{
		{route: "GET a version", target: "/v1/kv/e2e/files/0?revision={n}"},
		{route: "GET history", target: "/v1/history/e2e/files/1?cursor={n}"},
		{route: "GET a listing", target: "/v1/keys/e2e?prefix=files/&revision={n}"},
		{route: "GET a stream", target: "/v1/keys/e2e?values=1&revision={n}", header: "Accept: application/x-ndjson\r\n"},
		{route: "GET a search", target: "/v1/keys/e2e?search=absent-text&revision={n}"},
		{route: "POST a batch", target: "/v1/batch?revision={n}", body: `{"items":[{"namespace":"e2e","prefix":"files/"}]}`},
		{route: "GET a diff", target: "/v1/diff/e2e?prefix=files/&from={n}"},
		{route: "GET a watch", target: "/v1/watch/e2e?from={n}"},
		{route: "GET a render", target: "/v1/render/e2e?prefix=files/&revision={n}", refusal: busy},
		{route: "GET a tree", target: "/v1/render/e2e?prefix=files/&format=tree&key=0&key=1&revision={n}", refusal: busy},
		{route: "GET the revisions", target: "/v1/revisions/e2e?limit=200&before={n}"},
		{route: "GET the activity", target: "/v1/activity?limit=200&before={n}"},
		{route: "GET the activity with values", target: "/v1/activity?limit=200&values=1&before={n}"},
		{route: "GET withdrawn changes", target: "/v1/channels/e2e/live?withdrawn=1&revision={n}"},
		{route: "POST a rollback's dry run", target: "/v1/rollback/e2e?dry-run=1", body: `{"to":{n}}`},
		{route: "POST a revert's dry run", target: "/v1/revert/e2e?dry-run=1", body: `{"revision":{n}}`},
		{route: "POST a revert", target: "/v1/revert/e2e", body: `{"revision":{n}}`, refusal: "revision_mismatch"},
		{
			route:   "POST a rollout",
			target:  "/v1/rollouts/e2e/live",
			body:    `{"action":"start","revision":{n}}`,
			refusal: "quota_exceeded pruned",
		},
		{
			route:   "PUT a release",
			target:  "/v1/releases/e2e/r{n}",
			body:    `{"prefix":"files/","revision":{n}}`,
			refusal: "quota_exceeded pruned",
		},
		{route: "POST a rollback", target: "/v1/rollback/e2e", body: `{"to":{n}}`, refusal: "pruned"},
	}
}

// The store is at the state limit of a member of 512 MiB. Deltas of 165 bytes in 700 are the
// largest that history keeps, so they and their joined values take the most memory.
func TestMemoryHoldsFloodsOfAFullHistory(t *testing.T) {
	tier.Long(t)
	for _, changedBytes := range []int{8, 165} {
		t.Run(fmt.Sprint(changedBytes, " of 700 bytes change"), func(t *testing.T) {
			files := &generatedFiles{changedBytes: changedBytes, base: noise(0, pastFileBytes)}
			c := newCluster(t, 1, tokenFile(t)...)
			n := c.nodes[0]
			n.limitMemory(512 << 20)
			c.start()
			c.awaitReady()
			c.expectSurvival(func() string { return files.fill(c) })
			c.expectSurvival(func() string {
				n.kill()
				n.start()
				n.awaitReady()
				files.check(c)
				return "every version reads back after a restart"
			})
			files.checkRestored(c)
			for _, f := range historyFloods() {
				f.first, f.span = int64(files.revisions[pastVersions-pastKept]), pastKept
				c.expectSurvival(func() string {
					if refusal := c.tryOnce(f); refusal != "" {
						t.Error(refusal)
					}
					statuses := f.run(n.http, tier.Size(600, 1000), tier.Size(3*time.Second, 10*time.Second))
					c.awaitSmallRead(n)
					return fmt.Sprintf("flood of %s got %v", f.route, statuses)
				})
			}
		})
	}
}

// fill writes the versions, and gives the channel live a withdrawn release.
func (g *generatedFiles) fill(c *cluster) string {
	n := c.nodes[0]
	c.callAsAdmin("PUT /v1/settings", fmt.Sprintf(`{"quotaBytes":%d,"historyBytes":%d}`, 14<<20, 256<<20))
	c.awaitPut(n, "small", "small")
	c.callAsAdmin("PUT /v1/channels/e2e/live", `{"prefix":"files/"}`)
	for i := range pastVersions {
		g.revisions = append(g.revisions, c.awaitPut(n, g.key(i), g.value(i)))
	}
	for _, action := range []string{
		fmt.Sprintf(`"start","revision":%d`, g.revisions[pastVersions-2]), `"start"`, `"withdraw","reason":"a test"`,
	} {
		c.callAsAdmin("POST /v1/rollouts/e2e/live", `{"action":`+action+`}`)
	}
	g.check(c)
	return "a full history: " + c.callAsAdmin("GET /v1/usage", "").value
}

// checkRestored reads the versions from a new cluster of the same size that has c's backup.
func (g *generatedFiles) checkRestored(c *cluster) {
	cli := backupCLI{t: c.t, cluster: c, s3: new(s3.Server)} // A file needs no S3.
	file := filepath.Join(c.t.TempDir(), "full.backup")
	cli.save(file)
	restored := newRestoreCluster(c.t, 1)
	restored.nodes[0].limitMemory(512 << 20)
	restored.start()
	restored.expectSurvival(func() string {
		cli.bootstrap(restored, file)
		g.check(restored)
		return "every version reads back after a restore"
	})
	restored.nodes[0].kill()
}
