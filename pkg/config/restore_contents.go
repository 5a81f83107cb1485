package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/conclave-dev/conclave/pkg/config/document"
)

// space reads the entries of the namespace that fields announces and returns
// its name, which must come after previous.
func (r *frameReader) space(c *contents, previous string, fields []byte) (string, error) {
	var announced namespaceFields
	if err := decodeFrame(frameNamespace, fields, &announced); err != nil {
		return "", err
	}
	if err := CheckNamespace(announced.Name); err != nil {
		return "", fmt.Errorf("%w: %w", ErrBadSnapshot, err)
	}
	set := announced.SettingsRevision != 0
	if announced.Name <= previous || announced.SettingsRevision > c.revision || set != (announced.QuotaBytes > 0) {
		return "", fmt.Errorf("%w: namespace %q with %d keys and settings of revision %d follows %q",
			ErrBadSnapshot, announced.Name, announced.Keys, announced.SettingsRevision, previous)
	}
	sp := newSpace(announced.Name)
	sp.settings, sp.settingsRevision = NamespaceSettings{announced.QuotaBytes}, announced.SettingsRevision
	if set {
		c.configured++
	}
	if err := r.schemas(c, sp, announced.Schemas, announced.SchemaRevision); err != nil {
		return "", err
	}
	if err := r.live(c, sp, announced.Keys); err != nil {
		return "", err
	}
	r.claimReleases(sp)
	r.claimChannels(sp)
	c.spaces.Load(sp.name, sp)
	c.keys += sp.entries.Len()
	c.bytes += sp.bytes
	return sp.name, nil
}

// live reads the live entries of a namespace.
func (r *frameReader) live(c *contents, sp *space, keys uint64) error {
	if keys > 0 {
		sp.bytes += namespaceOverheadBytes
	}
	return r.entries(c, keys, c.revision, func(key string, entry packedEntry) error {
		sp.entries.Load(key, entry)
		sp.bytes += entry.chargeBytes(key)
		return nil
	})
}

// entries reads sorted entries that were live at a revision.
func (r *frameReader) entries(c *contents, keys, revision uint64, add func(string, packedEntry) error) error {
	last := ""
	for range keys {
		kind, fields, err := r.frame()
		if err != nil {
			return err
		}
		key, entry, err := readEntry(fields, revision)
		if err != nil {
			return err
		}
		if kind != frameEntry || key <= last || entry == nil || entry.deleted() {
			return fmt.Errorf("%w: a frame of kind %q and key %q follows key %q", ErrBadSnapshot, kind, key, last)
		}
		if err := c.authors.restoreUse(entry.author()); err != nil {
			return err
		}
		last = key
		if err := add(key, bytes.Clone(entry)); err != nil {
			return err
		}
	}
	return nil
}

// readEntry reads what appendEntry wrote, of a store at revision. The entry is a part of fields.
func readEntry(fields []byte, revision uint64) (key string, entry packedEntry, err error) {
	in := fieldReader{rest: fields}
	key = string(in.bytes())
	if err := CheckKey(key); err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrBadSnapshot, err)
	}
	if len(in.rest) == 0 {
		return key, nil, nil
	}
	entry = in.rest
	u, ok := entry.unpack()
	switch {
	case !ok:
	case u.version == 0:
		ok = u.createRevision == 0 && u.modRevision > 0 && len(u.value) == 0 && len(u.mediaType) == 0
	default:
		ok = u.createRevision > 0 && u.createRevision <= u.modRevision && document.CheckSize(u.value) == nil &&
			(len(u.mediaType) == 0 || checkMediaTypeBytes(string(u.mediaType)) == nil)
	}
	if !ok || u.modRevision > revision || u.place >= MaxRevisionChanges {
		return "", nil, fmt.Errorf("%w: key %q is created at %d, written at %d, version %d, with %d bytes in a store of revision %d",
			ErrBadSnapshot, key, u.createRevision, u.modRevision, u.version, len(u.value), revision)
	}
	return key, entry, nil
}

// end compares what was read with what the writer had; checksum is that of
// everything before the end frame.
func (r *frameReader) end(c *contents, checksum uint32, fields []byte) error {
	var end endFields
	if err := decodeFrame(frameEnd, fields, &end); err != nil {
		return err
	}
	if err := r.link(c); err != nil {
		return err
	}
	if err := c.authors.checkUsed(); err != nil {
		return err
	}
	if len(r.unclaimed)+len(r.unclaimedChannels) > 0 {
		return fmt.Errorf("%w: %d namespaces with releases and %d with channels are missing", ErrBadSnapshot, len(r.unclaimed), len(r.unclaimedChannels))
	}
	read := endFields{
		Sessions: uint64(len(c.sessions)), Kept: uint64(c.kept.byIndex.Len()), Namespaces: uint64(c.spaces.Len()), Keys: uint64(c.keys), Bytes: c.bytes,
		Revisions: uint64(c.history.journal.length), HistoryBytes: c.history.bytes, Checksum: checksum,
	}
	var unused string
	c.spaces.Scan(func(name string, sp *space) bool {
		if sp.empty() {
			unused = name
		}
		return unused == ""
	})
	if unused != "" {
		return fmt.Errorf("%w: namespace %q has nothing", ErrBadSnapshot, unused)
	}
	if read != end {
		return fmt.Errorf("%w: it sums up to %+v and says %+v", ErrBadSnapshot, read, end)
	}
	switch _, err := r.from.ReadByte(); {
	case err == nil:
		return fmt.Errorf("%w: more follows its end", ErrBadSnapshot)
	case errors.Is(err, io.EOF):
		return nil
	default:
		return err
	}
}
