package filepatch

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
)

// This file compares the names in a patch with those in files, to find a new field that is probably a mistake.

// nameBytesMax limits the dotted names that are compared, and with that their memory.
const nameBytesMax = 512

var (
	// itemName matches a member name such as hosts[0], and captures the name of the list.
	itemName   = regexp.MustCompile(`^([^\[]+)\[[0-9]+\]`)
	separators = strings.NewReplacer(".", "", "-", "", "_", "", " ", "")
)

// Names has the dotted names of a file's fields and of their parents, such as db and db.pool.
type Names struct {
	kinds map[string]kind
}

// NamesOf returns the names in all documents of a file, and whether it could read them.
func NamesOf(file document.Part) (_ Names, ok bool) {
	text, _, err := readText(file)
	if !Supports(file) || err != nil {
		return Names{}, false
	}
	format := document.FileFormat(file)
	names := Names{kinds: map[string]kind{}}
	if isFlat(format) {
		statements, err := readStatements(text, format)
		for _, s := range statements {
			names.add(s.Name, kindString)
		}
		return names, err == nil
	}
	roots, err := parseRoots(text, format)
	for _, root := range roots {
		names.addMembers("", root)
	}
	return names, err == nil
}

func (n Names) addMembers(prefix string, object *node) {
	if object.kind != kindObject || len(prefix) > nameBytesMax {
		return
	}
	for _, member := range object.entries {
		n.add(prefix+member.name, member.value.kind)
		n.addMembers(prefix+member.name+".", member.value)
	}
}

// add adds a name, and the parents that its dots and indexes imply.
func (n Names) add(name string, k kind) {
	if len(name) > nameBytesMax {
		return
	}
	n.kinds[name] = k
	for _, end := range nameBoundaries(name) {
		if name[end] == '[' {
			n.kinds[name[:end]] = kindList
		} else if !n.has(name[:end]) {
			n.kinds[name[:end]] = kindObject
		}
	}
}

func (n Names) has(name string) bool {
	_, found := n.kinds[name]
	return found
}

// IsList reports whether the field with a dotted name is a list.
func (n Names) IsList(name string) bool { return n.kinds[name] == kindList }

// IsObject reports whether a field holds an object.
func (n Names) IsObject(name string) bool { return n.kinds[name] == kindObject }

// Indexed returns the fields that a patch addresses by index although the file has no list or object there, such as
// hosts for {"hosts": {"0": "a"}}. In an overlay, such a patch can't change an item of the base's list.
func (n Names) Indexed(patchText []byte) []string {
	patch, err := parsePatch(patchText)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(n.indexedIn("", patch), func(name string) bool {
		return n.IsList(name) || n.IsObject(name)
	})
}

func (n Names) indexedIn(prefix string, object *node) (indexed []string) {
	if object.kind != kindObject || len(prefix) > nameBytesMax {
		return nil
	}
	isNoIndex := func(e *entry) bool { return !listIndex.MatchString(e.name) }
	for _, member := range object.entries {
		value := member.value
		if onlyRemoves(value) {
			continue
		}
		if match := itemName.FindStringSubmatch(member.name); match != nil {
			indexed = append(indexed, prefix+match[1])
		}
		if value.kind == kindObject && !value.isEmpty() && !slices.ContainsFunc(value.entries, isNoIndex) {
			indexed = append(indexed, prefix+member.name)
		}
		indexed = append(indexed, n.indexedIn(prefix+member.name+".", value)...)
	}
	return slices.Compact(indexed)
}

// onlyRemoves reports whether a value of a patch is a null, or an object with nothing but nulls below it.
func onlyRemoves(value *node) bool {
	if value.kind != kindObject || value.isEmpty() {
		return isNull(value)
	}
	return !slices.ContainsFunc(value.entries, func(e *entry) bool { return !onlyRemoves(e.value) })
}

// Added returns the names that a patch sets and the file lacks, each parent before its fields.
func (n Names) Added(patchText []byte) (added []string) {
	patch, err := parsePatch(patchText)
	if err != nil || patch.kind != kindObject {
		return nil
	}
	isListed := map[string]bool{}
	for _, c := range changesOf(nil, patch) {
		name := c.name()
		if c.isRemoval() || len(name) > nameBytesMax {
			continue
		}
		for _, end := range append(nameBoundaries(name), len(name)) {
			if part := name[:end]; !n.has(part) && !isListed[part] {
				isListed[part] = true
				added = append(added, part)
			}
		}
	}
	return added
}

// Lookalike is a new name that differs from an existing one only in case or separators.
type Lookalike struct{ New, Existing string }

// Lookalikes returns the added names that no file has, but one spells differently. It omits the fields below them.
func Lookalikes(added []string, files ...Names) (found []Lookalike) {
	existing := map[string]string{}
	for _, file := range files {
		for _, name := range slices.Sorted(maps.Keys(file.kinds)) {
			existing[relax(name)] = name
		}
	}
	isFound := map[string]bool{}
	for _, name := range added {
		other, isSimilar := existing[relax(name)]
		isKnown := slices.ContainsFunc(files, func(file Names) bool { return file.has(name) })
		isBelowFound := slices.ContainsFunc(nameBoundaries(name), func(end int) bool { return isFound[name[:end]] })
		if isSimilar && !isKnown && !isBelowFound {
			isFound[name] = true
			found = append(found, Lookalike{New: name, Existing: other})
		}
	}
	return found
}

// relax makes names equal that differ only in case or separators.
func relax(name string) string { return separators.Replace(strings.ToLower(name)) }
