package limits_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// fixture is a state at the newest feature level, with a quota of 1 MiB.
type fixture struct {
	t     *testing.T
	state *config.State
	index uint64
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, state: config.NewState()}
	f.apply(&config.PutSettings{Settings: config.Settings{QuotaBytes: 1 << 20, FeatureLevel: config.FeatureLevel}})
	return f
}

func (f *fixture) apply(command interface{ Encode() ([]byte, error) }) {
	f.t.Helper()
	encoded, err := command.Encode()
	if err != nil {
		f.t.Fatal(err)
	}
	f.index++
	if err := f.state.Apply(f.index, config.Stamp{}, config.Origin{}, encoded).Err(); err != nil {
		f.t.Fatalf("%T: %v", command, err)
	}
	f.state.Publish()
}

func (f *fixture) put(namespace string, bytes int) {
	f.apply(&config.Put{Namespace: namespace, Key: "k", Value: make([]byte, bytes), MediaType: "text/plain"})
}

func (f *fixture) setQuota(namespace string, bytes int64) {
	settings := config.NamespaceSettings{QuotaBytes: bytes}
	f.apply(&config.PutNamespaceSettings{Namespace: namespace, NamespaceSettings: settings})
}

func (f *fixture) options() limits.Options {
	return limits.Options{
		View:        f.state.View(),
		May:         func(access.Need) bool { return true },
		WithoutDead: func(d *access.Document) *access.Document { return d },
		Advisor:     new(limits.Advisor),
	}
}

// warnings returns a line for each limit that is nearly full.
func warnings(o limits.Options) (lines []string) {
	for _, use := range limits.List(o) {
		if use.Warning != "" {
			lines = append(lines, use.Warning+"; "+use.Advice)
		}
	}
	return lines
}

func wantOneWarning(t *testing.T, o limits.Options, parts ...string) {
	t.Helper()
	got := warnings(o)
	for _, part := range parts {
		if len(got) != 1 || !strings.Contains(got[0], part) {
			t.Errorf("got the warnings %q, want one with %q", got, part)
		}
	}
}

func TestListWarnsFromNinetyPercent(t *testing.T) {
	f := newFixture(t)
	f.put("pay", 90_000)
	used := f.state.View().Namespace("pay").Bytes
	f.setQuota("pay", used*100/89)
	if got := warnings(f.options()); got != nil {
		t.Errorf("at 89%%: got the warnings %q, want none", got)
	}
	f.setQuota("pay", used*100/90)
	wantOneWarning(t, f.options(), "namespace pay has used 90% of its quota; keys and channels take 100%")
	f.setQuota("pay", used/2)
	wantOneWarning(t, f.options(), "namespace pay has used all of its quota")
}

func TestAdviceNamesWhatFillsTheStore(t *testing.T) {
	f := newFixture(t)
	f.put("shop", 10)
	for range 9 {
		f.put("pay", 100_000)
		f.apply(&config.MakeRelease{Namespace: "pay", Name: fmt.Sprint("pr-1-r", f.state.View().Revision)})
	}
	o := f.options()
	wantOneWarning(t, o, "the store has used 97%", "releases take 89%",
		"the largest namespace is pay", "release prune pay")

	// The same Advisor must notice that the channel exists.
	f.apply(&config.SetChannel{
		Namespace: "pay", Name: "pr-1", Channel: &config.Channel{Policy: config.DefaultChannelPolicy("")},
	})
	o.View = f.state.View()
	wantOneWarning(t, o, "%; delete unused releases and channels, or raise the quota")

	o.May = func(need access.Need) bool { return need.Namespace == "shop" }
	wantOneWarning(t, o, "all namespaces share this quota")
	if got := fmt.Sprint(limits.List(o)); strings.Contains(got, "pay") {
		t.Errorf("a reader of shop got %s, want nothing of pay", got)
	}
}

func TestListKeepsTheFullest(t *testing.T) {
	f := newFixture(t)
	const namespaces = 30
	for i := range namespaces {
		name := fmt.Sprintf("n%02d", i)
		f.put(name, 10_000)
		f.setQuota(name, f.state.View().Namespace(name).Bytes+int64(namespaces-i))
	}
	quotas := func(o limits.Options) (names []string) {
		for _, use := range limits.List(o) {
			if use.Name == "namespace_quota" {
				names = append(names, use.Namespace)
			}
		}
		return names
	}
	o := f.options()
	if got := quotas(o); len(got) != 20 || got[0] != "n29" || got[19] != "n10" {
		t.Errorf("got %q, want n29 down to n10", got)
	}
	o.May = func(need access.Need) bool { return need.Namespace == "n00" }
	if got := quotas(o); !slices.Equal(got, []string{"n00"}) {
		t.Errorf("a reader of n00 got %q, want only n00", got)
	}
	o = f.options()
	o.Namespace = "n01"
	if got := quotas(o); !slices.Equal(got, []string{"n01"}) {
		t.Errorf("restricted to n01: got %q, want only n01", got)
	}
}

func TestListWarnsOfChannelsAndTokens(t *testing.T) {
	f := newFixture(t)
	f.apply(&config.PutSettings{})
	for i := range 240 {
		channel := &config.Channel{Policy: config.DefaultChannelPolicy("")}
		f.apply(&config.SetChannel{Namespace: "pay", Name: fmt.Sprint("pr-", i), Channel: channel})
	}
	d := &access.Document{}
	for range 950 {
		_, token := access.NewToken("ci", time.Unix(1, 0), time.Unix(2, 0))
		d.Tokens = append(d.Tokens, token)
	}
	f.apply(&config.SetAccess{Document: d})
	o := f.options()
	o.Namespace = "shop"
	wantOneWarning(t, o, "the store has used 95% of its 1000 tokens")

	o = f.options()
	o.WithoutDead = func(*access.Document) *access.Document { return &access.Document{} }
	wantOneWarning(t, o, "namespace pay has used 93% of its 256 channels")
}

func TestDiskAdviceNamesWhatFillsTheDisk(t *testing.T) {
	f := newFixture(t)
	f.put("pay", 500_000)
	o := f.options()
	o.Disks = []limits.Disk{{Member: "shared", UsedBytes: 700 << 20, SizeBytes: 1 << 30}}
	wantOneWarning(t, o, "the store has only 1 MiB, so other data probably fills the disk")
	if got := warnings(o); strings.Contains(got[0], "keys") {
		t.Errorf("got the warning %q, want no advice about keys", got[0])
	}

	f.apply(&config.PutSettings{})
	for range 20 {
		f.put("pay", 2_000_000)
	}
	o = f.options()
	o.Disks = []limits.Disk{{Member: "small", UsedBytes: 200 << 20, SizeBytes: 550 << 20}}
	wantOneWarning(t, o, "lower the history's size and delete keys")
}

func TestListLeavesOutDiskReserve(t *testing.T) {
	o := newFixture(t).options()
	o.Disks = []limits.Disk{
		{Member: "unreported"},
		{Member: "roomy", UsedBytes: 500 << 20, SizeBytes: 1 << 30},
		{Member: "short", UsedBytes: 700 << 20, SizeBytes: 1 << 30},
	}
	wantOneWarning(t, o, "short has used 97% of the disk space")
	o.Disks = []limits.Disk{{Member: "tiny", SizeBytes: 100 << 20}}
	wantOneWarning(t, o, "tiny has used all of the disk space")
}
