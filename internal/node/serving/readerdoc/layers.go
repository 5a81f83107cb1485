package readerdoc

import (
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A reader requests a channel's document in one of two forms:
//
//   - The long form names the layers itself: channel=prod&prefix=base/&overlay=prod/.
//   - The short form names only the channel: channel=prod. It gets the layers that the served release has recorded.
//
// This file finds the layers of both forms. A string of layers is a list that is joined by rendercache.LayerSeparator,
// as in rendercache.Key.

const (
	// recordedSeparator joins the layers that a release has recorded.
	recordedSeparator = "\n"
	// maxMergedLayers is the number of layers that one render can merge: a prefix and its overlays.
	maxMergedLayers = 1 + document.MaxOverlays
)

// CoversLayers reports whether a channel serves all the layers of a long form.
func CoversLayers(channel *config.Channel, layers string) bool {
	for layer := range strings.SplitSeq(layers, rendercache.LayerSeparator) {
		if !channel.Policy.Covers(layer) {
			return false
		}
	}
	return true
}

// ShortFormLayers returns the layers that the short form merges from one of a channel's releases.
//
// If the release is missing or unsuitable, it returns an error together with the channel's current layers. The gate
// checks the caller's permissions on those layers to decide whether the caller may see the error.
func ShortFormLayers(view *config.View, namespace string, channel *config.Channel, releaseName string) (string, error) {
	policy := &channel.Policy
	if len(policy.Layers) == 0 {
		return policy.Prefix, nil
	}
	release, err := view.Release(namespace, releaseName)
	if err == nil {
		err = checkRecordedLayers(channel, release)
	}
	if err != nil {
		return strings.Join(policy.Layers, rendercache.LayerSeparator), err
	}
	return strings.ReplaceAll(string(release.Layers), recordedSeparator, rendercache.LayerSeparator), nil
}

// checkRecordedLayers returns a config.ErrRender unless the short form can merge the layers of a release.
func checkRecordedLayers(channel *config.Channel, release *config.Release) error {
	const remedy = "roll out the keys with conclave rollout start, or name the layers with prefix and overlay"
	recorded := string(release.Layers)
	if recorded == "" {
		return fmt.Errorf("%w: release %s of channel %s records no layers; %s",
			config.ErrRender, release.Name, channel.Name, remedy)
	}
	layerCount := strings.Count(recorded, recordedSeparator) + 1
	if layerCount > maxMergedLayers {
		return fmt.Errorf("%w: channel %s has %d layers, and a render merges at most %d; name some with prefix and overlay",
			config.ErrRender, channel.Name, layerCount, maxMergedLayers)
	}
	if IsJoined(recorded, recordedSeparator, channel.Policy.Layers) {
		return nil
	}
	// The channel's layers may have changed since it generated the release. Its readers keep the release's layers
	// until the next rollout.
	isOwnRelease := releasename.ChannelOf(release.Name, release.Revision) == channel.Name
	if isOwnRelease {
		return nil
	}
	// Another channel's release may have more layers, such as eu/ after base/ and prod/. This channel's readers must
	// not get the values of eu/.
	return fmt.Errorf("%w: release %s records other layers than those of channel %s; %s",
		config.ErrRender, release.Name, channel.Name, remedy)
}

// IsJoined reports whether text equals strings.Join(list, separator), without allocating.
func IsJoined(text, separator string, list []string) bool {
	count := 0
	for item := range strings.SplitSeq(text, separator) {
		if count == len(list) || item != list[count] {
			return false
		}
		count++
	}
	return count == len(list)
}

// DescribeShortForm fills in the layers of a report that came in the short form. It returns the report to pass to
// rollout.Choose, which is usually the same one.
//
// The leader groups readers by their request. The report gets the stable release's layers, so the reader joins the
// group of the equivalent long form. It keeps those layers while it gets a candidate, so that the leader has one row
// for the reader throughout the rollout.
func DescribeShortForm(
	view *config.View, channel *config.Channel, report *readertable.Report,
) *readertable.Report {
	namespace := report.Request.Namespace
	stableLayers, _ := ShortFormLayers(view, namespace, channel, channel.Stable.Name)
	report.ShortForm = true
	report.Request.Layers = stableLayers

	// If the last change of the stable release changed the layers, the leader may still have the reader's row under the
	// former layers. FormerLayers lets the leader replace that row.
	report.FormerLayers = ""
	if former := formerStableRelease(channel); former != "" {
		formerLayers, _ := ShortFormLayers(view, namespace, channel, former)
		if formerLayers != stableLayers {
			report.FormerLayers = formerLayers
		}
	}

	if !rollout.ChangesLayers(view, namespace, channel) {
		return report
	}
	// Only the short form gets the candidate's new layers. Its readers need a group of their own for this rollout, or a
	// reader of the long form could accept the candidate for them.
	inOwnGroup := *report
	inOwnGroup.Request.ShortForm = true
	return &inOwnGroup
}

// formerStableRelease returns the name of the release that was stable before the current one, or "".
func formerStableRelease(channel *config.Channel) string {
	if channel.Rollout.State == config.RolloutUndone {
		return channel.Rollout.Release.Name // It was stable until the undo.
	}
	return channel.Previous.Name
}

// CompleteLayers returns the layers that a long form should have named: its own prefixes in the channel's order, and
// one for each layer that it omits. For a channel of base/ and prod/:
//
//	base/         gives  base/ prod/
//	prod/ base/   gives  base/ prod/
//	base/web/     gives  base/web/ prod/web/
//
// It returns "" if the request is already complete, starts outside the channel's layers, or would get more layers than
// a render can merge.
func CompleteLayers(policy *config.ChannelPolicy, requested string) string {
	if len(policy.Layers) == 0 || IsJoined(requested, rendercache.LayerSeparator, policy.Layers) {
		return ""
	}
	prefixes := strings.Split(requested, rendercache.LayerSeparator)
	// The first prefix says which folder the reader wants from each layer: web/ for base/web/.
	at := slices.IndexFunc(policy.Layers, func(layer string) bool { return strings.HasPrefix(prefixes[0], layer) })
	if at < 0 {
		return ""
	}
	folder := strings.TrimPrefix(prefixes[0], policy.Layers[at])

	var complete []string
	for _, layer := range policy.Layers {
		isOmitted := true
		for _, prefix := range prefixes {
			if strings.HasPrefix(prefix, layer) {
				complete = append(complete, prefix)
				isOmitted = false
			}
		}
		if isOmitted {
			complete = append(complete, layer+folder)
		}
	}
	if slices.Equal(complete, prefixes) || len(complete) > maxMergedLayers {
		return ""
	}
	return strings.Join(complete, rendercache.LayerSeparator)
}
