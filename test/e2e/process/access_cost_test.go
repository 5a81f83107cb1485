//go:build linux

package process

import (
	"crypto/rand"
	"crypto/rsa"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
)

// BenchmarkTokenCost compares the CPU time of three node processes per read: without
// a token in an open namespace, and with a known RS256 token in an enforced one. A
// third variant sends the token in an ignored header, which shows net/http's share.
// Each iteration is one round of all three, and the results are medians.
//
//	go test ./test/e2e/process -run '^$' -bench TokenCost -benchtime 60x
func BenchmarkTokenCost(b *testing.B) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		b.Fatal(err)
	}
	issuer := identitytest.WithKey(b, "RS256", key)
	token := issuer.Token("shop/checkout")
	c := startCluster(b, 3, append(tokenFile(b), "--identity-file", issuer.File)...)
	c.setAccess("/v1/access/shut", &access.Document{Mode: access.Enforced, Rules: []access.Rule{
		{Who: []string{"serviceaccount:shop/checkout"}, May: []access.Right{access.Read}, Keys: []string{"db/"}},
	}})
	for _, name := range []string{"open", "shut"} {
		c.awaitCall(apiCall{token: adminToken, line: "PUT /v1/kv/" + name + "/db/url", body: strings.Repeat("v", 256)})
	}
	c.awaitAgreement()
	for _, read := range []struct{ name, query string }{{"linear", ""}, {"local", "?consistency=local"}} {
		variants := [...]apiCall{
			{line: "GET /v1/kv/open/db/url" + read.query},
			{line: "GET /v1/kv/shut/db/url" + read.query, token: token},
			{line: "GET /v1/kv/open/db/url" + read.query, header: map[string]string{"X-Ignored": token}},
		}
		b.Run(read.name, func(b *testing.B) {
			results := make(map[string][]float64)
			for round := 0; b.Loop(); round++ {
				var cpu [len(variants)]float64
				for i := range variants {
					turn := (round + i) % len(variants)
					cpu[turn] = c.cpuPerRead(b, variants[turn])
				}
				for unit, value := range map[string]float64{
					"none-us": cpu[0], "token-us": cpu[1], "token-%": 100 * (cpu[1]/cpu[0] - 1),
					"ignored-header-%": 100 * (cpu[2]/cpu[0] - 1),
				} {
					results[unit] = append(results[unit], value)
				}
			}
			b.ReportMetric(0, "ns/op")
			for unit, values := range results {
				slices.Sort(values)
				b.ReportMetric(values[len(values)/2], unit)
			}
		})
	}
}

// cpuPerRead repeats a read from many clients, and returns the nodes' CPU time per read in microseconds.
func (c *cluster) cpuPerRead(b *testing.B, call apiCall) float64 {
	const readsEach = 250
	before := c.cpuTime(b)
	var readers sync.WaitGroup
	for i := range clients {
		readers.Go(func() {
			for range readsEach {
				if a := c.call(c.nodes[i%len(c.nodes)], call); !a.served() {
					b.Errorf("%s: %v", call.line, a)
					return
				}
			}
		})
	}
	readers.Wait()
	return float64((c.cpuTime(b) - before).Microseconds()) / (clients * readsEach)
}

// cpuTime sums the nodes' CPU clocks, which are finer than the ticks in /proc.
func (c *cluster) cpuTime(b *testing.B) (total time.Duration) {
	for _, n := range c.nodes {
		clock := int32(^n.process().PID()<<3 | 2) // As clock_getcpuclockid(3) computes it.
		var used unix.Timespec
		if err := unix.ClockGettime(clock, &used); err != nil {
			b.Fatal(err)
		}
		total += time.Duration(used.Nano())
	}
	return total
}
