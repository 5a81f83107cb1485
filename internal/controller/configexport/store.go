package configexport

import (
	"context"
	"errors"

	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// source is an export's client of its store.
type source interface {
	// read returns the export's content in a release. If release is "", it reads whatever spec.source selects.
	read(ctx context.Context, release string) (content, error)
	// readLiveKeys returns the export's content in the store's current keys, bypassing its channel.
	readLiveKeys(ctx context.Context) (content, error)
	// report sends the export's verdict on its pods' health to the channel, and returns the document that the
	// channel assigns to the export.
	report(ctx context.Context, v store.Verdict) (*store.Document, error)
	// readChannel returns the export's channel, or the zero value if it is missing or can't be read.
	readChannel(ctx context.Context) store.Channel
	// lastRollout returns the channel's running or last rollout, or the zero value if that is unknown.
	lastRollout(ctx context.Context) store.Rollout
}

// storeSource is the source of one version of an export's spec.
type storeSource struct {
	store *configsync.Store
	spec  v1.ConfigExportSpec
	// reader is the export's name among the channel's readers.
	reader string
	// served is the channel's reply to the last report. It has the layers of a source that names only its channel.
	served servedRelease
}

// servedRelease is a release that a channel has served, with the layers that it merged.
type servedRelease struct {
	name   string
	layers []string
}

func (s *storeSource) read(ctx context.Context, release string) (content, error) {
	if release == "" {
		return readContent(ctx, s.store, &s.spec)
	}
	layers, err := s.layersIn(ctx, release)
	if err != nil {
		return content{}, err
	}
	return s.readWithoutChannel(ctx, release, layers)
}

func (s *storeSource) readLiveKeys(ctx context.Context) (content, error) {
	return s.readWithoutChannel(ctx, "", s.served.layers)
}

// readWithoutChannel reads a release, or the live keys if release is "". layers, unless nil, are the channel's.
func (s *storeSource) readWithoutChannel(ctx context.Context, release string, layers []string) (content, error) {
	spec := s.spec
	spec.Source = *withLayers(&spec.Source, layers)
	spec.Source.Release = release
	spec.Source.Channel = ""
	c, err := readContent(ctx, s.store, &spec)
	c.channelLayers = layers
	if layers != nil {
		c.absentLayers = nil // The spec names no layer that could be misspelled.
	}
	return c, err
}

// layersIn returns the layers that the channel merges from its candidate, or nil if the spec names the layers.
func (s *storeSource) layersIn(ctx context.Context, release string) ([]string, error) {
	if !namesOnlyChannel(&s.spec.Source) {
		return nil, nil
	}
	if s.served.name == release {
		return s.served.layers, nil
	}
	// The channel has offered the candidate only to another export of the group.
	described, err := s.store.Release(ctx, s.store.Namespace, release, store.ReleaseOptions{})
	if errors.Is(err, store.CodeForbidden) && s.served.name != "" {
		// The export may read only its files. A candidate with other layers would have been offered to it too.
		return s.served.layers, nil
	}
	if err != nil {
		return nil, err
	}
	return described.Layers.List(), nil
}

func (s *storeSource) report(ctx context.Context, v store.Verdict) (*store.Document, error) {
	options := renderOptions(&s.spec)
	options.Reader = s.reader
	reply, err := s.store.Report(ctx, s.store.Namespace, options, v)
	if err == nil {
		s.served = servedRelease{name: reply.Release, layers: reply.Layers}
	}
	return reply, err
}

func (s *storeSource) readChannel(ctx context.Context) store.Channel {
	channel, err := s.store.Channel(ctx, s.store.Namespace, s.spec.Source.Channel, store.ChannelOptions{})
	if err != nil {
		return store.Channel{}
	}
	return *channel
}

func (s *storeSource) lastRollout(ctx context.Context) store.Rollout {
	return ptr.Deref(s.readChannel(ctx).Rollout, store.Rollout{})
}
