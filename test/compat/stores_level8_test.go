package compat

import "github.com/conclave-dev/conclave/internal/contract/feature"

// writeLevel8Scenario sets, keeps and removes layers, and returns the requests that show the result.
func (n *node) writeLevel8Scenario(namespace string) []request {
	if recorded.level < feature.LayersLevel {
		return nil
	}
	const startNow = `{"action":"start","now":true}`
	namespace += "-layers"
	s := &scenario{node: n}
	for _, layer := range []string{"base", "staging", "prod"} {
		s.write(201, "PUT", "/v1/kv/"+namespace+"/"+layer+"/host", `"db.`+layer+`"`)
	}
	s.channel(namespace, "staging", `{"layers":["base/","empty/","staging/"]}`, startNow)
	s.channel(namespace, "staging", `{"layers":["base/","staging/"]}`)

	s.channel(namespace, "prod", `{}`, startNow)
	s.write(200, "PUT", "/v1/kv/"+namespace+"/prod/host", `"db2.prod"`)
	s.channel(namespace, "prod", `{"layers":["base/","prod/"]}`, startNow)
	s.channel(namespace, "prod", `{"bakeMillis":1000}`)

	s.channel(namespace, "plain", `{"layers":["base/"]}`)
	s.channel(namespace, "plain", `{"layers":[]}`)
	s.show(200, "/v1/channels/"+namespace, "/v1/releases/"+namespace, "/v1/activity?events=1&namespace="+namespace,
		"/v1/render/"+namespace+"?prefix=base/&overlay=prod/&channel=prod")
	s.show(404, "/v1/render/"+namespace+"?prefix=prod/&channel=staging")
	return s.probes
}
