package compat

import "github.com/conclave-dev/conclave/pkg/access"

// storeToken is the secret of token:ci in the fixtures.
const storeToken = access.TokenPrefix + "compatibility-fixture-not-a-real-secret-000"

// withToken returns the requests with a bearer token as their only header.
func withToken(token string, requests ...request) []request {
	for i := range requests {
		requests[i].Header = headers{"Authorization": "Bearer " + token}
	}
	return requests
}

// writeAccessScenario makes the writes of feature level 3 in an enforced namespace
// and returns the requests that show them.
func (n *node) writeAccessScenario(namespace string) (probes []request) {
	write := func(token, method, path, body string) {
		if a := n.send(n.client, withToken(token, request{method, path, nil, body})[0]); a.Status >= 300 {
			n.t.Fatalf("%s %s: %+v", method, path, a)
		}
	}
	document, key := "/v1/access/"+namespace, "/v1/kv/"+namespace+"/db/url"
	write(adminToken, "PUT", "/v1/access", `{"minimumMode":"open","groups":{"team":["token:ci"]},
		"tokens":[{"name":"ci","sha256":"`+access.HashToken(storeToken)+`","issued":"2020-01-01T00:00:00.5Z","expires":"2200-01-01T00:00:00Z"}],
		"revocations":[{"who":"token:ci","issuedBefore":"2019-01-01T00:00:00Z"},{"podUID":"`+namespace+`"}]}`)
	write(adminToken, "PUT", document, `{"mode":"enforced","auditReads":true,"rules":[{"who":["group:team"],"may":["read","write"],"keys":["db/"]}]}`)
	write(adminToken, "PUT", document+"-removed", `{"auditReads":true}`)
	write(adminToken, "DELETE", document+"-removed", "")
	write(storeToken, "PUT", key, "1")
	write(adminToken, "DELETE", key, "")

	keyed := func(token string) request {
		return request{"PUT", key, headers{"Authorization": "Bearer " + token, "Idempotency-Key": "own"}, "2"}
	}
	expect := func(status int, requests ...request) {
		for _, r := range requests {
			n.expect(status, r)
		}
		probes = append(probes, requests...)
	}
	expect(201, keyed(storeToken))
	expect(422, keyed(adminToken))
	expect(401, gets(key)...)
	expect(403, withToken(storeToken, gets("/v1/keys/"+namespace)...)...)
	expect(200,
		withToken(storeToken, gets(key, "/v1/history/"+namespace+"/db/url", "/v1/revisions/"+namespace+"?prefix=db/")...)...)
	expect(200, withToken(adminToken, gets("/v1/access", document, document+"-removed")...)...)
	return probes
}
