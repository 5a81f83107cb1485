package config_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

// formatsPage draws the formats for people, with examples.
const formatsPage = "../../docs/contribute/formats.md"

// This test compares the page's examples with the program's output, byte for byte.
func TestTheStoresExamplesOfTheFormatsPageAreTrue(t *testing.T) {
	l := newLog(t)
	command := encode(t, &config.Put{Namespace: "n", Key: "k", Value: []byte("v"), MediaType: "text/plain"})
	l.Index++
	l.State.Apply(l.Index, config.Stamp{TimeMillis: 1_700_000_000_000, ElapsedMillis: 250},
		config.Origin{Member: 0xa1, Boot: 7, Sequence: 2, Answered: 1}, command)
	written := map[string][]byte{
		"put":    command,
		"delete": encode(t, &config.Delete{Namespace: "n", Key: "k", If: config.IfRevision(42)}),
		"transaction": encode(t, &config.Txn{
			Namespace: "n", If: []config.Condition{{Key: "k", Is: config.IfRevision(42)}},
			Then: []config.Operation{{Kind: config.OperationPut, Key: "k", Value: []byte("v"), MediaType: "text/plain"}},
			Else: []config.Operation{{Kind: config.OperationDelete, Key: "a"}},
		}),
		"rollback": encode(t, &config.Rollback{Namespace: "n", Prefix: "a/", To: 42, Reason: "why", From: 47}),
		"settings": encode(t, &config.PutSettings{
			Settings: config.Settings{QuotaBytes: 1 << 30}, If: config.IfRevision(42),
		}),
		"namespace settings": encode(t, quota("n", 1<<20)),
		"recover":            encode(t, &config.Recover{TimeMicros: 1_700_000_000_000_000}),
		"attach schema":      encode(t, &config.AttachSchema{Namespace: "n", Prefix: "a/", Document: []byte("{}")}),
		"detach schema":      encode(t, &config.DetachSchema{Namespace: "n", Prefix: "a/"}),
		"guarded":            encode(t, &config.Delete{Namespace: "n", Key: "k", Idempotency: "i-1"}),
		"first level":        encode(t, &config.FirstLevel{Level: 2}),
		"cleanup":            encode(t, config.Cleanup{}),
		"snapshot":           snapshot(t, l.State),
	}
	level3 := statetest.AccessLog(t)
	level3.Apply(&config.SetAccess{Namespace: "n", Document: &access.Document{Mode: access.Enforced}})
	written["permitted"] = statetest.Permitted(command, "admin", config.RulesOf(level3.State.View()))
	written["set access"] = statetest.Permitted(encode(t, &config.SetAccess{Document: statetest.FullDocument()}),
		"", config.RulesOf(l.State.View()))
	level3.State.Apply(3, config.Stamp{}, config.Origin{}, written["permitted"])
	frames := statetest.Payloads(snapshot(t, level3.State))
	written["level 3 payloads"] = bytes.Join(frames[2:len(frames)-1], nil)
	written["make release"] = encode(t, makeRelease("v1", "a/", 42))
	written["delete release"] = encode(t, deleteRelease("v1"))
	store, level4 := releaseStoreAt(t, feature.ReleaseLevel, config.StoreOptions{})
	written["level 4 payloads"] = bytes.Join(statetest.Payloads(snapshot(t, level4.State))[4:7], nil)
	fails(t, nil)(store.Rollback(t.Context(), config.Rollback{
		Namespace: "pay", Prefix: "a/", ToRelease: "v1", Reason: "why", From: 1,
	}))
	written["rollback to a release"] = level4.proposed
	written["revert with a reason"] = encode(t, because{"why", &config.Revert{Namespace: "pay", Revision: 7}})
	_, level5 := channelStoreAt(t, feature.ChannelLevel)
	rolling := rollingChannel(level5.State.View())
	rolling.Channel.Policy.Checks, rolling.Channel.Rollout.First = []string{"c"}, "p"
	written["set channel"] = encode(t, rolling)
	addLaterChannels(t, written, *rolling.Channel)
	level5.Apply(rolling)
	frames = statetest.Payloads(snapshot(t, level5.State))
	written["level 5 payloads"] = bytes.Join(frames[9:11], nil)
	written["purge"] = encode(t, &config.Purge{Namespace: "pay"})
	level5.Apply(&config.Purge{Namespace: "pay"})
	written["floor payloads"] = bytes.Join(statetest.Payloads(snapshot(t, level5.State))[11:14], nil)
	written["compressed"] = statetest.Compressed(written["delete"])
	addLevel9Examples(t, written)
	page := examples(t)
	for name, data := range written {
		if !bytes.Equal(page[name], data) {
			t.Errorf("%s: the example %q is\n%x, and what is written is\n%x", formatsPage, name, page[name], data)
		}
	}
	for name := range page {
		if _, ok := written[name]; !ok {
			t.Errorf("%s: nothing writes the example %q", formatsPage, name)
		}
	}
}

// examples reads the page's blocks of the kind store. A line begins with bytes,
// and two spaces stand before what they mean.
func examples(t *testing.T) map[string][]byte {
	t.Helper()
	page, err := os.ReadFile(formatsPage)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string][]byte{}
	for _, block := range strings.Split(string(page), "```store ")[1:] {
		name, lines, _ := strings.Cut(block, "\n")
		lines, _, _ = strings.Cut(lines, "```")
		for line := range strings.Lines(lines) {
			digits, _, _ := strings.Cut(strings.TrimSpace(line), "  ")
			data, err := hex.DecodeString(digits)
			if err != nil {
				t.Fatalf("%s: %q: %v", formatsPage, line, err)
			}
			found[name] = append(found[name], data...)
		}
	}
	return found
}

// addLaterChannels adds the examples of the channel's later layouts.
func addLaterChannels(t *testing.T, written map[string][]byte, fleet config.Channel) {
	fleet.Fleet = config.Fleet{
		Wide: true, Round: 2, Halted: "h", HaltedBy: 7, Suspects: []uint64{9},
		Documents: []config.RolloutDocument{{ID: 7, Name: "a/", Trier: 8, Exits: 1, Several: true, Passed: true}},
	}
	written["set channel at level 6"] = encode(t, &config.SetChannel{Namespace: "pay", Name: "live", Channel: &fleet})
	fleet.Attempt = config.Attempt{
		Retry: config.RetryOutage, ScheduledRetries: 2, Accepted: true, Cause: config.CauseEvidence,
		Failed: config.FailedDocument{ID: 7, Name: "a/", InTrial: true},
	}
	written["set channel at level 7"] = encode(t, &config.SetChannel{Namespace: "pay", Name: "live", Channel: &fleet})
	fleet.Policy.Layers = []string{"a/b/", "a/p/"}
	written["set channel at level 8"] = encode(t, &config.SetChannel{Namespace: "pay", Name: "live", Channel: &fleet})
	written["make release with layers"] = encode(t, &config.MakeRelease{Namespace: "pay", Name: "v1", Layers: "b/\np/"})
}

// addLevel9Examples adds the examples of the setting HistoryVersions, of shared versions and of the archive.
func addLevel9Examples(t *testing.T, written map[string][]byte) {
	settings := &config.PutSettings{
		Settings: config.Settings{HistoryAgeMillis: 1, HistoryRevisions: 1, HistoryVersions: 1},
	}
	written["settings with versions"] = encode(t, settings)
	l := newLog(t)
	l.Apply(&config.FirstLevel{Level: feature.RetentionLevel}, put("k", "1"), because{"why", put("k", "2")},
		makeRelease("v1", "", 0), makeRelease("v2", "", 0), settings)
	l.Idle(1, config.Stamp{ElapsedMillis: 2})
	frames := statetest.Payloads(snapshot(t, l.State))
	kinds := statetest.KindsOf(frames)
	releases := strings.Index(kinds, "XLELB")
	written["shared version payloads"] = bytes.Join(frames[releases:releases+5], nil)
	archive := strings.Index(kinds, "XOVP")
	written["archive payloads"] = bytes.Join(frames[archive:archive+4], nil)
}
