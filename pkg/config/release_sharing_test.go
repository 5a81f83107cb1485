package config_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

// releaseGrowth applies a command, and returns how much the charge of pay's releases has grown. It also checks that
// a restored store computes the same charges.
func releaseGrowth(l *log, command statetest.Command) int64 {
	l.T.Helper()
	before := l.State.View()
	if err := l.Apply(command).Err(); err != nil {
		l.T.Fatal(err)
	}
	after := l.Restored().State.View()
	growth := after.ReleaseBytes - before.ReleaseBytes
	if after.LiveBytes-before.LiveBytes != growth || after.Namespace("pay") != l.State.View().Namespace("pay") {
		l.T.Errorf("after a restore, LiveBytes grew by %d and the namespace is %+v, want %d and %+v",
			after.LiveBytes-before.LiveBytes, after.Namespace("pay"), growth, l.State.View().Namespace("pay"))
	}
	return growth
}

func TestReleasesPayForVersionOnce(t *testing.T) {
	// A release costs 2,048 bytes and its name, and each reference 96 bytes. These numbers are part of the format.
	const reference = 2048 + int64(len("v1")) + 96
	l := sizedLog(t, feature.RetentionLevel, 1<<20)
	l.Apply(sizedPut("pay", "k", "LEAKED", 25_000))
	copyBytes := releaseGrowth(l, makeRelease("v1", "", 0))
	l.Apply(sizedPut("pay", "k", "better", 25_000))
	l = l.Restored()
	// This release takes its entry from history.
	if got := releaseGrowth(l, makeRelease("v2", "", 1)); got != reference || copyBytes < 25_000 {
		t.Errorf("the first release costs %d and the second %d, want a copy and %d", copyBytes, got, reference)
	}
	if got := l.State.View().Releases("pay")[1].Bytes(); got != copyBytes {
		t.Errorf("Bytes of the second release = %d, want %d, the size of a full copy", got, copyBytes)
	}
	l.Apply(&config.Purge{Namespace: "pay"})
	for i, wantFreed := range []int64{reference, copyBytes} {
		if got := bytes.Count(snapshot(t, l.State), []byte("LEAKED")); got != 1 {
			t.Errorf("the snapshot has %d copies of the value, want 1", got)
		}
		if freed := -releaseGrowth(l, deleteRelease(fmt.Sprint("v", i+1))); freed != wantFreed {
			t.Errorf("deleting v%d frees %d bytes, want %d", i+1, freed, wantFreed)
		}
	}
	if bytes.Contains(snapshot(t, l.State), []byte("LEAKED")) {
		t.Error("the snapshot holds the purged value after its last release is gone")
	}
}

func TestReleasesDontShareEqualValues(t *testing.T) {
	l := sizedLog(t, feature.RetentionLevel, 1<<20)
	l.Apply(sizedPut("pay", "k", "same", 25_000))
	first := releaseGrowth(l, makeRelease("v1", "", 0))
	l.Apply(&config.Recover{TimeMicros: 1}, sizedPut("pay", "k", "same", 25_000))
	if got := releaseGrowth(l, makeRelease("v2", "", 0)); got != first {
		t.Errorf("a release of another revision with the same value costs %d, want %d", got, first)
	}
}

func TestQuotaAdmitsSharingRelease(t *testing.T) {
	l := sizedLog(t, feature.RetentionLevel, 1<<20)
	l.Apply(quota("pay", 80_000), sizedPut("pay", "k", "1", 30_000), makeRelease("v1", "", 0))
	if err := l.Apply(makeRelease("v2", "", 0)).Err(); err != nil {
		t.Errorf("MakeRelease of a shared version = %v, want nil", err)
	}
	l.Apply(sizedPut("pay", "k", "2", 30_000))
	if got := l.Apply(makeRelease("v3", "", 0)).Outcome; got != config.OutcomeNamespaceQuota {
		t.Errorf("MakeRelease of a new version = %v, want the namespace's quota", got)
	}
}

func TestRaiseSharesExistingReleases(t *testing.T) {
	l := sizedLog(t, feature.RetentionLevel-1, 1<<20)
	l.Apply(authored("user:a", sizedPut("pay", "base", "shared", 25_000)))
	for i := range 5 {
		l.Apply(put("env", fmt.Sprint(i)), makeRelease(fmt.Sprint("v", i), "", 0))
	}
	// The restored member has five copies of the value in memory, and the other has one.
	twin := l.Restored()
	before := l.State.View()
	raiseToLevel9(l)
	raiseToLevel9(twin)
	after := l.State.View()
	if saved := before.LiveBytes - after.LiveBytes; saved < 4*25_000 || before.ReleaseBytes-after.ReleaseBytes != saved {
		t.Errorf("the raise frees %d bytes, and %d of releases, want four copies of 25,000 in both", saved,
			before.ReleaseBytes-after.ReleaseBytes)
	}
	for _, member := range []*log{l, twin} {
		member.Apply(deleteRelease("v0"))
		member.RunScrubSlices(1)
	}
	if !bytes.Equal(snapshot(t, l.State), snapshot(t, twin.State)) {
		t.Error("the members' snapshots differ")
	}
	for _, view := range []*config.View{before, l.Restored().State.View()} {
		pinned, err := view.AtRelease("pay", "v3")
		if err != nil {
			t.Fatal(err)
		}
		if base := pinned.Get("pay", "base"); base.Author != "user:a" || string(pinned.Get("pay", "env").Value) != "3" {
			t.Errorf("at level %d, v3 has a base by %q and env %s, want user:a and 3", view.Settings.FeatureLevel,
				base.Author, pinned.Get("pay", "env").Value)
		}
	}
}

// Disks are sized by the quota, so a snapshot must not exceed it.
func TestSnapshotOfReferencesFitsTheirCharge(t *testing.T) {
	l := sizedLog(t, feature.RetentionLevel, 1<<20)
	for i := range 100 {
		l.Apply(put(fmt.Sprint(strings.Repeat("k", config.MaxKeyBytes-2), i), ""))
	}
	for i := range 50 {
		l.Apply(makeRelease(fmt.Sprint("v", i), "", 0))
	}
	if size, charged := int64(len(snapshot(t, l.State))), l.State.View().StateBytes(); size > charged {
		t.Errorf("the snapshot has %d bytes, want at most the %d that are charged", size, charged)
	}
}
