package decision_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// newDeletion has just deleted the ConfigChannel of an unused channel. Its silence is a minute.
func newDeletion() *decision.Deletion {
	at := metav1.Unix(1000, 0)
	resource := &v1.ConfigChannel{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "live", DeletionTimestamp: &at}}
	resource.Spec = v1.ConfigChannelSpec{
		Prefix:          "app/",
		ChannelSettings: v1.ChannelSettings{Silence: &metav1.Duration{Duration: time.Minute}},
	}
	resource.Status.ClusterID = "1"
	return &decision.Deletion{
		Resource:  resource,
		Others:    []v1.ConfigChannel{*resource},
		ClusterID: "1",
		Channel:   new(store.Channel),
		Now:       at.Time,
	}
}

func exportOf(source v1.ExportSource) []v1.ConfigExport {
	return []v1.ConfigExport{
		{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}, Spec: v1.ConfigExportSpec{Source: source}},
	}
}

func TestDeletionOutcome(t *testing.T) {
	type deletion = decision.Deletion
	namesake := func(clusterNamespace string) func(*deletion) {
		return func(d *deletion) {
			spec := v1.ConfigChannelSpec{Namespace: "pay", Cluster: v1.ClusterReference{Namespace: clusterNamespace}}
			d.Others = append(d.Others, v1.ConfigChannel{
				ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "live"}, Spec: spec,
			})
		}
	}
	for _, c := range []struct {
		name   string
		change func(*deletion)
		first  decision.DeletionOutcome
		says   string
	}{
		{"unused", func(*deletion) {}, decision.Deleted, ""},
		{"only releases are left", func(d *deletion) { d.Channel = nil }, decision.Deleted, ""},
		{"another channel's export", func(d *deletion) { d.Exports = exportOf(v1.ExportSource{Channel: "other"}) },
			decision.Deleted, ""},
		{"a namesake in another cluster", namesake(""), decision.Deleted, ""},
		{"changed to Retain", func(d *deletion) { d.Resource.Spec.Retention.WhenDeleted = v1.RetentionRetain },
			decision.Unclaimed, ""},
		{"never the owner", func(d *deletion) { d.Resource.Status.ClusterID = "" }, decision.Unclaimed, ""},
		{"paused", func(d *deletion) { d.Resource.Spec.ReconcilePolicy = v1.ReconcilePaused }, decision.Kept, "paused"},
		{"no RaftCluster", func(d *deletion) { d.Failure.Reason = v1.ReasonClusterMissing },
			decision.Kept, "channel delete pay live"},
		{"restored", func(d *deletion) { d.ClusterID = "2" }, decision.Kept, "restored"},
		{"guarded", func(d *deletion) { d.Channel.Policy.Approvers = []string{"user:a"} }, decision.Kept, "approvers"},
		{"no store", func(d *deletion) {
			d.Failure = decision.ConditionReason{Reason: v1.ReasonStoreUnavailable, Message: "down"}
		}, decision.Undecided, "down"},
		{"an export", func(d *deletion) { d.Exports = exportOf(v1.ExportSource{Channel: "live"}) },
			decision.Undecided, "shop/web"},
		{"an heir", namesake("pay"), decision.Undecided, "shop/live"},
		{"a reader", func(d *deletion) { d.Reader = "pod-1" }, decision.Undecided, "pod-1"},
		{"a new leader", func(d *deletion) { d.Incomplete = "the leader is new" }, decision.Undecided, "the leader is new"},
	} {
		last := c.first
		if last == decision.Undecided {
			last = decision.Kept
		}
		for waited, fate := range map[time.Duration]decision.DeletionOutcome{
			0: c.first, 59 * time.Second: c.first, time.Minute: last,
		} {
			d := newDeletion()
			c.change(d)
			d.Now = d.Now.Add(waited)
			if got, ready := d.Outcome(); got != fate || !strings.Contains(ready.Message, c.says) {
				t.Errorf("%s, after %v: got %v, %q; want %v, %q", c.name, waited, got, ready.Message, fate, c.says)
			}
		}
	}
}

func TestDeletionAwaitsRestOfCommit(t *testing.T) {
	for _, c := range []struct {
		grace, waited time.Duration
		whenDeleted   v1.RetentionPolicy
		lostOwner     bool
		want          decision.DeletionOutcome
	}{
		{20 * time.Second, 19 * time.Second, "", false, decision.Undecided},
		{20 * time.Second, 20 * time.Second, "", false, decision.Deleted},
		{time.Hour, time.Minute, "", false, decision.Deleted},
		{20 * time.Second, 0, v1.RetentionDelete, false, decision.Deleted},
		{20 * time.Second, 19 * time.Second, v1.RetentionDelete, true, decision.Undecided},
		{20 * time.Second, 20 * time.Second, v1.RetentionDelete, true, decision.Deleted},
	} {
		d := newDeletion()
		d.Grace, d.LostOwner, d.Now = c.grace, c.lostOwner, d.Now.Add(c.waited)
		d.Resource.Spec.Retention.WhenDeleted = c.whenDeleted
		if got, _ := d.Outcome(); got != c.want {
			t.Errorf("Outcome() with %+v: got %v, want %v", c, got, c.want)
		}
	}
}

func TestWhichReadersHoldADeletion(t *testing.T) {
	for reader, holds := range map[*store.Reader]bool{
		{State: store.ReaderAccepted, AgeMillis: 59_999}:      true,
		{State: store.ReaderRejected}:                         true,
		{State: store.ReaderAccepted, AgeMillis: 60_000}:      false,
		{State: store.ReaderLeaving}:                          false,
		{State: store.ReaderAccepted, Kind: store.KindExport}: false,
	} {
		if newDeletion().IsActiveReader(reader) != holds {
			t.Errorf("%+v: want %t", reader, holds)
		}
	}
}

func TestWhichReleasesAreDeleted(t *testing.T) {
	const operator = "configchannel:pay/any"
	r := &decision.Releases{
		Channels: []store.Channel{
			{Name: "web", Previous: "web-r1", Stable: "live-r6", Rollout: &store.Rollout{Release: "web-r2"}},
		},
		Exports: exportOf(v1.ExportSource{Release: "live-r5"}),
	}
	add := func(name, prefix, author string) {
		r.All = append(r.All, store.Release{Name: name, Prefix: prefix, Author: author, Revision: uint64(len(r.All) + 1)})
	}
	expect := func(what string, releases []store.Release, wanted string) {
		var names []string
		for _, release := range releases {
			names = append(names, release.Name)
		}
		if got := strings.Join(names, " "); got != wanted {
			t.Errorf("%s: got %q, want %q", what, got, wanted)
		}
	}
	for _, name := range []string{"web-r1", "web-r2", "web-r3", "web-r4", "live-r5", "live-r6"} {
		add(name, "app/", operator)
	}
	add("live-r7", "app/", "user:ann")
	add("live-r1", "app/", "user:ann")
	expect("a full namespace without orphans", r.Droppable(), "web-r3")
	add("live-r9", "app/", operator)
	add("live-r10", "app/other/", operator)
	expect("a full namespace", r.Droppable(), "live-r9 live-r10")
	expect("a deletion", r.LeftBy(newDeletion().Resource), "live-r7 live-r9")
	for revision := 11; revision < 50; revision++ {
		add(fmt.Sprint("old-r", revision), "old/", operator)
	}
	if got := len(r.Droppable()); got != 16 {
		t.Errorf("one start deletes %d releases", got)
	}
}

func TestDroppableTakesOneRevisionTogether(t *testing.T) {
	r := &decision.Releases{}
	for _, revision := range []uint64{100, 200, 300, 400} {
		// Each channel reads the same keys at a later revision of the store.
		for i, channel := range []string{"dev", "other", "prod"} {
			release := store.Release{Prefix: "app/", Author: "configchannel:pay/any", Revision: revision + uint64(i)}
			release.Name = fmt.Sprint(channel, "-r", release.Revision)
			if channel == "other" {
				release.Prefix = "other/"
			}
			r.All = append(r.All, release)
		}
	}
	r.Channels = []store.Channel{{Name: "dev"}, {Name: "other"}, {Name: "prod"}}
	if got := r.Droppable(); len(got) != 1 {
		t.Errorf("where one release frees its whole share: got %v, want one", got)
	}
	r.LacksSharedBytes = true
	for prodPrevious, want := range map[string]string{"": "dev-r100 prod-r102", "prod-r102": "dev-r100"} {
		r.Channels[2].Previous = prodPrevious
		var names []string
		for _, release := range r.Droppable() {
			names = append(names, release.Name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("with prod's previous release %q: got %q, want %q", prodPrevious, got, want)
		}
	}
}

func TestDroppableMustFreeEnough(t *testing.T) {
	for _, test := range []struct {
		name      string
		shortfall store.Shortfall
		want      int
	}{
		{"just enough", store.Shortfall{MissingBytes: 400, UnusedBytes: 400}, 1},
		{"the releases share their bytes", store.Shortfall{MissingBytes: 401, UnusedBytes: 400}, 0},
		{"an export reads the other release", store.Shortfall{MissingBytes: 501, UnusedBytes: 1000}, 0},
		{"a refusal without figures", store.Shortfall{}, 1},
	} {
		r := &decision.Releases{
			Exports:   exportOf(v1.ExportSource{Release: "old-r2"}),
			Shortfall: test.shortfall,
		}
		for _, revision := range []uint64{1, 2} {
			name := fmt.Sprint("old-r", revision)
			r.All = append(r.All, store.Release{Name: name, Author: "configchannel:pay/old", Revision: revision, Bytes: 500})
		}
		if got := r.Droppable(); len(got) != test.want {
			t.Errorf("%s: Droppable() = %v, want %d releases", test.name, got, test.want)
		}
	}
}
