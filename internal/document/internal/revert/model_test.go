package revert_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// This model knows which item is which. It writes and reads files without the package's code.

// A modelItem has its identity under "id". No two items of a history share one.
type modelItem map[string]string

// modelValues are few, so that items look alike.
var modelValues = map[string][]string{
	"enabled": {"true", "false"},
	"weight":  {"1", "2", "3"},
	"zone":    {"east", "west", "north"},
}

// A listLayout is one way to write a list.
type listLayout struct {
	// syntax is a file's extension, or "template" for YAML that doesn't parse.
	syntax string
	// idField is the name that the file gives to an item's identity.
	idField string
	// fields has the order of an item's fields. If it has only "id", items are plain texts.
	fields []string
}

func (l listLayout) key() string { return "app." + strings.Replace(l.syntax, "template", "yaml", 1) }

const templateLine = "{{- include \"head\" . }}\n"

func (l listLayout) write(items []modelItem) []byte {
	var blocks []string
	for i, item := range items {
		blocks = append(blocks, l.writeItem(i, item))
	}
	switch l.syntax {
	case "json":
		return []byte("{\n  \"flags\": [\n" + strings.Join(blocks, ",\n") + "\n  ]\n}\n")
	case "yaml":
		return []byte("flags:\n" + strings.Join(blocks, ""))
	case "template":
		return []byte(templateLine + "flags:\n" + strings.Join(blocks, ""))
	}
	return []byte(strings.Join(blocks, ""))
}

func (l listLayout) writeItem(position int, item modelItem) string {
	var lines []string
	for _, field := range l.fields {
		name, value := strings.Replace(field, "id", l.idField, 1), item[field]
		quoted := value
		if field == "id" || field == "zone" {
			quoted = `"` + value + `"`
		}
		lines = append(lines, map[string]string{
			"json":       fmt.Sprintf("      %q: %s", name, quoted),
			"yaml":       name + ": " + value,
			"template":   name + ": " + value,
			"toml":       name + " = " + quoted,
			"properties": fmt.Sprintf("flags[%d].%s=%s", position, name, value),
			"env":        fmt.Sprintf("FLAGS_%d_%s=%s", position, strings.ToUpper(name), value),
		}[l.syntax])
	}
	isYAML := l.syntax == "yaml" || l.syntax == "template"
	switch {
	case isYAML && len(l.fields) == 1:
		return "  - " + item["id"] + "\n"
	case isYAML:
		return "  - " + strings.Join(lines, "\n    ") + "\n"
	case l.syntax == "json" && len(l.fields) == 1:
		return `    "` + item["id"] + `"`
	case l.syntax == "json":
		return "    {\n" + strings.Join(lines, ",\n") + "\n    }"
	case l.syntax == "toml":
		return "[[flags]]\n" + strings.Join(lines, "\n") + "\n\n"
	}
	return strings.Join(lines, "\n") + "\n"
}

func (l listLayout) read(text []byte) (items []modelItem, err error) {
	var file struct{ Flags []any }
	switch l.syntax {
	case "json":
		err = json.Unmarshal(text, &file)
	case "yaml", "template":
		err = yaml.Unmarshal([]byte(strings.TrimPrefix(string(text), templateLine)), &file)
	case "toml":
		err = toml.Unmarshal(text, &file)
	default:
		file.Flags = readNumbered(string(text))
	}
	for _, written := range file.Flags {
		fields, isObject := written.(map[string]any)
		if !isObject {
			fields = map[string]any{l.idField: written}
		}
		item := modelItem{}
		for name, value := range fields {
			item[strings.Replace(name, l.idField, "id", 1)] = fmt.Sprint(value)
		}
		items = append(items, item)
	}
	return items, err
}

// readNumbered reads lines such as flags[0].zone=east and FLAGS_0_ZONE=east, in the order of their numbers.
func readNumbered(text string) (items []any) {
	byNumber := map[string]map[string]any{}
	for line := range strings.Lines(strings.ToLower(text)) {
		words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune("[]._=\n", r) })
		number := fmt.Sprintf("%3s", words[1])
		if byNumber[number] == nil {
			byNumber[number] = map[string]any{}
		}
		byNumber[number][words[2]] = words[3]
	}
	for _, number := range slices.Sorted(maps.Keys(byNumber)) {
		items = append(items, byNumber[number])
	}
	return items
}

// A listHistory makes the versions of one list.
type listHistory struct {
	*rand.Rand
	layout listLayout
	after  int
}

func newListHistory(seed int) *listHistory {
	h := &listHistory{Rand: rand.New(rand.NewPCG(7, uint64(seed)))}
	h.layout = listLayout{
		syntax:  []string{"json", "yaml", "toml", "properties", "env", "template"}[seed%6],
		idField: []string{"name", "host"}[h.IntN(2)],
		fields:  []string{"id", "zone", "enabled", "weight"}[:1+h.IntN(4)],
	}
	h.Shuffle(len(h.layout.fields), func(i, j int) {
		h.layout.fields[i], h.layout.fields[j] = h.layout.fields[j], h.layout.fields[i]
	})
	return h
}

func (h *listHistory) newItem() modelItem {
	h.after++
	item := modelItem{"id": fmt.Sprintf("%c%d", 'a'+h.IntN(26), h.after)}
	for _, field := range h.layout.fields {
		if values := modelValues[field]; values != nil {
			item[field] = values[h.IntN(len(values))]
		}
	}
	return item
}

// change returns the list after one step: it sorts, grows or shrinks it, or replaces or edits an item.
func (h *listHistory) change(items []modelItem) []modelItem {
	items = slices.Clone(items)
	at := h.IntN(len(items))
	switch step := h.IntN(8); {
	case step == 0:
		field := h.layout.fields[h.IntN(len(h.layout.fields))]
		slices.SortStableFunc(items, func(a, b modelItem) int { return strings.Compare(a[field], b[field]) })
	case step <= 2:
		items = slices.Insert(items, h.IntN(len(items)+1), h.newItem())
	case step == 3 && len(items) > 1:
		items = slices.Delete(items, at, at+1)
	case step == 4:
		items[at] = h.newItem()
	default:
		field := h.layout.fields[h.IntN(len(h.layout.fields))]
		if values := modelValues[field]; values != nil {
			items[at] = maps.Clone(items[at])
			items[at][field] = values[(slices.Index(values, items[at][field])+1)%len(values)]
		}
	}
	return items
}

// changes returns a different list, after up to maxSteps random steps.
func (h *listHistory) changes(items []modelItem, maxSteps int) []modelItem {
	for {
		changed := items
		for range 1 + h.IntN(maxSteps) {
			changed = h.change(changed)
		}
		if !slices.EqualFunc(items, changed, maps.Equal) {
			return changed
		}
	}
}

func byIdentity(items []modelItem) map[string]modelItem {
	index := map[string]modelItem{}
	for _, item := range items {
		index[item["id"]] = item
	}
	return index
}

// orderOf returns the identities of the items that all other lists have too.
func orderOf(items []modelItem, others ...map[string]modelItem) (ids []string) {
	for _, item := range items {
		if !slices.ContainsFunc(others, func(other map[string]modelItem) bool { return other[item["id"]] == nil }) {
			ids = append(ids, item["id"])
		}
	}
	return ids
}

// checkRevert returns what is wrong with the result of a revert, or "".
func checkRevert(beforeList, afterList, currentList, gotList []modelItem) string {
	before, after, current, got :=
		byIdentity(beforeList), byIdentity(afterList), byIdentity(currentList), byIdentity(gotList)
	if len(got) != len(gotList) {
		return "an item appears twice"
	}
	for id := range byIdentity(slices.Concat(beforeList, afterList, currentList, gotList)) {
		want := maps.Clone(current[id])
		switch {
		case maps.Equal(before[id], after[id]):
			if !maps.Equal(got[id], want) {
				return "it changed " + id + ", which the revision didn't touch"
			}
		case before[id] == nil || after[id] == nil:
			want = before[id]
		case want != nil:
			for field, value := range before[id] {
				if after[id][field] != value {
					want[field] = value
				}
			}
		}
		if !maps.Equal(got[id], want) {
			return fmt.Sprintf("%s is %v, want %v", id, got[id], want)
		}
	}
	keptOrder := slices.Equal(orderOf(beforeList, after), orderOf(afterList, before))
	if keptOrder && !slices.Equal(orderOf(gotList, current), orderOf(currentList, got)) {
		return "it changed an order that the revision didn't touch"
	}
	keptSince := slices.Equal(orderOf(currentList, after), orderOf(afterList, current))
	if keptSince && !slices.Equal(orderOf(gotList, before), orderOf(beforeList, got)) {
		return "it didn't restore the order"
	}
	return ""
}

func TestARevertChangesNoItemThatItsRevisionDidNotTouch(t *testing.T) {
	histories := tier.Size(600, 30_000)
	merged := map[string]int{}
	for seed := range histories {
		h := newListHistory(seed)
		var before []modelItem
		for range 1 + h.IntN(7) {
			before = append(before, h.newItem())
		}
		after := h.changes(before, 2)
		current := h.changes(after, 3)
		part := func(items []modelItem) document.Part {
			return document.Part{Key: h.layout.key(), Value: h.layout.write(items)}
		}
		result, err := new(document.Workspace).MergeRevert(part(before), part(after), part(current))
		if err != nil {
			continue
		}
		merged[h.layout.syntax]++
		got, err := h.layout.read(result.Value)
		if fault := checkRevert(before, after, current, got); fault != "" || err != nil {
			t.Errorf("history %d of %s: %s (%v)\nbefore\n%s\nafter\n%s\ncurrent\n%s\ngot\n%s",
				seed, h.layout.syntax, fault, err, part(before).Value, part(after).Value, part(current).Value, result.Value)
		}
	}
	t.Logf("of %d histories of each syntax, these merged: %v", histories/6, merged)
	// Many histories truly conflict. These floors keep a revert that refuses everything from passing.
	for syntax, percent := range map[string]int{
		"json": 50, "yaml": 50, "toml": 50, "properties": 15, "env": 15, "template": 15,
	} {
		if merged[syntax]*100 < percent*histories/6 {
			t.Errorf("fewer than %d %% of the histories of %s merged", percent, syntax)
		}
	}
}
