package config_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// channelStore has the releases v1 and v2 of a/.
func channelStore(t testing.TB) (*config.Store, *fakeReplicator) {
	return channelStoreAt(t, config.FeatureLevel)
}

func channelStoreAt(t testing.TB, level uint64) (*config.Store, *fakeReplicator) {
	store, fake := newStoreAt(t, feature.FirstLevel, config.StoreOptions{})
	fake.Apply(&config.FirstLevel{Level: level}, put("a/k", "1"),
		makeRelease("v1", "a/", 0), put("a/k", "2"), makeRelease("v2", "a/", 0))
	return store, fake
}

// rollingChannel creates the channel live, on its way from v1 to v2.
func rollingChannel(v *config.View) *config.SetChannel {
	releases := v.Releases("pay")
	return &config.SetChannel{Namespace: "pay", Name: "live", Channel: &config.Channel{
		Policy: config.DefaultChannelPolicy("a/"), Stable: releases[0].Ref(),
		Rollout: config.Rollout{State: config.RolloutRunning, Release: releases[1].Ref()},
	}}
}

func changeChannel(store *config.Store, change func(*config.Channel)) config.SetChannel {
	next := *store.Current().Channel("pay", "live")
	change(&next)
	return config.SetChannel{Namespace: "pay", Name: "live", IfRevision: next.Revision, Channel: &next}
}

func TestChannelsNeedLevel5(t *testing.T) {
	store, _ := newStoreAt(t, feature.ChannelLevel-1, config.StoreOptions{})
	fails(t, config.ErrFeatureLevel)(store.SetChannel(t.Context(), config.SetChannel{
		Namespace: "pay", Name: "live", Channel: &config.Channel{Policy: config.DefaultChannelPolicy("")},
	}))
}

func TestTheFleetNeedsLevel6AndSurvivesASnapshot(t *testing.T) {
	store, fake := channelStoreAt(t, feature.ChannelLevel)
	fake.Apply(rollingChannel(store.Current()))
	change := changeChannel(store, func(c *config.Channel) {
		c.Held, c.StableThrough = "why", 3
		c.Fleet = config.Fleet{
			Steps:    []config.Step{100},
			Wide:     true,
			Round:    1,
			Halted:   "h",
			HaltedBy: 2,
			EndedBy:  "e",
			Suspects: []uint64{3},
			Retries:  []uint64{4},
		}
		c.Fleet.Documents = slices.Repeat([]config.RolloutDocument{{
			ID: 5, Name: "n", Trier: 6, Rescuer: 7, Exits: 8, Ended: true, Rescued: true,
		}}, config.MaxRolloutDocuments)
	})
	fails(t, config.ErrFeatureLevel)(store.SetChannel(t.Context(), change))
	disguised := encode(t, &change)
	disguised[1] = 1
	if fake.State.Apply(fake.Index+1, config.Stamp{}, config.Origin{}, disguised).Outcome == config.OutcomeApplied {
		t.Error("a command of level 5 set a field of level 6")
	}

	store, fake = channelStoreAt(t, feature.FleetLevel)
	fake.Apply(rollingChannel(store.Current()))
	fails(t, nil)(store.SetChannel(t.Context(), change))
	restored := config.NewState()
	if err := restored.Restore(bytes.NewReader(snapshot(t, fake.State))); err != nil {
		t.Fatal(err)
	}
	if got := restored.View().Channel("pay", "live"); got.Held != "why" ||
		got.StableThrough != 3 || !got.Fleet.Equal(&change.Channel.Fleet) {
		t.Errorf("restored %+v", got)
	}
	change.Channel.Fleet.Documents = append(change.Channel.Fleet.Documents, config.RolloutDocument{})
	if _, err := change.Encode(); err == nil {
		t.Error("a record with too many documents was encoded")
	}
}

func TestFullStoreWithdrawsButAddsNoChannel(t *testing.T) {
	store, fake := channelStore(t)
	fake.Apply(rollingChannel(store.Current()), quota("pay", 1024))
	fails(t, nil)(store.SetChannel(t.Context(), changeChannel(store, func(c *config.Channel) {
		c.Rollout.State, c.Rollout.Reason = config.RolloutWithdrawn, strings.Repeat("x", config.MaxRolloutReasonBytes)
	})))
	other := *rollingChannel(store.Current())
	other.Name = "other"
	fails(t, config.ErrQuota)(store.SetChannel(t.Context(), other))
}

func TestChannelLimits(t *testing.T) {
	store, _ := channelStore(t)
	for i := range config.MaxChannels + 1 {
		change := *rollingChannel(store.Current())
		change.Name = fmt.Sprint("c", i)
		if _, err := store.SetChannel(t.Context(), change); errors.Is(err, config.ErrTooMany) != (i == config.MaxChannels) {
			t.Fatalf("channel %d: %v", i+1, err)
		}
	}
	for want, change := range map[string]func(*config.Channel){
		"0 steps":       func(c *config.Channel) { c.Policy.Steps = nil },
		"must grow":     func(c *config.Channel) { c.Policy.Steps = []config.Step{50, config.StepOne} },
		"9 checks":      func(c *config.Channel) { c.Policy.Checks = strings.Split("abcdefghi", "") },
		"named twice":   func(c *config.Channel) { c.Policy.Checks = []string{"a", "a"} },
		"check's name":  func(c *config.Channel) { c.Policy.Checks = []string{"a b"} },
		"reporters":     func(c *config.Channel) { c.Policy.Reporters = []string{"nobody"} },
		"bake is -1s":   func(c *config.Channel) { c.Policy.Bake = -time.Second },
		"timeout is 0s": func(c *config.Channel) { c.Policy.Timeout = 0 },
		"silence is 1h": func(c *config.Channel) { c.Policy.Silence = time.Hour },
		"tolerance":     func(c *config.Channel) { c.Policy.TolerancePercent = 51 },
		"a reason may":  func(c *config.Channel) { c.Rollout.Reason = strings.Repeat("x", config.MaxRolloutReasonBytes+1) },
	} {
		bad := rollingChannel(store.Current())
		change(bad.Channel)
		if _, err := bad.Encode(); !errors.Is(err, config.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an invalid request with %q", err, want)
		}
	}
}

func TestChannelWakesOnlyItsWaiters(t *testing.T) {
	store, fake := channelStore(t)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = store.Run(ctx) })
	defer running.Wait()
	defer stop()
	watch := func(scope config.Scope) *config.Watch {
		w, err := store.Watch(scope)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(w.Close)
		return w
	}
	own, all := watch(config.WatchChannel("pay", "live")), watch(config.WatchAll())
	others := []*config.Watch{
		watch(config.WatchPrefix("pay", "")), watch(config.WatchKey("pay", "live")),
		watch(config.WatchChannel("pay", "test")),
	}
	fake.Apply(rollingChannel(store.Current()))
	<-own.Changed()
	<-all.Changed()
	// Changes are delivered in order, so the first delivery is over when a second arrives.
	next := watch(config.WatchKey("shop", "k"))
	fake.Apply(&config.Put{Namespace: "shop", Key: "k"})
	<-next.Changed()
	for i, w := range others {
		select {
		case <-w.Changed():
			t.Errorf("watch %d woke", i)
		default:
		}
	}
}

func TestRestoreKeepsChannels(t *testing.T) {
	store, fake := channelStore(t)
	fake.Apply(rollingChannel(store.Current()))
	restored := config.NewState()
	statetest.RestoreInto(t, fake.State, restored)
	if !bytes.Equal(snapshot(t, fake.State), snapshot(t, restored)) {
		t.Error("the restored state has another snapshot")
	}
	if err := restored.Reopen(1); err != nil {
		t.Fatal(err)
	}
	if got, want := restored.View().Channels("pay"), store.Current().Channels("pay"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// channelModel holds the releases and channels of one namespace.
type channelModel struct {
	releases map[config.ReleaseRef]string // their prefixes
	channels map[string]*config.Channel
}

func (m *channelModel) set(change config.SetChannel, revision uint64) error {
	old, next := m.channels[change.Name], change.Channel
	if (old == nil && change.IfRevision != 0) || (old != nil && old.Revision != change.IfRevision) {
		return config.ErrConflict
	}
	if next == nil {
		delete(m.channels, change.Name)
		return nil
	}
	for i, ref := range []config.ReleaseRef{next.Stable, next.Rollout.Release} {
		prefix, exists := m.releases[ref]
		if (i == 0 || next.Rollout.State == config.RolloutRunning) &&
			(!exists || !strings.HasPrefix(next.Policy.Prefix, prefix)) {
			return config.ErrNoRelease
		}
	}
	stored := *next
	stored.Name, stored.Revision, stored.Rollout.Start = change.Name, revision, revision
	if stored.StableSince = revision; old != nil && old.Stable == next.Stable {
		stored.StableSince = old.StableSince
	}
	m.channels[change.Name] = &stored
	return nil
}

func (m *channelModel) deleteRelease(ref config.ReleaseRef) error {
	for _, c := range m.channels {
		if c.Stable == ref || (c.Rollout.Release == ref && c.Rollout.State == config.RolloutRunning) {
			return config.ErrReleaseInUse
		}
	}
	delete(m.releases, ref)
	return nil
}

func TestChannelsAgreeWithAModel(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.Apply(put("a/k", "1"), put("b/k", "1"))
	m, random := &channelModel{map[config.ReleaseRef]string{}, map[string]*config.Channel{}}, rand.New(rand.NewPCG(5, 5))
	keyBytes, refs, results := store.Current().LiveBytes, make([]config.ReleaseRef, 4), map[error]int{}
	for step := range tier.ShortSize(1000, 4000) {
		at, prefix, next := random.IntN(len(refs)), []string{"", "a/", "b/"}[random.IntN(3)], store.Revision()+1
		_, exists := m.releases[refs[at]]
		switch draw := random.IntN(100); {
		case step < len(refs) || (draw < 20 && !exists):
			if step < len(refs) {
				at = step
			}
			refs[at] = config.ReleaseRef{Name: fmt.Sprint("v", at), CreateRevision: next}
			m.releases[refs[at]] = prefix
			fails(t, nil)(store.MakeRelease(t.Context(), *makeRelease(refs[at].Name, prefix, 0)))
		case draw < 20:
			want := m.deleteRelease(refs[at])
			results[want]++
			fails(t, want)(store.DeleteRelease(t.Context(), *deleteRelease(refs[at].Name)))
		case draw < 95:
			change := config.SetChannel{Namespace: "pay", Name: fmt.Sprint("c", random.IntN(3)), Channel: &config.Channel{
				Policy: config.DefaultChannelPolicy(prefix), Stable: refs[at],
				Rollout: config.Rollout{
					State:   config.RolloutState(1 + draw%3),
					Release: refs[random.IntN(len(refs))],
					Cut:     random.Uint64N(config.CutAll),
				},
			}}
			if old := m.channels[change.Name]; old != nil {
				if change.IfRevision = old.Revision - uint64(draw%10/9); draw > 75 {
					change.Channel = nil
				}
			}
			want := m.set(change, next)
			results[want]++
			fails(t, want)(store.SetChannel(t.Context(), change))
		default:
			statetest.RestoreInto(t, fake.State, fake.State)
		}
		got := store.Current().Channels("pay")
		if !slices.EqualFunc(got, slices.Sorted(maps.Keys(m.channels)),
			func(c *config.Channel, name string) bool { return reflect.DeepEqual(c, m.channels[name]) }) {
			t.Fatalf("step %d: the store has %+v, and the model %+v", step, got, m.channels)
		}
	}
	if len(results) != 4 {
		t.Errorf("the run saw only the results %v", results)
	}
	for name, c := range m.channels {
		fake.Apply(&config.SetChannel{Namespace: "pay", Name: name, IfRevision: c.Revision})
	}
	for ref := range m.releases {
		fake.Apply(deleteRelease(ref.Name))
	}
	if got := store.Current().LiveBytes; got != keyBytes {
		t.Errorf("%d live bytes remain, want %d", got, keyBytes)
	}
}

func TestTheLargestPolicyEventSurvivesASnapshot(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	for revision, letter := range []string{"a", "b"} {
		policy := config.DefaultChannelPolicy(strings.Repeat(letter, config.MaxKeyBytes))
		for i := range config.MaxChannelItems {
			name := fmt.Sprint(strings.Repeat(letter, 60), i)
			policy.Checks = append(policy.Checks, name)
			policy.Reporters = append(policy.Reporters, "token:"+name)
			policy.Approvers = append(policy.Approvers, "token:"+name)
		}
		channel := &config.Channel{Policy: policy, Held: strings.Repeat("h", revision*config.MaxRolloutReasonBytes)}
		fails(t, nil)(store.SetChannel(t.Context(), config.SetChannel{
			Namespace: "pay", Name: "live", IfRevision: uint64(revision), Channel: channel,
		}))
	}
	restored := config.NewState()
	if err := restored.Restore(bytes.NewReader(snapshot(t, fake.State))); err != nil {
		t.Fatal(err)
	}
	page, err := restored.View().Activity(config.ActivityOptions{Visible: func(string, config.Event) bool { return true }})
	if err != nil {
		t.Fatal(err)
	}
	e := page.Revisions[0].Event
	if fmt.Sprint(e.Kinds) != "[held policy]" || len(e.Cause) != config.MaxRolloutReasonBytes ||
		!strings.Contains(e.Policy, "removed approvers token:aaa") {
		t.Errorf("the event is %+v", e)
	}
}
