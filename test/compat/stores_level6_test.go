package compat

import "strings"

// writeLevel6Scenario makes the writes of feature level 6 and returns the requests that show them.
// At that level, writeLevel5Scenario's rollouts already record their documents and events.
func (n *node) writeLevel6Scenario(namespace string) []request {
	s, fleet := &scenario{node: n}, namespace+"-fleet"
	const slow = `"bakeMillis":604800000,"timeoutMillis":604800000,"silenceMillis":300000`
	s.releaseTwice(fleet)
	s.channel(fleet, "held", `{"prefix":"app/"}`, startV1, startV2,
		`{"action":"hold","reason":"the stable release is lost"}`)
	s.channel(fleet, "edited", `{"prefix":"app/","steps":["1","100%"],`+slow+`}`, startV1, startV2)
	s.channel(fleet, "edited", `{"prefix":"app/","steps":["50%","100%"],`+slow+`}`)
	s.show(503, "/v1/render/"+fleet+"?prefix=app/&channel=held")

	// The log compresses these writes, and history shares the equal pieces of their values.
	file := strings.Repeat("db:\n  host: db.internal\n  pool: 8\n", 2000)
	first := s.write(201, "PUT", "/v1/kv/"+fleet+"/file", file, "Content-Type",
		"text/plain", "Idempotency-Key", "compressed")
	s.write(200, "PUT", "/v1/kv/"+fleet+"/file", file+"edited: true\n", "Content-Type", "text/plain")
	s.show(200, "/v1/channels/"+fleet, "/v1/kv/"+fleet+"/file", "/v1/kv/"+fleet+"/file?revision="+first)
	for _, story := range []string{"", "-fleet", "-channels", "-rolling", "-guarded"} {
		s.show(200, "/v1/activity?events=1&namespace="+namespace+story)
	}
	return s.probes
}
