package compat

import (
	"fmt"
	"strings"
	"time"
)

// A scenario sends writes as the admin, and collects probes: the requests that read their results back.
type scenario struct {
	*node
	probes []request
}

// write requires a status and returns the write's revision. header has names and values.
func (s *scenario) write(status int, method, path, body string, header ...string) (revision string) {
	s.t.Helper()
	r := withToken(adminToken, request{method, path, nil, body})[0]
	for i := 0; i < len(header); i += 2 {
		r.Header[header[i]] = header[i+1]
	}
	if r.Header["Idempotency-Key"] != "" {
		s.probes = append(s.probes, r)
	}
	return s.expect(status, r).Header["Conclave-Revision"]
}

// show adds reads that must have a status.
func (s *scenario) show(status int, paths ...string) {
	s.t.Helper()
	for _, r := range withToken(adminToken, gets(paths...)...) {
		s.expect(status, r)
		s.probes = append(s.probes, r)
	}
}

// writeLevel5Scenario makes the writes of feature level 5 and returns the requests that show them.
// It needs the token of writeAccessScenario.
func (n *node) writeLevel5Scenario(namespace string) []request {
	s := &scenario{node: n}
	s.revert(namespace + "-reverted")
	s.endRollouts(namespace + "-channels")
	s.runRollout(namespace + "-rolling")
	s.approve(namespace + "-guarded")
	s.purge(namespace + "-purged")
	return s.probes
}

func (s *scenario) revert(namespace string) {
	const reason, keyed = "Conclave-Reason", "Idempotency-Key"
	key := "/v1/kv/" + namespace + "/"
	revert := func(status int, revision string, header ...string) string {
		return s.write(status, "POST", "/v1/revert/"+namespace, `{"revision":`+revision+`}`, header...)
	}
	first := s.write(201, "PUT", key+"changed", "1", reason, "gr%C3%B6%C3%9Fer", keyed, "put")
	s.write(201, "PUT", key+"deleted", "2")
	txn := s.write(200, "POST", "/v1/txn", `{"namespace":"`+namespace+`","then":[{"op":"put","key":"changed","text":"3"},
		{"op":"put","key":"created","text":"4"},{"op":"delete","key":"deleted"}]}`, reason, "three keys")
	revert(412, first, keyed, "conflict")
	revert(200, revert(200, txn, keyed, "revert"), reason, "it was right")
	s.write(200, "POST", "/v1/rollback/"+namespace, `{"to":`+first+`,"reason":"its own"}`, reason, "the header's")
	s.write(201, "PUT", "/v1/schemas/"+namespace+"/none/", `{}`, reason, "a revision without keys")
	s.show(200, "/v1/activity?values=1&namespace="+namespace, "/v1/keys/"+namespace+"?values=1&times=1",
		"/v1/history/"+namespace+"/changed", "/v1/history/"+namespace+"/created", "/v1/history/"+namespace+"/deleted")
}

// releaseTwice makes the releases v1 and v2 of the prefix app/.
func (s *scenario) releaseTwice(namespace string) {
	for i, status := range []int{201, 200} {
		s.write(status, "PUT", "/v1/kv/"+namespace+"/app/workers", fmt.Sprint(i+1))
		s.write(201, "PUT", fmt.Sprint("/v1/releases/", namespace, "/v", i+1), `{"prefix":"app/"}`)
	}
}

// channel creates a channel, and applies actions to it.
func (s *scenario) channel(namespace, name, policy string, actions ...string) {
	s.write(200, "PUT", "/v1/channels/"+namespace+"/"+name, policy)
	for _, action := range actions {
		s.write(200, "POST", "/v1/rollouts/"+namespace+"/"+name, action, "Conclave-Force", "true") // A layer may be empty.
	}
}

const (
	startV1 = `{"action":"start","release":"v1"}`
	startV2 = `{"action":"start","release":"v2","reason":"more workers"}`
)

// endRollouts leaves a channel in each state but running.
func (s *scenario) endRollouts(namespace string) {
	s.releaseTwice(namespace)
	s.channel(namespace, "new", `{"prefix":"app/","steps":["5%","100%"],"bakeMillis":1500,"timeoutMillis":2500,"silenceMillis":3500,
		"tolerancePercent":7,"checks":["errors","latency"],"reporters":["token:ci"]}`)
	s.channel(namespace, "completed", `{"prefix":"app/"}`, startV1, `{"action":"start","release":"v2","now":true}`)
	s.channel(namespace, "withdrawn", `{"prefix":"app/"}`, startV1, startV2, `{"action":"withdraw","reason":"too slow"}`)
	s.channel(namespace, "undone", `{"prefix":"app/"}`, startV1, startV2, `{"action":"promote"}`, `{"action":"undo"}`)
	s.channel(namespace, "deleted", `{}`)
	s.write(204, "DELETE", "/v1/channels/"+namespace+"/deleted", "", "Conclave-Reason", "unused")
	s.write(409, "DELETE", "/v1/releases/"+namespace+"/v1", "", "Idempotency-Key", "in use")
	s.show(200, "/v1/channels/"+namespace, "/v1/usage/"+namespace, "/v1/activity?namespace="+namespace)
	for _, name := range []string{"completed", "withdrawn", "undone"} {
		s.show(200, "/v1/render/"+namespace+"?prefix=app/&channel="+name)
	}
}

// runRollout leaves a rollout at its second step, after its first reader was replaced.
func (s *scenario) runRollout(namespace string) {
	s.releaseTwice(namespace)
	s.channel(namespace, "live", `{"prefix":"app/","steps":["1","50%","100%"],"bakeMillis":0,"silenceMillis":5000}`, startV1, startV2)
	readers := strings.Fields("a b c d e f g h i")
	read := func(reader, state, etag string) request {
		header := headers{"Conclave-Reader": reader + "; state=" + state}
		if etag != "" {
			header["If-None-Match"] = etag
		}
		return request{"GET", "/v1/render/" + namespace + "?prefix=app/&channel=live", header, ""}
	}
	etags, quitter := map[string]string{}, any(nil)
	for deadline := time.Now().Add(timeout); ; time.Sleep(100 * time.Millisecond) {
		rollout := object(object(s.expect(200, gets("/v1/channels/" + namespace + "/live")[0]).Document)["rollout"])
		if rollout["state"] != "running" || time.Now().After(deadline) {
			s.t.Fatalf("the rollout didn't reach step 2: %v", rollout)
		}
		if rollout["step"] == 2.0 {
			break
		}
		leaving := quitter == nil
		if leaving {
			quitter = rollout["first"]
		}
		for _, reader := range readers {
			if reader != quitter {
				etags[reader] = s.send(s.client, read(reader, "accepted", etags[reader])).Header["ETag"]
			} else if leaving {
				s.send(s.client, read(reader, "leaving", etags[reader]))
			}
		}
	}
	// With these limits, no leader moves the rollout while a test reads the fixture.
	s.channel(namespace, "live", `{"prefix":"app/","steps":["1","50%","100%"],"bakeMillis":604800000,"timeoutMillis":604800000,"silenceMillis":300000}`)
	s.show(200, "/v1/channels/"+namespace)
	for _, reader := range readers { // The answers show who gets the candidate.
		s.probes = append(s.probes, read(reader, "accepted", ""))
	}
}

// approve uses people and sensitive prefixes in rules, and leaves one approved rollout and one that waits.
func (s *scenario) approve(namespace string) {
	s.write(201, "PUT", "/v1/access/"+namespace, `{"mode":"enforced","sensitive":["app/secrets/","db/"],
		"rules":[{"who":["token:ci","person:dev@example.com","team:pay"],"may":["read"],"keys":[""]}]}`)
	s.write(201, "PUT", "/v1/kv/"+namespace+"/app/secrets/db", `"password"`)
	s.releaseTwice(namespace)
	s.channel(namespace, "live", `{"prefix":"app/","approvers":["team:pay","token:ci"]}`)
	revision := s.write(200, "POST", "/v1/rollouts/"+namespace+"/live", startV1)
	s.write(200, "POST", "/v1/rollouts/"+namespace+"/live", `{"action":"approve"}`,
		"Authorization", "Bearer "+storeToken, "If-Match", `"`+revision+`"`)
	s.channel(namespace, "waiting", `{"prefix":"app/","approvers":["person:dev@example.com"]}`, startV2)
	s.show(200, "/v1/access/"+namespace, "/v1/channels/"+namespace, "/v1/kv/"+namespace+"/app/secrets/db",
		"/v1/activity?values=1&namespace="+namespace, "/v1/render/"+namespace+"?prefix=app/&channel=live")
}

// purge removes more history than one log entry may drop.
func (s *scenario) purge(namespace string) {
	key := "/v1/kv/" + namespace + "/password"
	leaked := s.write(201, "PUT", key, `"leaked"`, "Conclave-Reason", "a mistake")
	s.write(200, "PUT", key, `"replaced"`)
	for round := range 6 {
		operation := []string{`{"op":"put","key":"%d","text":""}`, `{"op":"delete","key":"%d"}`}[round%2]
		operations := make([]string, 900)
		for i := range operations {
			operations[i] = fmt.Sprintf(operation, i)
		}
		s.write(200, "POST", "/v1/txn", `{"namespace":"`+namespace+`","then":[`+strings.Join(operations, ",")+`]}`)
	}
	s.write(200, "POST", "/v1/purge/"+namespace, "", "Conclave-Reason", "a leak")
	s.write(200, "PUT", key, `"after the purge"`)
	s.write(410, "POST", "/v1/revert/"+namespace, `{"revision":`+leaked+`}`, "Idempotency-Key", "purged")
	s.show(410, key+"?revision="+leaked)
	s.show(200, "/v1/history/"+namespace+"/password", "/v1/usage/"+namespace+"?history=1",
		"/v1/activity?namespace="+namespace)
}

// overflowHistory makes one namespace exceed a history of 4 MiB, so that only its floor (the oldest readable
// revision) rises.
func (n *node) overflowHistory(namespace string) []request {
	s, last := &scenario{node: n}, ""
	for _, key := range []string{"a", "b", "c"} {
		last = s.write(201, "PUT", "/v1/kv/"+namespace+"/"+key, strings.Repeat("x", 3<<19), "Content-Type", "text/plain")
	}
	s.write(200, "POST", "/v1/txn",
		`{"namespace":"`+namespace+`","then":[{"op":"delete","key":"a"},{"op":"delete","key":"b"},{"op":"delete","key":"c"}]}`)
	s.write(201, "PUT", "/v1/kv/"+namespace+"/a", "1")
	s.show(410, "/v1/keys/"+namespace+"?revision="+last)
	s.show(200, "/v1/kv/filler/count?revision="+last, "/v1/history/"+namespace+"/a", "/v1/usage?history=1")
	return s.probes
}

// awaitRewrite waits until the node's files lack the history that a namespace's purge removed.
func (n *node) awaitRewrite(namespace string) {
	n.t.Helper()
	r := withToken(adminToken, gets("/v1/purge/"+namespace)...)[0]
	for deadline := time.Now().Add(timeout); ; time.Sleep(20 * time.Millisecond) {
		status := object(n.expect(200, r).Document)
		if status["complete"] == true {
			return
		}
		if time.Now().After(deadline) {
			n.t.Fatalf("the purge of %s isn't complete after %v: %v", namespace, timeout, status)
		}
	}
}
