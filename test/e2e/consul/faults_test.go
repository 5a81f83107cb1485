//go:build linux

package consul

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestConsulTemplateKeepsItsFileThroughFaults(t *testing.T) {
	tier.Long(t)
	s, dir := startStore(t, 3, "--initial-access-mode", "enforced"), t.TempDir()
	s.setRules(`{"who": ["token:first", "token:second", "token:third"], "may": ["read"], "keys": ["db/"]}`)
	issue := func(name string) string { return writeFile(t, dir, "token", s.cli("access", "token", "create", name)) }
	a := s.startAdapter("--client-token-file", issue("first"), "--timeout=3s")
	s.put("pay/db/url", "start")
	history, want := startTemplate(t, `block_query_wait = "2s"`, "127.0.0.1:8500", a.address), "^"
	expect := func(value string) {
		t.Helper()
		want += "url=" + value + ";\n"
		awaitText(t, history, want+"$")
	}
	change := func(value string) {
		t.Helper()
		s.put("pay/db/url", value)
		expect(value)
	}
	// awaitRefusals returns once consul-template has been refused twice, and checks its file.
	awaitRefusals := func(status int) {
		t.Helper()
		name := fmt.Sprintf(`requests_total{code="%d"}`, status)
		before := a.metric(name)
		awaitText(t, func() string { return fmt.Sprint(a.metric(name) >= before+2) }, "true")
		awaitText(t, history, want+"$")
	}
	expect("start")

	a.awaitWaiting(1)
	s.nodes[0].Kill()
	change("without-a-member")

	s.nodes[1].Kill()
	awaitRefusals(503)
	a.expect("GET pay/db/none", "", "503 unavailable")
	a.expectStaleReads()
	s.nodes[0].Start()
	s.nodes[1].Start()
	change("with-a-quorum")

	backups := t.TempDir()
	s.cli("backup", "save", backups)
	change("after-the-backup")
	for _, n := range s.nodes {
		n.Kill()
	}
	send(t, "GET "+a.status+"/readyz", "").expect(t, "503 unavailable")
	send(t, "GET "+a.status+"/livez", "").expect(t, "200 ok")
	s.nodes[0].Start("--data-dir", t.TempDir(), "--initial-state", "existing",
		"--cluster-id", strings.Repeat("ab", 16), "--restore-member", "a", "--hold-readers", "3s")
	awaitRefusals(503)
	s.cli("backup", "bootstrap", backups, "--ops", s.ops[0])
	expect("with-a-quorum")
	change("after-the-restore")

	issue("second")
	s.cli("access", "token", "delete", "first")
	change("with-a-rotated-token")

	s.cli("access", "token", "delete", "second")
	awaitRefusals(403)
	s.put("pay/db/url", "while-revoked")
	awaitRefusals(403)
	issue("third")
	expect("while-revoked")

	if n := a.metric(`requests_total{code="404"}`) + a.metric(`requests_total{code="400"}`); n != 0 {
		t.Errorf("%d failures were answered with 404 or 400", n)
	}
}

// expectStaleReads requires that stale reads work without a quorum, and report their staleness.
func (a *adapter) expectStaleReads() {
	stale := a.expect("GET pay/db/url?raw&stale", "", "200")
	stale = a.expect(fmt.Sprintf("GET pay/db/url?raw&stale&wait=100ms&index=%d", stale.index), "", "200")
	if stale.header.Get("X-Consul-LastContact") == "0" {
		a.t.Errorf("a stale read without a quorum claims to be current: %v", stale.header)
	}
}
