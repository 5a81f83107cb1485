//go:build unix

package agent

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/promql"
)

func TestStalenessMetric(t *testing.T) {
	dir := t.TempDir()
	a, err := build(Options{To: dir + "/out", Fallback: dir + "/fallback"})
	must(t, err)
	expect := func(when string, stale bool) string {
		t.Helper()
		reply := httptest.NewRecorder()
		a.status.metrics(reply, nil)
		if strings.Contains(reply.Body.String(), "\nconclave_agent_stale_seconds 0.000\n") == stale {
			t.Errorf("%s: want stale = %v:\n%s", when, stale, reply.Body)
		}
		return reply.Body.String()
	}
	must(t, client.NewCopy(a.copies.source, "", &client.Document{Bytes: []byte("1")}).WriteFile(dir+"/fallback"))
	a.applyCopy(t.Context())
	expect("from the fallback", true)
	must(t, offer(t, a, "1"))
	expect("from the store", false)
	_ = a.receive(t.Context(), readResult{err: errors.New("unknown CA")})
	expect("in an outage", true)
	a.check = []string{"false"}
	expectError(t, offer(t, a, "3"), "--check")
	expect("after a rejected change", true)
	a.check = nil
	must(t, offer(t, a, "2"))
	must(t, promql.CheckShipped("../../config/monitoring", promql.Agent, expect("after the next change", false)))
}

func TestFailedProbeIsFailingButNotStale(t *testing.T) {
	a, err := build(Options{To: t.TempDir() + "/out"})
	must(t, err)
	must(t, offer(t, a, "1"))
	for range probeFailuresMax {
		a.finishProbe(errors.New("--probe got status 500"))
	}
	reply := httptest.NewRecorder()
	a.status.metrics(reply, nil)
	for _, want := range []string{`conclave_agent_failing{part="probe"} 1`, "conclave_agent_stale_seconds 0.000"} {
		if !strings.Contains(reply.Body.String(), want) {
			t.Errorf("want %s in:\n%s", want, reply.Body)
		}
	}
}

func TestLoaderVariablesInsideValuesAreText(t *testing.T) {
	for format, text := range map[client.Format]string{
		client.FormatEnv: "A='it'\\''s\nGCONV_PATH=x'\n", client.FormatDotenv: "A=\"'\nGCONV_PATH=x\"\n",
		client.FormatProperties: "GCONV_PATH=x\n",
	} {
		if name := LoaderVariable(format, []byte(text)); name != "" {
			t.Errorf("%s: found %s", format, name)
		}
	}
	a, err := build(Options{Program: []string{"true"}})
	must(t, err)
	expectError(t, offer(t, a, "A='it'\\''s'\nGLIBC_TUNABLES='secret'\n"), "GLIBC_TUNABLES")
}
