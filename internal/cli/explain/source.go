package explain

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/pkg/client"
)

// source is the keys that an export, an import or a reader takes from the store, and how they are rendered. It
// renders them itself, because a node can't render the versions that only a key's last writes have kept.
type source struct {
	namespace, channelName, pinnedRelease string
	// layers is nil if the channel chooses them. keys, unless empty, selects files in each layer.
	layers, keys []string
	// render.Format is "" for files that are merged key by key. fileName names the file of a format that makes only one.
	render   document.FileOptions
	fileName string
	isSecret bool
	// status says what the export or the reader last reported.
	status string
	// prefixFlag is the value of --prefix.
	prefixFlag string

	conn      command.Conn
	sensitive client.Sensitive
	channel   client.Channel
	// releases has the releases that the source may have served, the most likely first. otherReleases has the rest.
	releases, otherReleases []client.Release
	// past is nil until was.go needs it.
	past *channelPast
	// live is the newest version of the keys.
	live *version
	// histories, changes and deletions cache what history.go has read.
	histories map[string]*keyHistory
	changes   map[uint64]*change
	deletions map[uint64][]string
	// err is the first failure to read the store. After it, the source sends no more requests.
	err error
}

// version is a state of a source's keys.
type version struct {
	entries map[string]client.Entry
	layers  []string
	// revision is a revision at which the keys had this state. release is empty unless they were read from one.
	revision uint64
	release  string
}

// fieldID names a field by the entry of the ConfigMap or Secret, and by its path in that file, such as db.pool. The
// path is empty for a variable, and for a file without fields.
type fieldID struct{ entry, path string }

// exportFormats maps spec.format to the format of the render.
var exportFormats = map[string]document.Format{
	"Env": document.Env, "JSON": document.JSON, "YAML": document.YAML, "TOML": document.TOML,
	"Properties": document.Properties, "Dotenv": document.Dotenv, "EnvFile": document.EnvFile, "Tree": document.Tree,
}

// fileNames has the default name of the file for each format that makes one.
var fileNames = map[document.Format]string{
	document.JSON: "config.json", document.YAML: "config.yaml", document.TOML: "config.toml",
	document.Properties: "config.properties", document.Dotenv: "config.env", document.EnvFile: "config.env",
}

func (x *export) source() *source {
	from := &x.Spec.Source
	s := &source{
		namespace: cmp.Or(from.Namespace, x.Metadata.Namespace), channelName: from.Channel, pinnedRelease: from.Release,
		keys: from.Keys, isSecret: x.Spec.Target == "Secret",
		render: document.FileOptions{
			Format: exportFormats[x.Spec.Format], KeepCase: x.Spec.Names == "Keep",
			Profile: from.Profile, Separator: from.Separator,
		},
	}
	s.fileName = cmp.Or(x.Spec.FileName, fileNames[s.render.Format])
	if s.render.Format == "" && len(s.keys) > 0 {
		s.render.Format = document.Tree
	}
	if from.Channel == "" || from.Prefix != "" || len(from.Overlays) > 0 {
		s.layers = append([]string{from.Prefix}, from.Overlays...)
	}
	for _, condition := range x.Status.Conditions {
		if condition.Type == "Ready" {
			s.status = fmt.Sprintf("ConfigExport %s says: %s", x.Metadata.Name, condition.Message)
		}
	}
	return s
}

// open reads the source's channel, releases and live keys.
func (s *source) open(conn command.Conn) {
	if s.err != nil {
		return
	}
	s.conn = command.Conn{Client: conn.Client, Ctx: client.WithSensitive(conn.Ctx, &s.sensitive)}
	s.histories, s.changes = map[string]*keyHistory{}, map[uint64]*change{}
	if s.channelName+s.pinnedRelease != "" {
		var all []client.Release
		var err error
		for _, prefix := range s.queryPrefixes() {
			if all, err = s.readChannel(prefix); !command.Denied(err) {
				break
			}
		}
		s.succeeded(err, client.CodeNoChannel)
		// Several releases may have the same content, so try first those that have a role.
		names := []string{s.pinnedRelease, s.channel.Stable, s.rollout().Release, s.channel.Previous}
		for _, r := range slices.Backward(all) {
			if s.channelName != "" && releasename.ChannelOf(r.Name, r.Revision) == s.channelName {
				names = append(names, r.Name)
			}
		}
		for _, r := range all {
			if slices.Contains(names, r.Name) {
				s.releases = append(s.releases, r)
			} else {
				s.otherReleases = append(s.otherReleases, r)
			}
		}
		slices.SortFunc(s.releases, func(a, b client.Release) int {
			return slices.Index(names, a.Name) - slices.Index(names, b.Name)
		})
	}
	s.live = s.read(s.layersOr(s.channel.Policy.Prefixes()), client.ReadOptions{})
}

// queryPrefixes returns the prefixes under which to ask for the channel and the releases, the widest first. A caller
// who may read only a folder has to name it, unless the channel has layers.
func (s *source) queryPrefixes() []string {
	prefixes := []string{s.prefixFlag}
	if s.prefixFlag == "" && len(s.layers) > 0 {
		for i, char := range s.layers[0] {
			if char == '/' {
				prefixes = append(prefixes, s.layers[0][:i+1])
			}
		}
	}
	return prefixes
}

// readChannel reads the source's channel, if it has one, and returns the releases under a prefix.
func (s *source) readChannel(prefix string) ([]client.Release, error) {
	if s.channelName != "" {
		channel, err := s.conn.Channel(s.conn.Ctx, s.namespace, s.channelName, client.ChannelOptions{Prefix: prefix})
		if err != nil {
			return nil, err
		}
		s.channel = *channel
	}
	return s.conn.Releases(s.conn.Ctx, s.namespace, client.ReleaseOptions{Prefix: prefix})
}

// succeeded reports whether err is nil. It records any error but the expected ones.
func (s *source) succeeded(err error, expected ...error) bool {
	if !slices.ContainsFunc(expected, func(target error) bool { return errors.Is(err, target) }) {
		s.err = cmp.Or(s.err, err)
	}
	return err == nil
}

// rollout returns the channel's running or last rollout, or the zero value.
func (s *source) rollout() client.Rollout { return *cmp.Or(s.channel.Rollout, new(client.Rollout)) }

// release returns a release by its name, or the zero value.
func (s *source) release(name string) client.Release {
	for _, releases := range [][]client.Release{s.releases, s.otherReleases} {
		if at := slices.IndexFunc(releases, func(r client.Release) bool { return r.Name == name }); at >= 0 {
			return releases[at]
		}
	}
	return client.Release{}
}

func (s *source) layersOr(channelLayers []string) []string {
	if s.layers != nil {
		return s.layers
	}
	return channelLayers
}

// items returns the prefixes or the keys that the source reads in some layers, in the order of merging.
func (s *source) items(layers []string) (items []client.BatchItem) {
	for _, layer := range layers {
		if len(s.keys) == 0 {
			items = append(items, client.BatchItem{Namespace: s.namespace, Prefix: layer})
		}
		for _, key := range s.keys {
			items = append(items, client.BatchItem{Namespace: s.namespace, Key: layer + key})
		}
	}
	return items
}

// read returns a version of the keys, or nil if the store doesn't have it.
func (s *source) read(layers []string, o client.ReadOptions) *version {
	if s.err != nil {
		return nil
	}
	batch, err := s.conn.Batch(s.conn.Ctx, s.items(layers), o)
	// A release of other layers gives CodeInvalid.
	if !s.succeeded(err, client.CodePruned, client.CodeNoRelease, client.CodeInvalid) {
		return nil
	}
	v := &version{entries: map[string]client.Entry{}, layers: layers, revision: cmp.Or(o.Revision, batch.Revision)}
	for _, result := range batch.Results {
		if result.Entry != nil {
			v.entries[result.Entry.Key] = *result.Entry
		}
		for _, entry := range result.Entries {
			v.entries[entry.Key] = entry
		}
	}
	return v
}

func (s *source) readRelease(r client.Release) *version {
	v := s.read(s.layersOr(r.Prefixes()), client.ReadOptions{Release: r.Name})
	if v != nil {
		v.revision, v.release = r.Revision, r.Name
	}
	return v
}

// find returns a version that renders to some content, or nil. It tries the releases, and then history.
func (s *source) find(c content) *version {
	if v := s.findRelease(c); v != nil {
		return v
	}
	v := s.live
	for steps := 0; v != nil && steps < stepsMax; steps++ {
		if s.rendersTo(v, c) {
			return v
		}
		v, _, _ = s.stepBack(v)
	}
	return nil
}

func (s *source) findRelease(c content) *version {
	for _, r := range s.releases {
		if v := s.readRelease(r); v != nil && (r.Name == c.release || s.rendersTo(v, c)) {
			return v
		}
	}
	return nil
}

func (s *source) rendersTo(v *version, c content) bool {
	files, err := s.files(v)
	return err == nil && exportmeta.Digest(files) == c.digest
}

// layersOf returns a version's keys in the order of merging.
func (s *source) layersOf(v *version) (layers []document.Layer) {
	for _, prefix := range v.layers {
		layer := document.Layer{Prefix: prefix}
		keys := slices.Sorted(maps.Keys(v.entries))
		if len(s.keys) > 0 {
			keys = nil
			for _, key := range s.keys {
				keys = append(keys, prefix+key)
			}
		}
		for _, key := range keys {
			if e, exists := v.entries[key]; exists && strings.HasPrefix(key, prefix) {
				layer.Parts = append(layer.Parts, document.Part{Key: key, MediaType: e.Type, Value: e.Value})
			}
		}
		layers = append(layers, layer)
	}
	return layers
}

// files renders a version to the entries of a ConfigMap or Secret. The digest shows whether the operator got the same.
func (s *source) files(v *version) (map[string]string, error) {
	var w document.Workspace
	var result document.Result
	var err error
	files, layers := map[string]string{}, s.layersOf(v)
	switch {
	case len(v.entries) == 0:
		return files, nil
	case s.render.Format == "" && len(s.keys) == 0:
		parts, _, err := w.MergeWithWarnings(layers)
		for _, part := range parts {
			files[part.Key] = string(part.Value)
		}
		return files, err
	case s.render.Format == document.Tree:
		if result, err = w.RenderTree(layers, s.render); err != nil {
			return nil, err
		}
		tree, err := client.DecodeTree(result.Bytes)
		for _, file := range tree {
			files[file.Path] = string(file.Bytes)
		}
		return files, err
	case len(s.keys) > 0:
		var parts []document.Part
		for _, layer := range layers {
			parts = append(parts, layer.Parts...)
		}
		result, err = w.RenderFile(parts, s.render)
	default:
		result, err = w.RenderKeys(layers[0].Parts, document.RenderOptions{
			Prefix: layers[0].Prefix, Overlays: layers[1:], Format: s.render.Format, KeepCase: s.render.KeepCase,
		})
	}
	if err != nil || s.render.Format != document.Env {
		return map[string]string{s.fileName: string(result.Bytes)}, err
	}
	variables, err := document.ParseEnv(result.Bytes)
	for _, variable := range variables {
		files[variable.Name] = variable.Value
	}
	return files, err
}

// values returns the fields of a version. ok is false if it doesn't render, or if one of its files doesn't parse.
func (s *source) values(v *version) (values map[fieldID]string, ok bool) {
	files, err := s.files(v)
	if err != nil {
		return nil, false
	}
	return s.split(files)
}

// split divides files into their fields. A file without fields is one value. ok is false if a file doesn't parse.
func (s *source) split(files map[string]string) (values map[fieldID]string, ok bool) {
	var w document.Workspace
	values, ok = make(map[fieldID]string, len(files)), true
	for entry, text := range files {
		// The format decides how a rendered file is read, whatever its name.
		file := document.Part{Key: cmp.Or(fileNames[s.render.Format], entry), Value: []byte(text)}
		fields := map[fieldID]string{}
		reader := flatfile.Reader{NextDocument: func(flatfile.Separator) {}, Assign: func(a flatfile.Assignment) error {
			fields[fieldID{entry, a.Name}] = a.Value
			return nil
		}}
		var err error
		if s.render.Format == document.EnvFile {
			err = reader.EnvFile(file.Value)
		} else if document.FileFormat(file) != "" {
			var flat document.Result
			if flat, err = w.RenderFile([]document.Part{file}, document.FileOptions{Format: document.Properties}); err == nil {
				err = reader.Properties(flat.Bytes)
			}
		}
		if err == nil && len(fields) > 0 {
			maps.Copy(values, fields)
			continue
		}
		ok = ok && (err == nil || w.Mistake(file) == nil)
		if !utf8.ValidString(text) {
			text = fmt.Sprintf("(%d bytes, SHA-256 %.8x)", len(text), sha256.Sum256(file.Value))
		}
		values[fieldID{entry: entry}] = text
	}
	return values, ok
}
