package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestUndoOfALargeDeleteWorks(t *testing.T) {
	g := newAPIFixture(t)
	value := strings.Repeat("x", 2_000_000)
	for n := range 5 {
		g.want(fmt.Sprintf("put pay app/%d - --type text/x", n), value, 0, "")
	}
	_, undo, _ := strings.Cut(g.want("delete pay --prefix app/ --yes", "", 0, "too large for one rollback").err,
		"with: conclave ")
	export, rest, _ := strings.Cut(strings.TrimSpace(undo), " > ")
	file, restore, _ := strings.Cut(rest, " && conclave ")
	g.save(file, g.want(export, "", 0, "").out)
	g.want(restore, "", 0, "5 created")
	g.want("list pay --prefix app/4", "", 0, "text/x")
}

func TestUndoWithoutTheRollbackRight(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay app/a --value 1", "", 0, "")
	g.want("access set pay -", "mode: enforced\nrules: [{who: [token:app], may: [read, write], keys: [app/]}]", 0, "")
	g.want("delete pay --prefix app/ --yes"+asApp, "", 0, "undo this with: conclave export pay")
}

func TestArgumentThatStartsWithADash(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay -k -1", "", exitUsage, "unknown flag -k")
	g.want("put pay k -1.5", "", exitUsage, "use --value -1.5")
	g.want("put --value -1.5 -- pay -k", "", 0, "")
	g.want("get pay -k", "", exitUsage, "then -- and the arguments")
	g.want("get -- pay -k", "", 0, "-1.5")
}

func TestProxyBodyLimitIsNamed(t *testing.T) {
	got := conclave(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<html>", http.StatusRequestEntityTooLarge)
	}, "", "put", "pay", "k", "--value", "v")
	if got.status != exitFailure || !strings.Contains(got.err, "client_max_body_size") ||
		strings.Contains(got.err, "client port") {
		t.Errorf("got %+v, want a failure that names client_max_body_size, and not the client port", got)
	}
}

func TestPrefixThatIsAKeyWarnsOfSiblings(t *testing.T) {
	const warning = `also matches "db/url_replica"`
	g := newAPIFixture(t)
	g.want("settings set --feature-level 4", "", 0, "")
	g.save("schema", "{}")
	at := strings.TrimSpace(g.want("put pay db/url --value 1 --type application/json", "", 0, "").out)
	if got := g.want("rollback pay --prefix db/url --dry-run --to "+at, "", 0, ""); strings.Contains(got.err, "warning") {
		t.Errorf("a key without siblings got %s", got.err)
	}
	g.want("put pay db/url_replica --value 2 --type application/json", "", 0, "")
	for _, line := range []string{
		"list pay", "export pay", "diff pay --from " + at, "release make pay v1", "watch pay --count 1 --from " + at,
	} {
		g.want(line+" --prefix db/url", "", 0, warning)
	}
	g.want("schema put pay db/url schema", "", 0, warning)
	g.want("delete pay db/url", "", 0, "")
	g.want("rollback pay --prefix db/url --yes --to "+at, "", 0, warning)
}

func TestTxnKeepsMediaTypes(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay a --value 1 --type application/json", "", 0, "")
	g.want("put pay b --value 1 --type application/json", "", 0, "")
	const txn = `{"then":[{"op":"put","key":"a","text":"2"},{"op":"put","key":"b","text":"2","type":"text/plain"},{"op":"put","key":"c","text":"2"}]}`
	if first, again := g.want("txn pay - --idempotency-key k", txn, 0, ""),
		g.want("txn pay - --idempotency-key k", txn, 0, ""); first != again {
		t.Errorf("the repeat gave %+v, want %+v", again, first)
	}
	g.want("render pay", "", 0, `{"a":2,"b":"2","c":"2"}`)
	g.want("access set pay -", "mode: enforced\nrules: [{who: [token:app], may: [write], keys: ['']}]", 0, "")
	g.want("txn pay -"+asApp, txn, 0, "can't keep its key's media type")
}

func TestAccessSetWithoutANamespaceGuardsTheStore(t *testing.T) {
	g := newAPIFixture(t)
	g.save("pay.yaml", "mode: enforced")
	if screen := g.onTerminal("access set pay.yaml", "n\n"); !strings.Contains(screen, "in the whole store. Continue?") {
		t.Errorf("no question in %q", screen)
	}
	g.want("put other k --value 1", "", 0, "")
	_, undo, _ := strings.Cut(g.want("access set pay.yaml", "", 0, "applies to every namespace").err, "run: conclave ")
	g.want("get other k", "", exitDenied, "")
	g.want(strings.TrimSpace(undo), "", 0, "")
	g.want("get other k", "", 0, "1")
}

func TestEndpointWithAPath(t *testing.T) {
	g := newAPIFixture(t)
	ingress := httptest.NewServer(http.StripPrefix("/conclave", g.server.Config.Handler))
	defer ingress.Close()
	g.env["CONCLAVE_ENDPOINT"] = ingress.URL + "/conclave/"
	g.want("put pay a%b --value 1", "", 0, "")
	g.want("get pay a%b", "", 0, "1")
	g.want("get pay a%b --endpoint "+ingress.URL+"/conclave/v1", "", exitUsage, "remove /v1")
	next, _ := g.start("console --print-url --endpoint " + ingress.URL + "/conclave," + ingress.URL + "/conclave")
	proxy, _, _ := strings.Cut(next(), "/console/")
	g.want("get pay a%b --endpoint "+proxy, "", 0, "1")
}

func TestImportOfLinesSkipsFolderMarkers(t *testing.T) {
	newAPIFixture(t).want("import pay -", `{"key":"a/","text":""}`+"\n"+`{"key":"a/b","text":"1"}`,
		0, `skipped a folder marker: "a/"`)
}

func TestLargeManifestsNeedServerSideApply(t *testing.T) {
	g := newAPIFixture(t)
	for size, warns := range map[int]bool{255 << 10: false, 256 << 10: true} {
		g.want("put pay app/a -", strings.Repeat("x", size), 0, "")
		for _, format := range []string{"configmap", "configset --raftcluster cfg"} {
			if got := g.want("export pay --prefix app/ --name app --format "+format, "", 0,
				""); strings.Contains(got.err, "--server-side") != warns {
				t.Errorf("%s of %d bytes: %q", format, size, got.err)
			}
		}
	}
}

func TestWritesPrintTheNodesWarningOnce(t *testing.T) {
	g := newAPIFixture(t)
	owner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.Header().Set("Conclave-Warning", "a ConfigSet owns the key")
		}
		g.server.Config.Handler.ServeHTTP(w, r)
	}))
	defer owner.Close()
	g.env["CONCLAVE_ENDPOINT"] = owner.URL
	for _, step := range [][2]string{
		{"put pay k --value {} --type application/json", ""},
		{"patch pay k - --if-match '*'", `{"a":1}`}, {"delete pay k", ""},
		{"txn pay -", `{"then":[{"op":"delete","key":"k"}]}`}, {"import pay -", "A=1\nB=2"},
		{"rollback pay --to 3 --yes", ""},
	} {
		if got := g.want(step[0], step[1], 0, ""); strings.Count(got.err, "warning: a ConfigSet owns the key\n") != 1 {
			t.Errorf("%s printed %q, want the node's warning once", step[0], got.err)
		}
	}
}

func TestAMessageFlagPointsToReason(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay db --value 1 --message why", "", exitUsage, "use --reason")
	g.want("put pay db --value 1 -m why", "", exitUsage, "use --reason")
	g.want("get pay db --message why", "", exitUsage, "unknown flag: --message")
}
