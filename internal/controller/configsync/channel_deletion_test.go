package configsync_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// syncedChannel applies a ConfigChannel of app/, and returns it with its stable release.
func (s *fixture) syncedChannel(name, spec string) (*unstructured.Unstructured, string) {
	s.t.Helper()
	channel := s.await(s.apply(s.pay, s.manifest("ConfigChannel", name, "prefix: app/, "+spec)), "Synced")
	return channel, s.field(channel, "status.stable")
}

func (s *fixture) hasRelease(name string) bool {
	releases, err := s.store.Releases(s.t.Context(), s.pay, store.ReleaseOptions{})
	must(s.t, err)
	return slices.ContainsFunc(releases, func(r store.Release) bool { return r.Name == name })
}

func (s *fixture) awaitEventText(text string) {
	s.t.Helper()
	eventually(s.t, text, func() string {
		var events eventsv1.EventList
		must(s.t, s.api.List(s.t.Context(), &events, client.InNamespace(s.pay)))
		return events.String()
	})
}

func TestChannelDeletion(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.put(s.pay, "app/a", "one")

	stranded, _ := s.syncedChannel("stranded", "silence: 10s")
	s.killNodes()
	s.remove(stranded)
	s.awaitEventText("channel delete " + s.pay + " stranded")
	s.startNodes()

	retained, _ := s.syncedChannel("retained", retains)
	s.equal("finalizers with Retain", retained.GetFinalizers(), "[]")
	s.remove(retained)

	live, _ := s.syncedChannel("live", "silence: 20s")
	running := s.subscribe(t)
	eventually(t, "1", func() string { return s.field(live, "status.readers") })
	s.remove(live)
	s.awaitEventText("channel delete " + s.pay + ` live. Reader "pod.1" still reports`)
	s.put(s.pay, "app/a", "two")
	s.forceRollout(true)
	eventually(t, "two", func() string { return running.Load().(string) })

	exported, unused := s.syncedChannel("exported", "")
	export := s.await(s.export(s.pay, "follows", "source: {prefix: app/, channel: exported}"), "Synced")
	s.remove(exported)
	s.awaitEventText("/follows names it")
	s.remove(export)
	eventually(t, "false", func() string { return fmt.Sprint(s.hasRelease(unused)) })

	pinned, named := s.syncedChannel("pinned", "retention: {}")
	s.await(s.export(s.pay, "pins", "source: {prefix: app/, release: "+named+"}"), "Synced")
	s.remove(pinned)
	eventually(t, "no_channel", func() string { return s.lastRollout("pinned") })
	s.equal("an export's release remains", s.hasRelease(named), true)

	channels, err := s.store.Channels(t.Context(), s.pay, store.ChannelOptions{})
	must(t, err)
	var names []string
	for _, channel := range channels {
		names = append(names, channel.Name)
	}
	s.equal("the remaining channels", names, "[live retained stranded]")
}

// TestChannelDeletionReverted applies a ConfigChannel again while its deletion waits for an export.
func TestChannelDeletionReverted(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.put(s.pay, "app/a", "one")
	const spec = "silence: 5m" // A finalizer that waited so long would fail remove.
	live, stable := s.syncedChannel("live", spec)
	export := s.await(s.export(s.pay, "web", "source: {prefix: app/, channel: live}"), "Synced")
	s.remove(live)
	s.awaitEventText("/web names it")

	live, _ = s.syncedChannel("live", spec)
	s.remove(export)
	s.awaitPass(live)
	s.equal("the stable release after the revert", s.storedChannel().Stable, stable)
}

func TestChannelFreesReleaseQuota(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	var orphans []string
	for _, name := range []string{"first", "second", "third"} {
		s.put(s.pay, "app/a", strings.Repeat(name[:1], 100_000))
		resource, release := s.syncedChannel(name, retains)
		s.remove(resource)
		_, err := s.store.DeleteChannel(t.Context(), s.pay, name, store.ChannelWriteOptions{})
		must(t, err)
		orphans = append(orphans, release)
	}
	s.put(s.pay, "app/a", strings.Repeat("x", 100_000))
	settings := store.NamespaceSettings{QuotaBytes: 450_000}
	_, err := s.store.PutNamespaceSettings(t.Context(), s.pay, settings, store.SettingsOptions{})
	must(t, err)
	_, live := s.syncedChannel("live", "")
	s.awaitEventText("ReleasesDeleted")
	s.equal("an unused release remains", s.hasRelease(orphans[0]), false)

	// Without an unused release, the store still rejects the start.
	s.put(s.pay, "other/a", strings.Repeat("y", 150_000))
	s.await(s.apply(s.pay, s.manifest("ConfigChannel", "other", "prefix: other/")), "StoreRefused", "quota")
	s.equal("the stable release remains", s.hasRelease(live), true)
}

func TestChannelDeletesOrphanedReleases(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.put(s.pay, "app/a", "one")
	s.put(s.pay, "other/a", "one")
	orphan := func(name string) string {
		resource, release := s.syncedChannel(name, retains)
		s.remove(resource)
		_, err := s.store.DeleteChannel(t.Context(), s.pay, name, store.ChannelWriteOptions{})
		must(t, err)
		return release
	}
	named, unused := orphan("first"), orphan("second")
	s.await(s.export(s.pay, "pins", "source: {prefix: app/, release: "+named+"}"), "Synced")
	for i := range 1498 {
		_, err := s.store.MakeRelease(t.Context(), s.pay, fmt.Sprint("v", i), store.MakeReleaseOptions{Prefix: "app/"})
		must(t, err)
	}
	s.await(s.apply(s.pay, s.manifest("ConfigChannel", "third", "prefix: other/")), "Synced")
	s.awaitEventText("ReleasesDeleted")
	s.await(s.apply(s.pay, s.manifest("ConfigChannel", "fourth", "prefix: other/")),
		"StoreRefused", "limit of 1500 releases", "conclave release delete")
	s.equal("an unused release remains", s.hasRelease(unused), false)
	s.equal("an export's release remains", s.hasRelease(named), true)
}
