package explain

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/contract/writereason"
	"github.com/conclave-dev/conclave/internal/document"
)

// traceImports sets Imported in the fields that come from an imported key of a version.
func (sec *section) traceImports(v *version, fields []*field) {
	byKey := map[string][]*field{}
	for _, f := range fields {
		// Where the search for a field's change gave up, the key's last write would cost another request.
		if f.Change != nil && strings.HasPrefix(v.entries[f.Key].Author, remedy.ConfigSetAuthor) {
			byKey[f.Key] = append(byKey[f.Key], f)
		}
	}
	open := func(namespace, channel string, keys ...string) *source {
		s := &source{namespace: namespace, channelName: channel, keys: keys}
		s.render.Format = document.Tree
		s.open(sec.source.conn)
		if s.err != nil {
			sec.addNote("The source of an import, channel %s/%s, can't be read: %s", namespace, channel, command.Message(s.err))
		}
		return s
	}
	channels := map[writereason.Source]*source{}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		entry, name := v.entries[key], path.Base(key)
		write := sec.source.changeAt(key, entry.Revision, entry.Author)
		// One write may have the ConfigSet's own keys and several imports. The source has a file with the same bytes.
		origins, _ := writereason.Imports(write.Reason)
		for _, origin := range origins {
			if channels[origin] == nil {
				channels[origin] = open(origin.Namespace, origin.Channel)
			}
			live := cmp.Or(channels[origin].live, new(version))
			if !slices.ContainsFunc(live.layers, func(layer string) bool { return live.entries[layer+name].Version > 0 }) {
				continue
			}
			from := open(origin.Namespace, origin.Channel, name)
			digest := exportmeta.Digest(map[string]string{name: string(entry.Value)})
			if imported := from.find(content{digest: digest}); imported != nil {
				sec.linkImport(from, imported, write, byKey[key])
			}
		}
	}
}

// linkImport finds the fields of an imported key in a version of its source. write is the key's last write.
func (sec *section) linkImport(from *source, imported *version, write *change, fields []*field) {
	originals, _ := from.describe(imported, func(fieldID) bool { return true }, false)
	byPath := map[string]*field{}
	for _, f := range originals {
		byPath[normalize(f.id.path)] = f
	}
	for _, f := range fields {
		// The render may have put the key's name before the path, so try ever shorter ends of the name.
		name := normalize(cmp.Or(f.id.path, f.id.entry))
		for byPath[name] == nil && name != "" {
			_, name, _ = strings.Cut(name, "_")
		}
		original := byPath[name]
		if original == nil {
			continue
		}
		f.Imported = &field{
			Name: cmp.Or(original.id.path, original.id.entry), Namespace: from.namespace, Key: original.Key,
			Change: original.Change, Unknown: original.Unknown,
		}
		// An import may also return to an older value, which no revert of that value's change would take back.
		isSameChange := f.Change == write && f.Was != nil && original.Was != nil && *f.Was == *original.Was
		if isSameChange && !slices.Contains(write.origins, original.Change) {
			write.origins = append(write.origins, original.Change)
		}
	}
	stored, _ := from.values(cmp.Or(from.live, imported))
	if taken, _ := from.values(imported); !maps.Equal(stored, taken) {
		sec.addNote("%s has changed again in channel %s/%s. kubectl get configsets -o wide shows the import's state.",
			from.keys[0], from.namespace, from.channelName)
	}
}

func (sec *section) addNote(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(sec.Notes, note) {
		sec.Notes = append(sec.Notes, note)
	}
}
