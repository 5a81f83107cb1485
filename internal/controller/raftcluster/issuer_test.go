package raftcluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// tokenPath connects a real API server's signing keys, through the operator and its Secret, to a node's
// authenticator.
type tokenPath struct {
	*fakeCluster
	file string
	node *identity.Authenticator
	// ahead is how far the operator's clock is ahead.
	ahead time.Duration
}

// sync runs one pass of a restarted operator and mounts its Secret.
func (p *tokenPath) sync() {
	p.t.Helper()
	eventually(p.t, func() string {
		r := p.reconciler()
		r.Now = func() time.Time { return time.Now().Add(p.ahead) }
		r.signingKeys.last = plan.KeySetRead{} // This operator reads the real keys.
		r.signingKeys.apiServer = discovery.NewDiscoveryClientForConfigOrDie(p.operatorConfig(operatorAccount)).RESTClient()
		if _, err := r.Reconcile(p.t.Context(),
			ctrl.Request{NamespacedName: client.ObjectKey{Namespace: p.namespace, Name: p.name}}); err != nil {
			return err.Error()
		}
		return r.signingKeys.last.ReadError
	})
	secret := &corev1.Secret{}
	p.must(p.get(secret, "cfg-issuer"))
	p.must(os.WriteFile(p.file, secret.Data["identity.json"], 0o600))
	p.node.Reload()
}

func (p *tokenPath) token(spec authenticationv1.TokenRequestSpec) string {
	p.t.Helper()
	request := &authenticationv1.TokenRequest{Spec: spec}
	p.must(p.admin.SubResource("token").Create(p.t.Context(),
		named(&corev1.ServiceAccount{}, p.resource(), "app"), request))
	return request.Status.Token
}

// expect checks why a token is refused. An empty cause means that it is accepted.
func (p *tokenPath) expect(what, token string, want identity.Cause) {
	p.t.Helper()
	request := httptest.NewRequestWithContext(p.t.Context(), http.MethodGet, "https://cfg/", nil)
	request.Header.Set("Authorization", "Bearer "+token)
	caller, err := p.node.Identify(identity.CredentialsOf(request), new(access.Policy))
	refusal, _ := errors.AsType[*identity.Error](err)
	if (refusal == nil && (want != "" || caller.Name != "serviceaccount:"+p.namespace+"/app")) ||
		(refusal != nil && refusal.Cause != want) {
		p.t.Errorf("%s: %+v, %v; want cause %q", what, caller, err, want)
	}
}

// restart starts the API server again with a new ECDSA signing key. It also accepts the key files in keep.
func (p *tokenPath) restart(issuer string, keep ...string) {
	p.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	p.must(err)
	der, err := x509.MarshalECPrivateKey(key)
	p.must(err)
	file := filepath.Join(p.t.TempDir(), "sa.key")
	p.must(os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600))
	server := p.env.ControlPlane.GetAPIServer()
	p.must(server.Stop())
	server.Args, server.CertDir = nil, p.t.TempDir() //nolint:staticcheck // Start saves its flags in Args, and a restart would reuse them.
	server.Configure().Set("service-account-issuer", issuer).Set("service-account-signing-key-file", file).
		Set("service-account-key-file", append(keep, file)...)
	p.must(server.Start())
	p.env.Config.CAData = server.CA
	p.admin, err = client.New(p.env.Config, client.Options{Scheme: p.scheme})
	p.must(err)
}

func TestTokensOfARealAPIServer(t *testing.T) {
	tier.Long(t)
	e := privateAPIServer(t)
	p := &tokenPath{
		fakeCluster: e.create(t, "default", v1.RaftClusterSpec{Access: &v1.AccessSpec{}}),
		file:        filepath.Join(t.TempDir(), "identity.json"),
	}
	p.node = identity.New(identity.Options{File: p.file})
	pod := &corev1.Pod{
		Spec: corev1.PodSpec{ServiceAccountName: "app", Containers: []corev1.Container{{Name: "app", Image: "app"}}},
	}
	p.must(e.admin.Create(t.Context(), named(&corev1.ServiceAccount{}, p.resource(), "app")))
	p.must(e.admin.Create(t.Context(), named(pod, p.resource(), "app")))
	type spec = authenticationv1.TokenRequestSpec
	ours, year := []string{"cfg.default.svc"}, int64(365*24*3600)
	first := p.token(spec{
		Audiences:      ours,
		BoundObjectRef: &authenticationv1.BoundObjectReference{Kind: "Pod", APIVersion: "v1", Name: "app"},
	})
	p.expect("before the first pass", first, identity.NoKeys)
	p.sync()
	p.must(e.admin.Delete(t.Context(), pod, client.GracePeriodSeconds(0)))
	p.expect("RSA, of a deleted pod", first, "")
	p.expect("another cluster's audience", p.token(spec{Audiences: []string{"cfg.other.svc"}}), identity.Audience)
	p.expect("the API server's audience", p.token(spec{}), identity.Audience)
	p.expect("a year's lifetime", p.token(spec{Audiences: ours, ExpirationSeconds: &year}), identity.Lifetime)

	source := keySource{
		apiServer: discovery.NewDiscoveryClientForConfigOrDie(p.operatorConfig(operatorAccount)).RESTClient(),
		token:     p.token(spec{}),
	}
	read := source.current(t.Context(), &plan.Observed{Cluster: &v1.RaftCluster{}, Now: time.Now()})
	if read.ReadError != "" || read.Keys[source.readOwnToken().keyID] == nil || len(read.APIAudiences) == 0 {
		t.Errorf("with a real token of the operator: %+v", read)
	}

	oldKey, err := os.ReadFile(filepath.Join(e.env.ControlPlane.GetAPIServer().CertDir, "sa-signer.crt"))
	p.must(err)
	p.must(os.WriteFile(p.file+".crt", oldKey, 0o600))
	p.restart("https://renamed.test", p.file+".crt")
	second := p.token(spec{Audiences: ours})
	p.sync()
	p.ahead += time.Hour
	p.sync()
	p.expect("ECDSA, of the new issuer", second, "")
	p.expect("the earlier issuer, with an overlapping key", first, "")

	p.restart("https://renamed.test")
	third, unused := p.token(spec{Audiences: ours}), p.token(spec{Audiences: ours})
	p.expect("a key that the operator hasn't read", third, identity.UnknownKey)
	p.sync()
	p.expect("a key without overlap", third, "")
	p.expect("a key that was just withdrawn", second, "")
	p.ahead += 10 * time.Minute
	p.sync()
	p.expect("a key withdrawn 10 minutes ago", second, identity.UnknownKey)

	p.must(e.env.ControlPlane.GetAPIServer().Stop())
	p.expect("with the API server stopped", unused, "")
}

func TestClustersShareOneKeySetReadAndABadReplyKeepsTheLast(t *testing.T) {
	replies := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case reply := <-replies:
			_, _ = w.Write([]byte(reply))
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	source := keySource{apiServer: discovery.NewDiscoveryClientForConfigOrDie(&rest.Config{Host: server.URL}).RESTClient()}
	now := time.Now()
	for i, keys := range []string{
		`{"keys":[{"kid":"a","use":"sig"}]}`, `{"keys":[]}`, `{"keys":[{"kid":"b","use":"enc"}]}`, "<html>",
	} {
		replies <- `{"issuer":"https://a.test"}`
		replies <- keys
		now = now.Add(time.Minute)
		for range 3 {
			got := source.current(t.Context(), &plan.Observed{Cluster: &v1.RaftCluster{}, Now: now})
			if got.Keys["a"] == nil || len(got.Keys) != 1 || (got.ReadError == "") != (i == 0) {
				t.Fatalf("after %s: %+v", keys, got)
			}
		}
	}
}

func TestPeopleSignInAtTheProviderOfTheSpec(t *testing.T) {
	tier.CI(t)
	e, provider := apiServer(t), identitytest.NewProvider(t)
	p := &tokenPath{
		fakeCluster: e.create(t, e.namespace(t), v1.RaftClusterSpec{Access: &v1.AccessSpec{}}),
		file:        filepath.Join(t.TempDir(), "identity.json"),
	}
	p.node = identity.New(identity.Options{File: p.file})
	var running sync.WaitGroup
	running.Go(func() { p.node.Run(t.Context()) })
	t.Cleanup(running.Wait)
	expect := func(want string) {
		t.Helper()
		eventually(t, func() string {
			p.sync()
			request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://cfg/", nil)
			request.Header.Set("Authorization", "Bearer "+provider.Token("alice@example.com", []string{"pay"}))
			caller, err := p.node.Identify(identity.CredentialsOf(request), new(access.Policy))
			if status := p.node.Status(); caller.Name != want || (want != access.Anonymous && !caller.Teams.Has("pay")) ||
				len(status.KeyIDs) == 0 || status.FileError != "" {
				return fmt.Sprintf("%+v, %v, with %+v; want %q", caller, err, status, want)
			}
			return ""
		})
	}
	patch := func(oidc string) {
		p.must(e.admin.Patch(t.Context(), p.resource(),
			client.RawPatch(types.MergePatchType, []byte(`{"spec":{"access":{"oidc":`+oidc+`}}}`))))
	}
	patch(fmt.Sprintf(`{"issuer": %q, "clientID": %q, "caConfigMap": "login-ca"}`,
		provider.Config.Issuer, provider.Config.ClientID))
	if expect(access.Anonymous); provider.Fetches.Load() != 0 {
		t.Error("the node contacted the provider before its CA existed")
	}
	ca := named(&corev1.ConfigMap{Data: map[string]string{"ca.crt": provider.Config.CA}}, p.resource(), "login-ca")
	p.must(e.admin.Create(t.Context(), ca))
	expect("person:alice@example.com")
	p.must(e.admin.Delete(t.Context(), ca))
	expect("person:alice@example.com")
	patch("null")
	expect(access.Anonymous)
}
