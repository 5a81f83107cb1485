//go:build linux

package consul

import (
	"regexp"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// startSample runs the adapter with a sample's flags. It replaces addresses and files, and leaves out TLS.
func startSample(s *store, name, token string) (a *adapter, sample string) {
	sample = readFile("../../../config/samples/" + name)
	var flags []string
	for _, flag := range regexp.MustCompile(`(?m)^ +- (--([a-z-]+)\S*)`).FindAllStringSubmatch(sample, -1) {
		switch flag[2] {
		case "endpoint", "listen", "status", "ca", "tls-cert", "tls-key":
		default:
			flags = append(flags, strings.Replace(flag[1], "/credentials/token", token, 1))
		}
	}
	return s.startAdapter(flags...), sample
}

func TestSamples(t *testing.T) {
	tier.Long(t)
	tier.Program(t, "curl", "Debian: curl")
	s := startStore(t, 1, "--initial-access-mode", "enforced")
	token := writeFile(t, t.TempDir(), "token", adminToken)
	s.put("shop/app/greeting", "one")

	gateway, _ := startSample(s, "consul-gateway.yaml", token)
	gateway.expect("GET shop/app/greeting?raw", "", "200 one", "Host: consul.shop.svc:8501", "X-Consul-Token: "+adminToken)
	gateway.expect("GET shop/app/greeting", "", "403")

	sidecar, sample := startSample(s, "consul-sidecar.yaml", token)
	script := regexp.MustCompile(`(?s)while sleep.*done 3>&1`).FindString(sample)
	app := start(t, "", nil, "sh", "-c", strings.Replace(script, "127.0.0.1:8500", sidecar.address, 1))
	awaitText(t, app.Output, "b25l")
	sidecar.awaitWaiting(1)
	s.put("shop/app/greeting", "two")
	awaitText(t, app.Output, "dHdv")
}
