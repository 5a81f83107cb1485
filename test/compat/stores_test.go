package compat

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	storesDir = "testdata/stores"
	// keyFile lies beside the data directory of an encrypted fixture.
	keyFile = "keys"
)

// A recording is what a node reported about the data directory that it wrote.
type recording struct {
	Version       string
	SnapshotIndex uint64
	// Hash is at an index after the snapshot, so a node must replay to reach it.
	Hash admin.StateHash
	// Purged names a namespace whose purge is still in the log. A node must then rewrite its disk.
	Purged    string `json:",omitempty"`
	Exchanges []exchange
}

// featureLevel returns the level in the recorded settings, or 0 if the recording has none.
func (r recording) featureLevel() int {
	for _, e := range r.Exchanges {
		if e.Request.Path == "/v1/settings" {
			level, _ := object(e.Answer.Document)["featureLevel"].(float64)
			return int(level)
		}
	}
	return 0
}

type exchange struct {
	Request request
	Answer  stableResponse
	// AnyRevision is set if the store may have another revision when the request is repeated.
	AnyRevision bool `json:",omitempty"`
	// oldETag is the recorded ETag of a render that has been corrected since. The answer must have another.
	oldETag string
}

func TestRecordedStoresOpenWhole(t *testing.T) {
	if recorded.name != "" {
		recordStores(t)
	}
	fixtures, err := filepath.Glob(filepath.Join(storesDir, "*.zip"))
	if err != nil || len(fixtures) < len(storeShapes) {
		t.Fatalf("%s has the fixtures %q: %v", storesDir, fixtures, err)
	}
	runFixtures(t, fixtures, tier.CI, func(t *testing.T, fixture string) {
		// Each fixture takes three starts of a node, so the short tier opens one shape. A new recording opens all.
		if recorded.name == "" && !strings.HasSuffix(fixture, "-killed.zip") {
			tier.CI(t)
		}
		t.Parallel()
		dir, want := unpack(t, fixture)
		openAsRecorded := openStore
		if want.featureLevel() < feature.MinLevel { // Only such a store is worth the build of a second program.
			openAsRecorded = openWithoutRaise
		}
		n := openAsRecorded(t, dir)
		if want.Purged != "" {
			n.awaitRewrite(want.Purged)
		}
		for _, difference := range n.replay(want.Exchanges) {
			t.Error(difference)
		}
		got := n.verify()
		if !slices.Contains(got.StateHashes, want.Hash) {
			t.Errorf("the state hashes %+v lack %+v", got.StateHashes, want.Hash)
		}
		if want.Purged == "" && got.SnapshotIndex != want.SnapshotIndex {
			t.Errorf("the snapshot is at index %d, want %d", got.SnapshotIndex, want.SnapshotIndex)
		}

		n.snapshot()
		n.stop(syscall.SIGTERM)
		n = openAsRecorded(t, dir)
		for _, difference := range n.replay(want.Exchanges) {
			t.Error("after a new snapshot and a restart:", difference)
		}

		raised := n.raisedAnswers(want.Exchanges)
		n.stop(syscall.SIGTERM)
		n = openStore(t, dir)
		for _, difference := range n.replay(raised) {
			t.Error("after the raise:", difference)
		}

		n.expect(200, request{"PUT", "/v1/kv/early/db/url", nil, `"changed"`})
		if len(n.replay(raised)) == 0 {
			t.Error("the comparison missed a changed value")
		}
	})
}

// unpack returns a copy of a fixture, and its recording.
func unpack(t *testing.T, fixture string) (dir string, r recording) {
	t.Helper()
	dir = unzip(t, fixture)
	check(t, json.Unmarshal([]byte(readFile(t, dir, "recording.json")), &r))
	return dir, r
}

// openStore starts a node on the data directory of a fixture, with its key if it has one.
func openStore(t *testing.T, dir string) *node {
	t.Helper()
	return startNode(t, filepath.Join(dir, "data"), keyFlags(dir)...)
}

// openWithoutRaise is openStore with a node that leaves the store at its recorded feature level.
func openWithoutRaise(t *testing.T, dir string) *node {
	t.Helper()
	return startNodeWith(t, nodeWithoutRaise(t), filepath.Join(dir, "data"), func(peer string) []string {
		return append(singleMemberFlags(peer), keyFlags(dir)...)
	})
}

// keyFlags returns the flags that pass a fixture's encryption key, or nil if it has none.
func keyFlags(dir string) []string {
	key := filepath.Join(dir, keyFile)
	if _, err := os.Stat(key); err != nil {
		return nil
	}
	return []string{"--encryption-key-file", key}
}

// unzip extracts a fixture into a temporary directory and returns it.
func unzip(t *testing.T, fixture string) string {
	t.Helper()
	archive, err := zip.OpenReader(fixture)
	check(t, err)
	defer archive.Close()
	dir := t.TempDir()
	check(t, os.CopyFS(dir, archive))
	return dir
}

func (n *node) admin() *admin.Client {
	return &admin.Client{BaseURL: n.ops, Token: adminToken, HTTPClient: httpClient}
}

func (n *node) verify() *admin.Verification {
	n.t.Helper()
	verification, err := n.admin().Verify(n.t.Context())
	check(n.t, err)
	return verification
}

func (n *node) snapshot() {
	n.t.Helper()
	_, err := n.admin().Snapshot(n.t.Context())
	check(n.t, err)
}

// replay sends recorded requests and describes each response that differs.
func (n *node) replay(exchanges []exchange) (differences []string) {
	n.t.Helper()
	for _, e := range exchanges {
		got, want := n.send(n.client, e.Request), e.Answer
		if e.AnyRevision {
			delete(got.Header, "Conclave-Revision")
		}
		if e.oldETag != "" && got.Header["ETag"] != e.oldETag {
			delete(got.Header, "ETag")
		}
		if got.Status != want.Status || !reflect.DeepEqual(got.Header, want.Header) ||
			!slices.Equal(got.Bytes, want.Bytes) || !extends(got.Document, want.Document) {
			differences = append(differences,
				fmt.Sprintf("%s %s:\n got %.2000s\nwant %.2000s", e.Request.Method, e.Request.Path, compact(got), compact(want)))
		}
	}
	return differences
}

// extends reports whether two JSON values are equal, apart from fields that only got has.
func extends(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, ok := got.(map[string]any)
		for name, value := range want {
			field, present := object[name]
			ok = ok && present && extends(field, value)
		}
		return ok
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(list, want, extends)
	default:
		return got == want
	}
}

// compact returns a value as JSON on one line.
func compact(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		panic(err)
	}
	return strings.TrimSpace(text.String())
}

func TestResponsesMayOnlyGainFields(t *testing.T) {
	var recorded any
	check(t, json.Unmarshal([]byte(`{"a":[{"b":1}],"c":null}`), &recorded))
	for text, want := range map[string]bool{
		`{"a":[{"b":1,"new":2}],"c":null,"new":3}`: true,
		`{"a":[{"b":2}],"c":null}`:                 false,
		`{"a":[{"b":1},{"b":1}],"c":null}`:         false,
		`{"a":[],"c":null}`:                        false,
		`{"a":[{"b":1}]}`:                          false,
	} {
		var got any
		check(t, json.Unmarshal([]byte(text), &got))
		if extends(got, recorded) != want {
			t.Errorf("%s: want accepted = %v", text, want)
		}
	}
}
