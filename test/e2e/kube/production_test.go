package kube

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// productionRows use config/samples/production.yaml, each in its own namespaces.
var productionRows = []row{
	{
		name:  "read with projected tokens",
		tier:  tier.Long,
		needs: anOperator | nodeControl,
		run:   (*suite).useProjectedTokens,
	},
	{
		name:  "restore a deleted namespace from S3",
		tier:  tier.Release,
		needs: anOperator | nodeControl,
		run:   (*suite).restoreDeletedNamespace,
	},
	{
		name:  "restore beside the original",
		tier:  tier.Release,
		needs: anOperator | nodeControl,
		run:   (*suite).restoreBesideOriginal,
	},
	{
		name:  "restore from a volume claim",
		tier:  tier.Release,
		needs: anOperator | nodeControl,
		run:   (*suite).restoreFromPVC,
	},
	{
		name:  "back up through a proxy",
		tier:  tier.Release,
		needs: anOperator | nodeControl,
		run:   (*suite).backUpThroughProxy,
	},
	{
		name:  "encrypt and deliver a password",
		tier:  tier.Release,
		needs: anOperator | nodeControl,
		run:   (*suite).encryptAndDeliverPassword,
	},
}

// fixtureTimeout covers a schedule's next minute, or a restore and its scale-out.
const fixtureTimeout = 4 * time.Minute

// A fixture is a namespace of one test, usually with the production sample in it.
type fixture struct {
	*suite
	t         *testing.T
	namespace string
	// keys are the lines of the sample's Secret of encryption keys.
	keys []string
	// connect sets these.
	adminToken, ca string
	members        []string
}

func (s *suite) newFixture(t *testing.T, name string) *fixture {
	p := &fixture{suite: s, t: t, namespace: testNamespace + "-" + name, keys: []string{newKey()}}
	t.Cleanup(func() {
		commands := []string{"delete namespace --wait=false " + p.namespace}
		if t.Failed() {
			commands = []string{
				"describe conclave", "get pod,job,event", "logs --prefix --tail=15 --selector=" + v1.LabelCluster, commands[0],
			}
		}
		for _, command := range commands {
			t.Log(s.try(context.WithoutCancel(t.Context()), "", "kubectl",
				strings.Fields(command+" --namespace "+p.namespace)...))
		}
	})
	return p
}

func (p *fixture) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// ctl runs kubectl in the fixture's namespace.
func (p *fixture) ctl(args ...string) string {
	p.t.Helper()
	return p.run(p.t, "kubectl", append([]string{"--namespace", p.namespace}, args...)...)
}

func (p *fixture) patch(spec string) {
	p.t.Helper()
	p.ctl("patch", "raftcluster", sampleCluster, "--type=merge", `--patch={"spec":`+spec+`}`)
}

// edit replaces pairs of old and new text. Each old text must occur.
func (p *fixture) edit(text string, pairs ...string) string {
	p.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			p.t.Fatalf("the sample lacks %q", pairs[i])
		}
		text = strings.ReplaceAll(text, pairs[i], pairs[i+1])
	}
	return text
}

// sample returns the sample for this namespace, with backups to a location. Its
// schedule is too rare to interfere with a test. Its application runs beside the cluster,
// and the test writes the rules and keys itself; see grant. declaredRows run the whole sample.
func (p *fixture) sample(location string) string {
	text, err := os.ReadFile("../../../config/samples/production.yaml")
	p.must(err)
	documents := strings.Split(string(text), "\n---\n")
	cluster, _, _ := strings.Cut(documents[0], "\n\n  # Each team")
	manual := strings.Join([]string{cluster, documents[2], documents[3]}, "\n---\n")
	return p.edit(manual, "namespace: pay", "namespace: shop", "shop", p.namespace, "curlimages/curl:8.17.0",
		"conclave-curl:e2e", "17 3 * * *", "17 3 29 2 *", "age1...", p.backupKey.Recipient().String(),
		`s3: {endpoint: "https://s3.example.com", bucket: backups, prefix: cfg, secretName: cfg-s3}`, location)
}

// create applies the namespace, the Secrets of keys and the documents as one manifest.
func (p *fixture) create(documents ...string) {
	p.t.Helper()
	namespace := "apiVersion: v1\nkind: Namespace\nmetadata: {name: " + p.namespace +
		", labels: {pod-security.kubernetes.io/enforce: restricted}}"
	keys := secretManifest("cfg-keys", fmt.Sprintf("keys: %q", strings.Join(p.keys, "\n")))
	identity := secretManifest("cfg-identity", "identity: "+p.backupKey.String())
	_, err := p.try(p.t.Context(), strings.Join(append([]string{namespace, keys, identity}, documents...), "\n---\n"),
		"kubectl", "--namespace", p.namespace, "apply", "--filename=-")
	p.must(err)
}

func caConfigMap(name, ca string) string {
	return fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata: {ca.crt: %q}", name, ca)
}

// awaitReason waits for a condition's reason and a part of its message.
func (p *fixture) awaitReason(kind, reason, part string) (status v1.RaftClusterStatus) {
	p.t.Helper()
	p.await(p.t, kind+" to be "+reason+" "+part, fixtureTimeout, func(ctx context.Context) (bool, any) {
		time.Sleep(4 * pollInterval)
		var cluster v1.RaftCluster
		if err := p.client.Get(ctx, client.ObjectKey{Namespace: p.namespace, Name: sampleCluster}, &cluster); err != nil {
			return false, err
		}
		status = cluster.Status
		c := meta.FindStatusCondition(status.Conditions, kind)
		return c != nil && c.Reason == reason && strings.Contains(c.Message, part) &&
			c.ObservedGeneration == cluster.Generation, c
	})
	return status
}

// connect waits for the cluster and notes how to reach it without the API server.
func (p *fixture) connect() v1.RaftClusterStatus {
	p.t.Helper()
	p.awaitReason(v1.ConditionAccessGuarded, v1.ReasonAccessEnforced, "")
	return p.connectInAnyMode()
}

func (p *fixture) connectInAnyMode() v1.RaftClusterStatus {
	p.t.Helper()
	p.awaitReason(v1.ConditionIdentityReady, v1.ReasonKeysCurrent, "")
	status := p.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	var secret corev1.Secret
	var ca corev1.ConfigMap
	p.must(p.client.Get(p.t.Context(), client.ObjectKey{Namespace: p.namespace, Name: "cfg-admin"}, &secret))
	p.must(p.client.Get(p.t.Context(), client.ObjectKey{Namespace: p.namespace, Name: "cfg-ca"}, &ca))
	p.adminToken, p.ca, p.members = string(secret.Data["token"]), ca.Data["ca.crt"], nil
	for _, member := range status.Members {
		p.members = append(p.members, p.pod(p.t, p.namespace, member.Name).Status.PodIP)
	}
	return status
}

// request sends "METHOD PATH" to a member and returns "STATUS BODY". A body must be JSON.
func (p *fixture) request(member int, token, line, body string) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), settleTimeout)
	defer cancel()
	reply, err := send(ctx, p.members[member], p.ca, token, line, body)
	p.must(err)
	return reply
}

// send is request for the member at an address.
func send(ctx context.Context, address, ca, token, line, body string) (string, error) {
	reply, err := roundTrip(ctx, address, ca, token, line, body)
	if err != nil {
		return "", err
	}
	defer func() { _ = reply.Body.Close() }()
	answer, err := io.ReadAll(reply.Body)
	return fmt.Sprintf("%d %s", reply.StatusCode, answer), err
}

// roundTrip sends "METHOD PATH" to the member at an address, on a new TLS connection.
func roundTrip(ctx context.Context, address, ca, token, line, body string) (*http.Response, error) {
	method, path, _ := strings.Cut(line, " ")
	port := "8443"
	if strings.HasPrefix(path, "/admin/") {
		port = "8402"
	}
	request, err := http.NewRequestWithContext(ctx, method,
		"https://"+net.JoinHostPort(address, port)+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: sampleCluster}
	trust.RootCAs.AppendCertsFromPEM([]byte(ca))
	return (&http.Transport{DisableKeepAlives: true, TLSClientConfig: trust}).RoundTrip(request)
}

// expect checks the start of a reply's status and parts of its body. It retries
// after 503 and 504, as clients do.
func (p *fixture) expect(member int, token, line, body, status string, parts ...string) {
	p.t.Helper()
	var reply string
	p.await(p.t, line, settleTimeout, func(context.Context) (bool, any) {
		reply = p.request(member, token, line, body)
		return !strings.HasPrefix(reply, "503") && !strings.HasPrefix(reply, "504"), reply
	})
	for _, part := range append(parts, "") {
		if !strings.HasPrefix(reply, status) || !strings.Contains(reply, part) {
			p.t.Errorf("%s: got %.600q, want status %s and %q", line, reply, status, parts)
			break
		}
	}
}

func (p *fixture) put(path, body string) {
	p.t.Helper()
	p.expect(0, p.adminToken, "PUT "+path, body, "20")
}

// grant writes the rule, the sensitive prefix and the value that the sample declares.
func (p *fixture) grant() {
	p.put("/v1/access/pay", `{"sensitive": ["db/password"], "rules": [{"who": ["serviceaccount:`+
		p.namespace+`/checkout"], "may": ["read"], "keys": ["db/"]}]}`)
	p.put("/v1/kv/pay/db/url", `"postgres://db"`)
}

// awaitOutput waits until an application pod prints a text, and returns its whole log.
func (p *fixture) awaitOutput(pod, want string) (log string) {
	p.t.Helper()
	p.await(p.t, pod+" to print "+want, fixtureTimeout, func(ctx context.Context) (bool, any) {
		time.Sleep(10 * pollInterval)
		out, err := p.clientset.CoreV1().Pods(p.namespace).GetLogs(pod, &corev1.PodLogOptions{}).DoRaw(ctx)
		log = string(out)
		return err == nil && strings.Contains(log, want), log[max(0, len(log)-600):]
	})
	return log
}
