package peers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

func TestTheHostsFileConfirmsOnlyThePodsOwnName(t *testing.T) {
	const full = "cfg-0.cfg-peers.prod.svc.cluster.local"
	const hosts = "# 10.0.0.1 cfg-1\n127.0.1.1 vm.example vm\n\n10.244.1.7\t" + full + "\tcfg-0\n"
	for host, want := range map[string][2]string{
		"cfg-0.cfg-peers.prod.svc": {"10.244.1.7", ""},
		full + ".":                 {"10.244.1.7", ""},
		"cfg-0.cfg-peers.pro":      {"", full},
		"cfg-0.cfg-peers.test.svc": {"", full},
		"cfg-1":                    {},
		"vm.example":               {},
		"":                         {},
	} {
		if ip, other := findHost(hosts, host); [2]string{ip, other} != want {
			t.Errorf("%q: got %q and %q, want %q", host, ip, other, want)
		}
	}
}

func TestLocationsSurviveARestartAndASlowClock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "peers.json")
	a, b := newLocationTable("a", "10.0.0.1"), newLocationTable("b", "10.0.0.2")
	a.merge(append(b.all(), wire.Location{Host: "a", IP: "10.0.0.8", Version: 1 << 60}))
	if err := a.save(path); err != nil {
		t.Fatal(err)
	}
	moved := newLocationTable("a", "10.0.0.9")
	if err := moved.load(path); err != nil || moved.locate("b:1") != "10.0.0.2:1" {
		t.Errorf("after a restart: %v, %v", moved.all(), err)
	}
	for _, from := range []*locationTable{a, moved, a} {
		b.merge(from.all())
	}
	if got := b.locate("a:1"); got != "10.0.0.9:1" {
		t.Errorf("a is at %q, want its new address", got)
	}
	if err := os.Truncate(path, 9); err != nil {
		t.Fatal(err)
	}
	if err := b.load(path); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a damaged file: %v", err)
	}
}

func TestLocationsAreValidatedAndBounded(t *testing.T) {
	l := newLocationTable("a", "")
	l.merge([]wire.Location{
		{Host: "b", IP: "name"},
		{Host: "c", IP: "127.0.0.1"},
		{Host: strings.Repeat("d", 256), IP: "10.0.0.1"},
	})
	if all := l.all(); len(all) != 0 {
		t.Errorf("kept %v", all)
	}
	for i := range uint64(100) {
		l.merge([]wire.Location{{Host: fmt.Sprint("h", i), IP: "fd00::1", Version: i}})
	}
	if len(l.all()) != 32 || l.locate("h99:1") != "[fd00::1]:1" || l.locate("h0:1") != "" {
		t.Errorf("want the newest 32, kept %v", l.all())
	}
}
