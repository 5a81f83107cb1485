package kube

import (
	"strings"
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// useProjectedTokens runs the sample's application, and two pods that must be refused. The release tier also
// stops the API server and restarts it with a new signing key.
func (s *suite) useProjectedTokens(t *testing.T) {
	shop, other := s.newFixture(t, "shop"), s.newFixture(t, "other")
	sample := shop.sample("claimName: unused")
	documents := strings.Split(sample, "\n---\n")
	account, pod := documents[1], documents[2]
	renamed := func(name string) string { return shop.edit(pod, "\n  name: checkout", "\n  name: "+name) }
	shop.create(sample, shop.edit(renamed("api-token"), "audience: cfg."+shop.namespace+".svc, ", ""))
	shop.connect()
	shop.grant()
	other.create(caConfigMap("cfg-ca", shop.ca),
		shop.edit(account+"\n---\n"+pod, "namespace: "+shop.namespace, "namespace: "+other.namespace))

	shop.awaitOutput("checkout", "postgres://db")
	refusals := shop.awaitOutput("api-token", `"cause":"audience"`) + other.awaitOutput("checkout", `"code":"forbidden"`)
	if strings.Contains(refusals, "postgres") || strings.Contains(refusals, "not_found") {
		t.Errorf("a pod without the permission was served:\n%s", refusals)
	}
	token := shop.ctl("exec", "checkout", "--", "cat", "/var/run/secrets/conclave/token")
	shop.expect(0, token, "GET /v1/kv/pay/other", "", "403")
	shop.expect(1, token, "PUT /v1/kv/pay/db/url", "1", "403")
	shop.expect(2, "", "GET /v1/kv/pay/db/url", "", "401")
	if !tier.Full() {
		return
	}

	unseen := strings.TrimSpace(shop.ctl("create", "token", "checkout", "--audience=cfg."+shop.namespace+".svc"))
	s.kubeOnCleanup(t, "start-api")
	s.run(t, "kube", "stop-api")
	shop.put("/v1/kv/pay/db/url", `"during the outage"`)
	time.Sleep(outage)
	for member := range shop.members {
		shop.expect(member, token, "GET /v1/kv/pay/db/url", "", "200", "during the outage")
		shop.expect(member, unseen, "GET /v1/kv/pay/db/url", "", "200", "during the outage")
	}
	shop.put("/v1/kv/pay/db/url", `"after the outage"`)
	s.run(t, "kube", "new-signing-key")
	s.run(t, "kube", "start-api")
	began := time.Now()
	shop.create(renamed("new-key"))
	shop.awaitOutput("new-key", "after the outage")
	shop.awaitReason(v1.ConditionIdentityReady, v1.ReasonKeysCurrent, "")
	s.recordMeasurement("API server back with a new signing key -> a new pod reads", time.Since(began))
	shop.awaitOutput("checkout", "during the outage")
	shop.expect(0, token, "GET /v1/kv/pay/db/url", "", "200")
	newToken := shop.ctl("exec", "new-key", "--", "cat", "/var/run/secrets/conclave/token")
	if header, _, _ := strings.Cut(token, "."); strings.HasPrefix(newToken, header) {
		t.Error("the new pod's token has the old signing key")
	}
}
