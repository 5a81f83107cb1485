//go:build linux

package process

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// certificateFunctions are shell functions for the scripts below. Each script writes a member's files into a/.
const certificateFunctions = `
mkdir a
new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@"; }
member() {
	new -subj /CN=a -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE \
		-keyout a/tls.key -out a/tls.crt "$@"
}
intermediate() {
	new -subj /CN=root -addext keyUsage=critical,keyCertSign -keyout root.key -out root.crt
	new -subj /CN=cfg -addext keyUsage=critical,keyCertSign -CA root.crt -CAkey root.key -keyout ca.key -out a/ca.crt
	member -CA a/ca.crt -CAkey ca.key
	cat a/ca.crt >>a/tls.crt
}
`

// TestExampleReadersTrustWhatCurlTrusts uses the runtimes in the PATH. TestExampleServers covers the operator's CA.
func TestExampleReadersTrustWhatCurlTrusts(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	tier.Program(t, "openssl", "Debian: openssl")
	curl := tier.Program(t, "curl", "Debian: curl")
	servers := buildServers(t)
	page, err := os.ReadFile("../../../docs/operate/tls.md")
	mustSucceed(t, err)
	_, manual, _ := strings.Cut(string(page), "```sh\n")
	manual, _, _ = strings.Cut(manual, "```")

	for _, c := range []struct {
		name, script          string
		trusted, partialChain bool
	}{
		{name: "the manual's CA", script: manual, trusted: true},
		{name: "CA without keyUsage", trusted: true,
			script: "new -subj /CN=ca -keyout ca.key -out a/ca.crt; member -CA a/ca.crt -CAkey ca.key"},
		{name: "intermediate alone", script: "intermediate", trusted: true, partialChain: true},
		{name: "intermediate and root", script: "intermediate; cat root.crt >>a/ca.crt", trusted: true},
		{name: "root alone", script: "intermediate; cp root.crt a/ca.crt", trusted: true},
		{name: "self-signed server", script: "member; cp a/tls.crt a/ca.crt", trusted: true},
		{name: "another intermediate of the root",
			script: "intermediate; new -subj /CN=other -CA root.crt -CAkey root.key -keyout other.key -out a/ca.crt"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			runBuild(t, "sh", "-ec", `cd "$0"`+certificateFunctions+c.script, dir)
			// Only the clients get the CA, because a member refuses to start with a CA that doesn't verify it.
			ca := filepath.Join(dir, "trusted.crt")
			mustSucceed(t, os.Rename(filepath.Join(dir, "a", "ca.crt"), ca))
			f := newExampleFixture(t, 1, servers)
			f.serveCertificate(filepath.Join(dir, "a"))
			out, err := exec.Command(curl, "-sS", "--noproxy", "*", "--cacert", ca, f.endpoint).CombinedOutput()
			if (err == nil) != c.trusted {
				t.Fatalf("curl ended with %v, want trusted = %t\n%s", err, c.trusted, out)
			}
			f.env = []string{"CONCLAVE_CA=" + ca}
			for _, pod := range f.startPods() {
				isNode := strings.HasPrefix(pod.name, "node")
				needsRoot := c.partialChain && isNode && !trustsPartialChains(pod.program)
				if c.trusted && !needsRoot {
					f.awaitServing([]*node{pod}, 1)
					continue
				}
				f.await(pod.name+" refuses the certificate", func() error {
					if countLogged(pod, "certificat") == 0 {
						return errors.New(pod.logTail())
					}
					return nil
				})
				f.checkLogged([]*node{pod}, "pool size is", 0)
			}
		})
	}
}

// trustsPartialChains reports whether Node.js has one of the versions that the manual names for an intermediate CA.
func trustsPartialChains(nodeJS string) bool {
	const script = `const [major, minor] = process.versions.node.split('.').map(Number);
assert(major > 22 || (major === 22 && minor >= 9) || (major === 20 && minor >= 18));`
	return exec.Command(nodeJS, "--eval", script).Run() == nil
}

// serveCertificate restarts the only member with the certificate in dir, and makes its HTTPS port the endpoint.
func (f *exampleFixture) serveCertificate(dir string) {
	member := f.nodes[0]
	member.stop()
	member.args[slices.Index(member.args, "--client-tls")+1] = dir
	member.start()
	member.awaitReady()
	f.startService()
}
