package pki

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestDocumentedCertificatesWork makes certificates as docs/operate/tls.md
// tells, with the real openssl and a real shell.
func TestDocumentedCertificatesWork(t *testing.T) {
	tier.CI(t)
	tier.Program(t, "openssl", "Debian: openssl")
	page, err := os.ReadFile(filepath.Join("..", "..", "..", "docs", "operate", "tls.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, script, found := strings.Cut(string(page), "```sh\n")
	script, _, ended := strings.Cut(script, "```")
	if !found || !ended {
		t.Fatal("the page has no block of sh")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-ec", script+"\nprintf %s \"$CLUSTER\" > cluster\n")
	shell.Dir = t.TempDir()
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	cluster, err := os.ReadFile(filepath.Join(shell.Dir, "cluster"))
	if err != nil {
		t.Fatal(err)
	}
	stores := map[string]*Store{}
	for dir, id := range map[string]Identity{
		"a": {string(cluster), RoleNode, "a"}, "b": {string(cluster), RoleNode, "b"}, "c": {string(cluster), RoleNode, "c"},
		"ann": {string(cluster), RoleAdmin, "ann"}, "deploy": {string(cluster), RoleUser, "deploy"},
	} {
		if stores[dir], err = Open(Options{
			Dir: filepath.Join(shell.Dir, dir), RequireCAs: true, Check: RequireIdentity(id),
		}); err != nil {
			t.Fatal(err)
		}
	}
	if server, client := handshake(t, stores["a"].PeerServerConfig(string(cluster)),
		stores["b"].PeerClientConfig()); server != nil || client != nil {
		t.Errorf("b can't reach a: %v, %v", server, client)
	}
	if server, _ := handshake(t, stores["a"].PeerServerConfig(string(cluster)),
		stores["ann"].PeerClientConfig()); server == nil {
		t.Error("a takes a person for a node")
	}
}
