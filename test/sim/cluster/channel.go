package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// This file simulates channels. A channel is a named pointer to a release, an immutable copy of the keys under a
// prefix. The release that it points to is its "stable" release. Clients change channels at random, and each
// node's channels must match the model, the simulator's reference store.

// kindSetChannel changes the channel named in Key, if its revision is ExpectedRevision. Value is the channel's
// prefix. The linearizability check omits it.
const kindSetChannel history.Kind = "set channel"

// channel is one record in the model. A deleted channel has no stable release.
type channel struct {
	name     string
	revision uint64
	stable   config.ReleaseRef
}

// drawChannel returns a request that points a channel at a random release. If that release doesn't exist, the
// request deletes the channel. If the channel doesn't exist either, the request names the missing release, and
// must fail.
//
// drawChannel looks at the model's present state, which other requests may change before this one is applied.
func (c *client) drawChannel() *request {
	random, m := c.w.random, c.w.oracle.model
	r := &request{
		Operation: history.Operation{
			Worker: c.number,
			Kind:   kindSetChannel,
			Key:    fmt.Sprint("c", random.IntN(2)),
			Value:  c.key(),
		},
	}
	r.ExpectedRevision = m.channelsAt(m.revision)[r.Key].revision
	name := fmt.Sprint("r", random.IntN(4))
	if release := m.releasesAt(m.revision)[name]; release != nil {
		r.stable = config.ReleaseRef{Name: name, CreateRevision: release.made}
	} else if r.ExpectedRevision == 0 {
		r.stable = config.ReleaseRef{Name: name}
	}
	return r
}

func (r *request) writeChannel(ctx context.Context, s *config.Store) (config.Result, error) {
	change := config.SetChannel{Namespace: namespace, Name: r.Key, IfRevision: r.ExpectedRevision}
	if r.stable.Name != "" {
		change.Channel = &config.Channel{Policy: config.DefaultChannelPolicy(r.Value), Stable: r.stable}
	}
	return s.SetChannel(ctx, change)
}

// channelsAt returns the channels that exist at a revision, by name.
func (m *model) channelsAt(revision uint64) map[string]channel {
	found := map[string]channel{}
	for _, c := range m.channels {
		if c.revision > revision {
			break
		}
		if c.stable.Name == "" {
			delete(found, c.name)
		} else {
			found[c.name] = c
		}
	}
	return found
}

// setChannel applies a kindSetChannel request, and returns the result that the store must give.
func (m *model) setChannel(r *request) config.Result {
	result := config.Result{Revision: m.revision, Current: m.channelsAt(m.revision)[r.Key].revision}
	deletesChannel := r.stable.Name == ""
	switch {
	case result.Current != r.ExpectedRevision:
		result.Outcome = config.OutcomeConflict
	case !deletesChannel && !m.canServe(r.stable, r.Value):
		result.Outcome = config.OutcomeNoRelease
	default:
		m.addRevision()
		m.channels = append(m.channels, channel{name: r.Key, revision: m.revision, stable: r.stable})
		result.Outcome = config.OutcomeApplied
		result.Revision = m.revision
	}
	return result
}

// canServe reports whether a channel with the given prefix may point at a release.
func (m *model) canServe(ref config.ReleaseRef, channelPrefix string) bool {
	release := m.releasesAt(m.revision)[ref.Name]
	if release == nil {
		return false
	}
	wasRecreated := release.made != ref.CreateRevision
	return !wasRecreated && strings.HasPrefix(channelPrefix, release.prefix)
}

// serves reports whether a release is the stable release of any channel.
func (m *model) serves(release string) bool {
	for _, c := range m.channelsAt(m.revision) {
		if c.stable.Name == release {
			return true
		}
	}
	return false
}

// checkChannels compares every channel of a published view with the model.
func (o *oracle) checkChannels(n *node, view *config.View) {
	want, got := o.model.channelsAt(view.Revision), view.Channels(namespace)
	if len(got) != len(want) {
		o.w.fail("%v has %d channels at revision %d, and the model %d", n, len(got), view.Revision, len(want))
	}
	for _, c := range got {
		_, err := view.AtRelease(namespace, c.Stable.Name)
		actual := channel{name: c.Name, revision: c.Revision, stable: c.Stable}
		if err != nil || actual != want[c.Name] {
			o.w.fail("%v has channel %+v, whose release gives %v; the model has %+v", n, c, err, want[c.Name])
		}
		o.w.count(ChannelsRead)
	}
}
