//go:build linux

package process

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/internal/system/atomicfile"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	rotationClusterID = "0123456789abcdef0123456789abcdef"
	rotationAccount   = "shop/app"
)

// rotationFixture is an enforced cluster with TLS, and the files of its clients.
type rotationFixture struct {
	*cluster
	dir, adminToken, storeToken string
	endpoints                   []string
	ca                          *pki.CA
	issuer                      *identitytest.Issuer
	readers                     []*readerSet
}

// The steps are those of "Rotation" in docs/access.md, and of "Renew" in docs/operate/tls.md.
func TestCredentialsRotateUnderReaders(t *testing.T) {
	tier.Long(t)
	f := newRotationFixture(t)
	f.publish("at-start")
	for _, credential := range []string{"store-token", "admin-token", "account-token", "user"} {
		f.readers = append(f.readers, startReaderSet(t, f.clientOptions(credential)))
	}
	f.publish("before-rotations")
	f.rotateStoreToken()
	f.publish("after-store-token")
	f.rotateAdminToken()
	f.publish("after-admin-token")
	f.rotateSigningKey()
	f.publish("after-signing-key")
	f.rotateCA()
	f.publish("after-ca")

	// Restarts make every reader verify the new CA, and connect with a certificate that expires soon.
	expiry := time.Now().Add(15 * time.Second)
	f.issue(pki.RoleUser, "user", expiry)
	renewal := time.AfterFunc(time.Until(expiry)-3*time.Second, func() {
		f.issue(pki.RoleUser, "user", f.ca.NotAfter())
	})
	defer renewal.Stop()
	for _, n := range f.nodes {
		n.stop()
		n.start()
		n.awaitReady()
	}
	f.publish("after-restarts")
	time.Sleep(time.Until(expiry))
	f.publish("after-client-certificate")
}

func TestExpiredCertificateInOpenMode(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	f := newRotationFixture(t, "--initial-access-mode=open")
	expiry := time.Now().Add(3 * time.Second)
	f.issue(pki.RoleUser, "user", expiry)
	store, err := client.New(f.clientOptions("user"))
	mustSucceed(t, err)
	defer store.Close()
	put := func() {
		_, err := store.Put(t.Context(), namespace, "k", nil, client.PutOptions{})
		mustSucceed(t, err)
	}
	put()
	f.issue(pki.RoleUser, "user", f.ca.NotAfter())
	time.Sleep(time.Until(expiry))
	put() // This one closes the connection.
	put()
	got, err := store.Get(t.Context(), namespace, "k", client.ReadOptions{})
	if err != nil || got.Author != "user:user" {
		t.Errorf("Get = %+v, %v, want the author user:user", got, err)
	}
}

func TestTokenExpiryWarnings(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := startCluster(t, 1, tokenFile(t)...)
	secret, record := access.NewToken("ci", time.Now().AddDate(0, 0, -80), time.Now().AddDate(0, 0, 10))
	c.setAccess("/v1/access", &access.Document{Tokens: []access.Token{record}})
	env := []string{"CONCLAVE_ENDPOINT=http://" + c.nodes[0].http, "CONCLAVE_CLIENT_TOKEN=" + secret}
	startCommand(t, env, "watch", namespace).awaitLogged("the token expires at " + record.Expires.Format(time.RFC3339))
	_, got, err := get("http://" + c.nodes[0].ops + "/metrics")
	if !strings.Contains(got, "conclave_tokens_expiring 1") {
		t.Errorf("metrics = %s, %v, want one expiring token", got, err)
	}
}

func newRotationFixture(t *testing.T, flags ...string) *rotationFixture {
	f := &rotationFixture{dir: t.TempDir(), adminToken: adminToken, issuer: identitytest.New(t)}
	f.cluster = newCluster(t, 3, append([]string{
		"--cluster-id", rotationClusterID, "--initial-access-mode=enforced", "--identity-file", f.issuer.File,
		"--admin-token-file", f.dir + "/admin-tokens",
		"--peer-tls", f.dir + "/{name}", "--client-tls", f.dir + "/{name}",
	}, flags...)...)
	for _, n := range f.nodes {
		address := harness.AddressOn(t, f.host())
		n.args = append(n.args, "--https", address)
		f.endpoints = append(f.endpoints, "https://"+address)
	}
	f.createCA("first")
	f.trust(string(f.ca.Pair.Certificate))
	f.issueAll()
	f.write("admin-tokens", adminToken)
	f.write("admin-token", adminToken)
	f.write("account-token", f.issuer.Token(rotationAccount))
	f.start()
	f.awaitReady()
	f.setAccess("/v1/access/"+namespace, &access.Document{Rules: []access.Rule{{
		Who: []string{"token:app", "user:user", "serviceaccount:" + rotationAccount},
		May: []access.Right{access.Read}, Keys: []string{""},
	}}})
	f.storeToken = f.asAdmin("access", "token", "create", "app")
	f.write("store-token", f.storeToken)
	return f
}

func (f *rotationFixture) rotateStoreToken() {
	f.write("old-token", f.storeToken)
	f.write("store-token", f.asAdmin("access", "token", "create", "app"))
	f.asAdmin("access", "token", "delete", access.HashToken(f.storeToken)[:12])
	f.awaitResult("old-token", client.CodeUnauthenticated)
}

func (f *rotationFixture) rotateAdminToken() {
	f.adminToken = "second-" + adminToken
	f.write("old-token", adminToken)
	f.write("new-token", f.adminToken)
	f.write("admin-tokens", adminToken+"\n"+f.adminToken)
	f.awaitResult("new-token", nil)
	f.write("admin-token", f.adminToken)
	f.write("admin-tokens", f.adminToken)
	f.awaitResult("old-token", client.CodeUnauthenticated)
}

func (f *rotationFixture) rotateSigningKey() {
	next := identitytest.New(f.t)
	f.write("old-token", f.issuer.Token(rotationAccount))
	f.write("new-token", next.Token(rotationAccount))
	f.issuer.Publish(func(file *admin.IdentityFile) { file.Keys = append(file.Keys, next.Key) })
	f.awaitResult("new-token", nil)
	f.write("account-token", next.Token(rotationAccount))
	f.issuer.Publish(func(file *admin.IdentityFile) { file.Keys[0] = next.Key })
	f.awaitResult("old-token", client.CodeUnknownKey)
}

func (f *rotationFixture) rotateCA() {
	old := string(f.ca.Pair.Certificate)
	f.issue(pki.RoleUser, "old-user", f.ca.NotAfter())
	f.createCA("second")
	f.issue(pki.RoleUser, "new-user", f.ca.NotAfter())
	f.trust(old + string(f.ca.Pair.Certificate))
	f.awaitResult("new-user", client.CodeForbidden) // It is authenticated, and has no rule.
	f.issueAll()
	f.write("probe/ca.crt", string(f.ca.Pair.Certificate))
	f.awaitResult("user", nil)
	f.trust(string(f.ca.Pair.Certificate))
	f.awaitResult("old-user", client.CodeUnauthenticated)
}

// publish writes a value, and waits until all readers have it.
func (f *rotationFixture) publish(value string) {
	f.t.Helper()
	f.asAdmin("put", namespace, "app/k", "--value", value)
	f.asAdmin("put", namespace, "app/"+value, "--value", value)
	for _, readers := range f.readers {
		readers.awaitValue(value)
	}
}

// clientOptions returns the options for a token's file or a user's directory.
func (f *rotationFixture) clientOptions(credential string) client.Options {
	o := client.Options{Endpoints: f.endpoints, TLS: client.TLSFiles{CA: f.dir + "/user/ca.crt"}}
	path := filepath.Join(f.dir, credential)
	if strings.HasSuffix(credential, "token") {
		o.TokenFile = path
	} else {
		o.TLS.Certificate = path + "/tls.crt"
		o.TLS.Key = path + "/tls.key"
	}
	return o
}

// awaitResult waits until a read with a credential has a result at every node.
func (f *rotationFixture) awaitResult(credential string, want error) {
	f.t.Helper()
	o := f.clientOptions(credential)
	o.TLS.CA = f.dir + "/probe/ca.crt"
	o.Attempts = 1
	for _, endpoint := range f.endpoints {
		o.Endpoints = []string{endpoint}
		await(f.t, "a read with "+credential, func() error {
			store, err := client.New(o)
			mustSucceed(f.t, err)
			defer store.Close()
			if _, err := store.Get(f.t.Context(), namespace, "app/k", client.ReadOptions{}); !errors.Is(err, want) {
				return fmt.Errorf("got %v, want %v", err, want)
			}
			return nil
		})
	}
}

// asAdmin runs conclave, and returns its standard output.
func (f *rotationFixture) asAdmin(args ...string) string {
	f.t.Helper()
	cmd := exec.Command(harness.Program(f.t, "conclave"), args...)
	cmd.Env = []string{"CONCLAVE_ENDPOINT=http://" + f.nodes[0].http, "CONCLAVE_CLIENT_TOKEN=" + f.adminToken}
	cmd.Stderr = f.t.Output()
	out, err := cmd.Output()
	mustSucceed(f.t, err)
	return strings.TrimSpace(string(out))
}

func (f *rotationFixture) host() string {
	host, _, _ := net.SplitHostPort(f.nodes[0].http)
	return host
}

func (f *rotationFixture) write(name, text string) {
	path := filepath.Join(f.dir, name)
	mustSucceed(f.t, os.MkdirAll(filepath.Dir(path), 0o700))
	mustSucceed(f.t, atomicfile.Write(path, []byte(text)))
}

func (f *rotationFixture) createCA(name string) {
	var err error
	f.ca, err = pki.NewCA(name, time.Now().Add(-time.Hour), time.Now().Add(time.Hour))
	mustSucceed(f.t, err)
}

func (f *rotationFixture) trust(bundle string) {
	for _, holder := range []string{"a", "b", "c", "user", "probe"} {
		f.write(holder+"/ca.crt", bundle)
	}
}

func (f *rotationFixture) issueAll() {
	for _, n := range f.nodes {
		f.issue(pki.RoleNode, n.name, f.ca.NotAfter())
	}
	f.issue(pki.RoleUser, "user", f.ca.NotAfter())
}

func (f *rotationFixture) issue(role pki.Role, name string, expiry time.Time) {
	pair, err := f.ca.Issue(pki.Request{
		Identities: []pki.Identity{{Cluster: rotationClusterID, Role: role, Name: name}},
		IPs:        []net.IP{net.ParseIP(f.host())}, NotBefore: time.Now().Add(-time.Minute), NotAfter: expiry,
	})
	mustSucceed(f.t, err)
	f.write(name+"/tls.crt", string(pair.Certificate))
	f.write(name+"/tls.key", string(pair.Key))
}
