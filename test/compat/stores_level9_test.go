package compat

import (
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/feature"
)

// writeBeforeLevel9 gives a store releases that a later raise to level 9 makes share their versions.
func (n *node) writeBeforeLevel9() {
	if recorded.level >= feature.RetentionLevel {
		(&scenario{node: n}).shareVersions("filler-released")
	}
}

// writeLevel9Scenario shares versions among releases, and returns the requests that show the result.
func (n *node) writeLevel9Scenario(namespace string) []request {
	if recorded.level < feature.RetentionLevel {
		return nil
	}
	s := &scenario{node: n}
	s.shareVersions(namespace + "-shared")
	return s.probes
}

// shareVersions makes three releases with one common version, and deletes the oldest.
func (s *scenario) shareVersions(namespace string) {
	s.write(201, "PUT", "/v1/kv/"+namespace+"/base", `"shared"`)
	s.write(201, "PUT", "/v1/kv/"+namespace+"/own", "1")
	s.write(201, "PUT", "/v1/releases/"+namespace+"/v1", "{}")
	s.write(201, "PUT", "/v1/releases/"+namespace+"/v2", "{}")
	s.write(200, "PUT", "/v1/kv/"+namespace+"/own", "2")
	s.write(201, "PUT", "/v1/releases/"+namespace+"/v3", "{}")
	s.write(204, "DELETE", "/v1/releases/"+namespace+"/v1", "")
	s.show(200, "/v1/releases/"+namespace, "/v1/keys/"+namespace+"?values=1&release=v2",
		"/v1/keys/"+namespace+"?values=1&release=v3", "/v1/usage/"+namespace)
}

// writeArchiveScenario lets a flood prune a namespace's writes, reverts one from the archive, and returns the
// requests that show the archive. It sets the history's size to 4 MiB and historyVersions to 2. settings holds the
// other fields that the store's settings keep, each followed by a comma.
func (n *node) writeArchiveScenario(namespace, settings string) []request {
	if recorded.level < feature.RetentionLevel {
		return nil
	}
	s := &scenario{node: n}
	key := "/v1/kv/" + namespace + "/"
	s.write(200, "PUT", "/v1/settings", fmt.Sprintf(`{%s"historyBytes":4194304,"historyVersions":2}`, settings))
	forgotten := s.write(201, "PUT", key+"pool", "1")
	archived := s.write(200, "PUT", key+"pool", "2")
	s.write(200, "PUT", key+"pool", "3", "Conclave-Reason", "more connections")
	s.write(200, "POST", "/v1/txn", `{"namespace":"`+namespace+`","then":[{"op":"put","key":"pool","text":"4"},
		{"op":"put","key":"host","text":"\"db\""}]}`, "Conclave-Reason", "two keys")
	s.write(201, "PUT", key+"timeout", "5")
	mistake := s.write(200, "PUT", key+"timeout", "0")
	// Deleted keys never enter the archive, so the flood leaves nothing large in the fixture.
	for _, name := range []string{"a", "b", "c"} {
		s.write(201, "PUT", key+name, strings.Repeat("x", 3<<19), "Content-Type", "text/plain")
	}
	s.write(200, "POST", "/v1/txn",
		`{"namespace":"`+namespace+`","then":[{"op":"delete","key":"a"},{"op":"delete","key":"b"},{"op":"delete","key":"c"}]}`)
	s.show(410, "/v1/keys/"+namespace+"?revision="+mistake, key+"pool?revision="+forgotten)
	s.write(200, "POST", "/v1/revert/"+namespace, `{"revision":`+mistake+`}`, "Idempotency-Key", "archived")
	s.show(200, key+"pool?revision="+archived, key+"timeout", "/v1/history/"+namespace+"/pool",
		"/v1/history/"+namespace+"/host", "/v1/history/"+namespace+"/timeout", "/v1/usage/"+namespace+"?parts=1")
	return s.probes
}
