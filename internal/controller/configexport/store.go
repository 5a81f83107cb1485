package configexport

import (
	"context"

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
	// lastRollout returns the channel's running or last rollout, or the zero value if that is unknown.
	lastRollout(ctx context.Context) store.Rollout
}

// storeSource is the source of one version of an export's spec.
type storeSource struct {
	store *configsync.Store
	spec  v1.ConfigExportSpec
	// reader is the export's name among the channel's readers.
	reader string
}

func (s *storeSource) read(ctx context.Context, release string) (content, error) {
	spec := s.spec
	if release != "" {
		spec.Source.Release = release
		spec.Source.Channel = ""
	}
	return readContent(ctx, s.store, &spec)
}

func (s *storeSource) readLiveKeys(ctx context.Context) (content, error) {
	spec := s.spec
	spec.Source.Channel = ""
	return readContent(ctx, s.store, &spec)
}

func (s *storeSource) report(ctx context.Context, v store.Verdict) (*store.Document, error) {
	options := renderOptions(&s.spec)
	options.Reader = s.reader
	return s.store.Report(ctx, s.store.Namespace, options, v)
}

func (s *storeSource) lastRollout(ctx context.Context) store.Rollout {
	channel, err := s.store.Channel(ctx, s.store.Namespace, s.spec.Source.Channel, store.ChannelOptions{})
	if err != nil || channel.Rollout == nil {
		return store.Rollout{}
	}
	return *channel.Rollout
}
