//go:build linux

package process

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func (n *node) awaitReaders(part string) {
	n.t.Helper()
	await(n.t, "the readers at node "+n.name, func() error {
		if _, body, err := get("http://" + n.http + "/v1/readers/" + namespace); !strings.Contains(body, part) {
			return fmt.Errorf("got %s (%w), want %s", body, err, part)
		}
		return nil
	})
}

func TestReadersAreListedAcrossVersions(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := newCluster(t, 3, tokenFile(t)...)
	old, current := c.nodes[0], c.nodes[1]
	old.program = releasedNode(t)
	c.start()
	c.awaitReady()
	c.setKey("app/mode", "one")
	a := c.newAgent("--reader=sidecar", "--to=DIR/out.json") // It reads from the old member.
	a.start()
	a.awaitStatus(`"ready":true`)
	for _, leader := range []*node{current, old} {
		c.makeLeader(leader)
		current.awaitReaders(`"name":"sidecar"`)
		current.awaitReaders(`"complete":true`)
	}
	c.setKey("app/mode", "two")
	a.awaitText("the file", func() string { return a.read("out.json") }, strings.Contains, "two")
}

func TestAgentsFailedProbeWithdrawsARollout(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c := startCluster(t, 1)
	store, err := client.New(client.Options{Endpoints: []string{"http://" + c.nodes[0].http}})
	mustSucceed(t, err)
	defer store.Close()
	_, err = store.SetChannel(t.Context(), namespace, "live",
		client.ChannelPolicy{Prefix: "app/", SilenceMillis: new(fleetSilence.Milliseconds())}, client.ChannelWriteOptions{})
	mustSucceed(t, err)
	rollOut := func(value string) {
		c.setKey("app/mode", value)
		_, err := store.StartRollout(t.Context(), namespace, "live", client.StartOptions{})
		mustSucceed(t, err)
	}
	rollOut("good")
	a := c.newAgent("--channel=live", "--reader=sidecar", "--to=DIR/out",
		"--template=DIR/template", "--probe-interval=100ms", "--probe-grace=0s")
	a.write("template", `{{.mode}} {{.Files.Get "mode"}}`)
	program := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if text, _ := os.ReadFile(a.path("out")); string(text) == "bad bad" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer program.Close()
	a.args = append(a.args, "--probe="+program.URL)
	a.start()
	c.nodes[0].awaitReaders(`"name":"sidecar","state":"accepted"`)
	rollOut("bad")
	a.awaitPage(c.nodes[0].http+"/v1/channels/"+namespace+"/live", "reader sidecar rejected the candidate (probe)")
	a.awaitFile("out", "good good")
	c.nodes[0].awaitReaders(`"name":"sidecar","state":"accepted"`)
	a.stop()
	c.nodes[0].awaitReaders(`"name":"sidecar","state":"leaving"`)
}
