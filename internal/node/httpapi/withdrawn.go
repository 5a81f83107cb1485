package httpapi

import (
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// channelParameters are the query parameters of a read of one channel.
var channelParameters = append([]string{"withdrawn", "release", "revision"}, releaseParameters...)

// readWithdrawn answers the parameter withdrawn. It returns nil without it.
func readWithdrawn(r *http.Request, to target, view *config.View, channel *config.Channel) (*gate.Withdrawn, error) {
	asked, err := flag(to.query, "withdrawn")
	if err != nil {
		return nil, err
	}
	if !asked && (to.query.Has("release") || to.query.Has("revision")) {
		return nil, problem.Malformed.Because("release and revision need withdrawn=1")
	}
	if !asked {
		return nil, nil // The reply omits the field.
	}
	revision, err := readRevision(to.query)
	if err != nil {
		return nil, err
	}
	name, err := readRelease(to.query, "release", "revision")
	if err == nil {
		err = checkSource(to, view, name, revision)
	}
	if err != nil {
		return nil, problem.Malformed.Because("nothing to compare with: %v", err)
	}
	found, err := to.call.Withdrawn(r.Context(), view, channel, name, revision)
	return &found, err
}

// checkSource refuses a release or revision that a rollout can't start from. As for a
// start, a release outside the query's prefix counts as absent. The running rollout's
// candidate is the exception: whoever may read the channel may read its keys there.
func checkSource(to target, view *config.View, name string, revision uint64) error {
	if revision != 0 {
		return view.CheckRevisionIn(to.namespace, revision)
	}
	if name == "" {
		return nil
	}
	channel := view.Channel(to.namespace, to.name)
	if channel.Rollout.State == config.RolloutRunning && channel.Rollout.Release.Name == name {
		return nil
	}
	release, err := gate.NamedRelease(view, to.namespace, to.query.Get("prefix"), channel, name)
	if err != nil {
		return err
	}
	if !release.CanServe(&channel.Policy) {
		return fmt.Errorf("release %s doesn't hold the channel's prefix %q", name, channel.Policy.Prefix)
	}
	return nil
}
