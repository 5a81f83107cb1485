package explain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/kubectl"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// explainReader explains each document on which a reader has reported, in any namespace that the caller may read.
func explainReader(ctx context.Context, env *command.Env, name string, opts *options) error {
	storeCtx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	conn := command.Conn{Client: c, Ctx: storeCtx}
	namespaces, err := c.Namespaces(conn.Ctx, client.ReadOptions{})
	if err != nil {
		return err
	}
	var sections []*section
	var failure, denied error
	for _, usage := range namespaces {
		readers, err := findReader(conn, usage.Namespace, name, opts.prefix)
		if command.Denied(err) {
			denied = err
		} else if err != nil {
			return err
		}
		for _, r := range readers {
			sec, s := readerSection(conn, usage.Namespace, opts.prefix, &r)
			sec.explain(s, opts.field)
			sections, failure = append(sections, sec), cmp.Or(failure, s.err)
		}
	}
	if len(sections) == 0 && denied != nil {
		return fmt.Errorf("found no reader %q; if you may read only its keys, pass their --prefix: %w", name, denied)
	}
	if len(sections) == 0 {
		return fmt.Errorf("reader %q %w, or hasn't reported in the last 10 minutes; list the readers with: %s readers list NAMESPACE",
			name, kubectl.ErrNotFound, env.ProgramName())
	}
	var k *kube
	if env.Kube.Cluster != nil {
		k = newKube(ctx, env)
	}
	return cmp.Or(show(env, k, sections, opts), failure)
}

// findReader returns a reader's reports in a namespace.
func findReader(conn command.Conn, namespace, name, prefix string) (found []client.Reader, _ error) {
	query := client.ReadersOptions{Prefix: prefix, Limit: 1000}
	for {
		page, err := conn.Readers(conn.Ctx, namespace, query)
		if err != nil {
			return nil, err
		}
		found = append(found, slices.DeleteFunc(page.Readers, func(r client.Reader) bool { return r.Name != name })...)
		if page.Next == "" {
			return found, nil
		}
		query.Cursor = page.Next
	}
}

// readerSection returns the section for a reader's report, with the version that the reader has accepted.
func readerSection(conn command.Conn, namespace, prefix string, r *client.Reader) (*section, *source) {
	sec := &section{Reader: r.Name, use: new(use)}
	s := &source{namespace: namespace, channelName: r.Channel, layers: r.Layers, keys: r.Keys, prefixFlag: prefix}
	s.render.Format, s.fileName = document.Format(r.Format), fileNames[document.Format(r.Format)]
	if len(r.Keys) > 0 {
		s.fileName = r.Keys[0]
	}
	age := (time.Duration(r.AgeMillis) * time.Millisecond).Round(time.Second)
	s.status = fmt.Sprintf("The reader last reported %v ago.", age)
	switch {
	case r.Kind == client.KindExport || r.Kind == client.KindImporter:
		sec.content = unknown("the operator reports under this name for other pods; explain their workload instead")
	case r.State == client.ReaderRejected:
		sec.content = unknown("it has rejected revision %d (%s), and doesn't report what it runs instead; read its log", r.Revision, r.Reason)
	case r.State == client.ReaderApplying:
		sec.content = unknown("it is applying a change, and last reported %v ago; ask again. "+
			"Under an agent without --on-change, a program keeps the variables with which it started", age)
	case r.State != client.ReaderAccepted || r.Revision == 0:
		sec.content = unknown("it is %s, and last reported %v ago; ask again, or read its log", r.State, age)
	case len(r.Layers) == 0:
		s.err = errors.New("you may not read all of the reader's layers; ask an admin for an access rule")
		sec.content = unknown("%v", s.err)
	}
	if sec.content.unknown != "" {
		return sec, s
	}

	// The reported revision is the revision of the reader's release, or a later revision at which the keys had the same
	// values.
	s.open(conn)
	if r.Channel == "" {
		s.findPin(r)
	}
	if s.render.Format == document.Env {
		sec.addNote("The reader doesn't report options such as --separator and --names, so it may spell the names differently.")
	}
	if at := slices.IndexFunc(s.releases, func(one client.Release) bool { return one.Revision == r.Revision }); at >= 0 {
		sec.version = s.readRelease(s.releases[at])
	} else if v := s.read(r.Layers, client.ReadOptions{Revision: r.Revision}); v != nil {
		files, _ := s.files(v)
		sec.version = cmp.Or(s.findRelease(content{digest: exportmeta.Digest(files)}), v)
	}
	if sec.version == nil {
		sec.content = unknown("it has accepted revision %d, which can't be read any more; its own file or cache has the values", r.Revision)
	} else if _, err := s.files(sec.version); err != nil || s.needsProfile(sec.version) {
		sec.content = unknown("it has accepted revision %d, but the values depend on options that it doesn't report, such as a profile; "+
			"pass them to conclave render --revision %[1]d", r.Revision)
	}
	return sec, s
}

// findPin looks for the release that keeps a reader without a channel from the newest keys. No report names it.
func (s *source) findPin(r *client.Reader) {
	isNewer := func(e client.Entry) bool { return e.Revision > r.Revision }
	if s.live == nil || !slices.ContainsFunc(slices.Collect(maps.Values(s.live.entries)), isNewer) {
		return
	}
	for _, prefix := range s.queryPrefixes() {
		releases, _ := s.readChannel(prefix) // Without the permission, the reader counts as late.
		for _, release := range releases {
			if release.Revision == r.Revision && releasename.ChannelOf(release.Name, release.Revision) == "" {
				s.pinnedRelease, s.releases = release.Name, []client.Release{release}
				return
			}
		}
	}
}

// needsProfile reports whether a version has a file whose values depend on a Spring profile.
func (s *source) needsProfile(v *version) bool {
	var w document.Workspace
	return len(s.keys) > 0 && slices.ContainsFunc(s.layersOf(v), func(layer document.Layer) bool {
		return slices.ContainsFunc(layer.Parts, w.NeedsProfile)
	})
}
