package configchannel

import (
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/syncwave"
)

func TestChannelIsAwaitedByItsWriters(t *testing.T) {
	channel := &v1.ConfigChannel{Spec: v1.ConfigChannelSpec{Prefix: "app/"}}
	channel.Name = "live"
	type specs = []v1.ConfigSetSpec
	waiting := v1.ConfigSetSpec{Prefix: "app/a/", WaitFor: "live"}
	for name, c := range map[string]struct {
		specs specs
		want  bool
	}{
		"no ConfigSet":              {nil, false},
		"one waits":                 {specs{waiting}, true},
		"one without waitFor":       {specs{{Prefix: "app/b/"}}, true},
		"one of another prefix":     {specs{{Prefix: "other/"}}, false},
		"one waits for another":     {specs{{Prefix: "app/", WaitFor: "canary"}}, true},
		"one writes somewhere else": {specs{{Prefix: "app/", WaitFor: "live", Namespace: "shop"}}, false},
	} {
		var sets []v1.ConfigSet
		for _, spec := range c.specs {
			sets = append(sets, v1.ConfigSet{Spec: spec})
		}
		if got := isAwaited(channel, sets); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestChannelOfLaterWaveReportsItsOwnFailures(t *testing.T) {
	channel := new(v1.ConfigChannel)
	channel.Name = "live"
	channel.Annotations = map[string]string{syncwave.Annotation: "1"}
	for waitFor, want := range map[string]bool{"": false, "live": true} {
		if got := isAwaited(channel, []v1.ConfigSet{{Spec: v1.ConfigSetSpec{WaitFor: waitFor}}}); got != want {
			t.Errorf("isAwaited with waitFor %q: got %t, want %t", waitFor, got, want)
		}
	}
}

func TestChannelIsImportedOnlyFromItsOwnStoreNamespace(t *testing.T) {
	cluster := v1.ClusterReference{Name: "cfg", Namespace: "default"}
	r := new(reconciler)
	r.observed.Resource = &v1.ConfigChannel{Spec: v1.ConfigChannelSpec{Cluster: cluster}}
	r.observed.Resource.Namespace, r.observed.Resource.Name = "platform", "kafka"
	for _, c := range []struct {
		cluster, namespace, channel string
		want                        bool
	}{
		{"cfg", "platform", "kafka", true},
		{"cfg", "platform", "redis", false},
		{"cfg", "pay", "kafka", false},
		{"other", "platform", "kafka", false},
	} {
		set := new(v1.ConfigSet)
		set.Namespace = "shop"
		set.Spec.Cluster = v1.ClusterReference{Name: c.cluster, Namespace: "default"}
		set.Spec.Imports = []v1.Import{{Namespace: "shop", Channel: "db"}, {Namespace: c.namespace, Channel: c.channel}}
		if got := r.isImportedBy(set); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
