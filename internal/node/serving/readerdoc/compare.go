package readerdoc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A rollout moves a channel's readers from a stable release to a candidate. Each reader requests its own
// document, such as "base/ and prod/, merged, as YAML". This file tells whether the candidate leaves such a
// document unchanged, changes it, or breaks it.

// Comparer is the part of a Renderer that reveals no value.
type Comparer interface {
	Compare(context.Context, *config.View, *config.Channel, *readertable.Request) (rollout.Effect, error)
	RenderFailure(context.Context, *config.View, *config.Channel, *readertable.Request) string
}

// Compare reports how a channel's candidate release would change the document that a reader requests. It reveals
// no value, so it needs no permission. Errors are temporary.
func (d *Renderer) Compare(
	ctx context.Context, view *config.View, channel *config.Channel, r *readertable.Request,
) (rollout.Effect, error) {
	// The short form still merges a layer that the policy has dropped, until a release without it is stable.
	stableLayers, _ := ShortFormLayers(view, r.Namespace, channel, channel.Stable.Name)
	if !r.ShortForm && r.Layers != stableLayers && !CoversLayers(channel, r.Layers) {
		// The channel doesn't serve this request, whichever release is stable.
		return rollout.Unchanged, nil
	}
	render := func(release string) (etag string, breaksSchema bool, err error) {
		renderKey, layersErr := releaseKeyOf(r, view, channel, release)
		if layersErr != nil {
			return "", false, nil // The release yields no document, and a retry wouldn't help.
		}
		return d.ETag(ctx, time.Now().Add(d.timeout), renderKey, view, release)
	}
	stableETag, stableBreaksSchema, err := render(channel.Stable.Name)
	if err != nil {
		return rollout.Uncompared, err
	}
	candidateETag, candidateBreaksSchema, err := render(channel.Rollout.Release.Name)
	if err != nil {
		return rollout.Uncompared, err
	}

	// An empty ETag means that the release yields no document.
	stableIsValid := stableETag != "" && !stableBreaksSchema
	switch {
	case candidateETag == stableETag:
		return rollout.Unchanged, nil
	case candidateETag == "":
		return rollout.Broken, nil
	case candidateBreaksSchema && stableIsValid:
		return rollout.Broken, nil
	}
	return rollout.Changed, nil
}

// releaseKeyOf returns the document that a reader gets from a release. It fails as ShortFormLayers does.
func releaseKeyOf(
	r *readertable.Request, view *config.View, channel *config.Channel, release string,
) (key rendercache.Key, err error) {
	key = RenderKeyOf(r)
	if r.ShortForm {
		key.Layers, err = ShortFormLayers(view, r.Namespace, channel, release)
	}
	return key, err
}

// RenderKeyOf returns the document that a request names.
func RenderKeyOf(r *readertable.Request) rendercache.Key {
	return rendercache.Key{
		Namespace: r.Namespace,
		Layers:    r.Layers,
		Files:     r.Keys,
		Profile:   r.Profile,
		Separator: r.Separator,
		Format:    config.RenderFormat(r.Format),
		KeepCase:  r.KeepCase,
	}
}

// RenderFailure explains why Compare returned rollout.Broken, or returns "". It names the key and field at
// fault. The text goes into logs and statuses, which need no permission on the keys. So it never contains a
// value, and omits the field names if a key is marked as sensitive.
func (d *Renderer) RenderFailure(
	ctx context.Context, view *config.View, channel *config.Channel, r *readertable.Request,
) string {
	renderKey, err := releaseKeyOf(r, view, channel, channel.Rollout.Release.Name)
	if err != nil {
		return strings.TrimPrefix(err.Error(), config.ErrRender.Error()+": ")
	}
	doc, err := d.Render(ctx, time.Now().Add(d.timeout),
		renderKey, view, channel.Rollout.Release.Name, rendercache.Never)
	if failure, ok := errors.AsType[*config.RenderError](err); ok {
		isSensitive := func(key string) bool {
			return len(view.Access().Sensitive(access.Need{Right: access.Read, Namespace: r.Namespace, Name: key})) > 0
		}
		if slices.ContainsFunc(failure.Keys, isSensitive) {
			failure = failure.WithoutNames()
		}
		return problem.ASCIILine(strings.TrimPrefix(failure.Error(), config.ErrRender.Error()+": "))
	}
	if err != nil {
		return ""
	}
	defer doc.Release()
	switch {
	case doc.Absent:
		return fmt.Sprintf("it has none of the keys %+q; restore one of them", renderKey.Sources())
	case doc.BreaksSchema:
		// The first warning describes the violation. It is safe to show, because it names only fields that the
		// schema declares.
		return doc.Warnings[0]
	}
	return ""
}
