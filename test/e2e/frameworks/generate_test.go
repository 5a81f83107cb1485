package frameworks

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
)

// A generator writes random configuration files from a seed.
type generator struct{ *rand.Rand }

func (d generator) chance(percent int) bool { return d.IntN(100) < percent }

func pick[T any](d generator, from ...T) T { return from[d.IntN(len(from))] }

// A setting has a name whose levels are separated by spaces, and the values that people give it.
// A value in brackets is a list, and an item with = is an object.
type setting struct {
	name   string
	values []string
}

// An entry is a setting in one file.
type entry struct {
	path  []string
	value string
}

// entries picks between minCount and maxCount settings, in the order of the catalog.
func (d generator) entries(catalog []setting, minCount, maxCount int) (entries []entry) {
	chosen := d.Perm(len(catalog))[:minCount+d.IntN(maxCount-minCount+1)]
	slices.Sort(chosen)
	for _, i := range chosen {
		entries = append(entries, entry{strings.Fields(catalog[i].name), pick(d, catalog[i].values...)})
	}
	return entries
}

// cutSection replaces all entries under the first one's top level with a value for that level.
func cutSection(entries []entry, value string) []entry {
	top := entries[0].path[0]
	return append(slices.DeleteFunc(entries, func(e entry) bool { return e.path[0] == top }), entry{[]string{top}, value})
}

func items(value string) (list []string, isList bool) {
	if !strings.HasPrefix(value, "[") {
		return nil, false
	}
	return strings.Fields(strings.Trim(value, "[]")), true
}

// groups calls visit for each first level of the entries, with its value or the entries below it.
func groups(entries []entry, visit func(name, value string, below []entry)) {
	seen := map[string]bool{}
	for _, e := range entries {
		if seen[e.path[0]] {
			continue
		}
		seen[e.path[0]] = true
		var below []entry
		for _, other := range entries {
			if other.path[0] == e.path[0] && len(other.path) > 1 {
				below = append(below, entry{other.path[1:], other.value})
			}
		}
		visit(e.path[0], e.value, below)
	}
}

func (d generator) yaml(entries []entry, indent string) (text string) {
	groups(entries, func(name, value string, below []entry) {
		if strings.ContainsAny(name, "[%") {
			name = `"` + name + `"`
		}
		if d.chance(8) {
			text += indent + "# about " + name + "\n"
		}
		switch list, isList := items(value); {
		case below != nil:
			text += indent + name + ":\n" + d.yaml(below, indent+"  ")
		case isList && (len(list) == 0 || (!strings.Contains(value, "=") && d.chance(40))):
			text += indent + name + ": [" + strings.Join(list, ", ") + "]\n"
		case isList:
			text += indent + name + ":\n"
			for _, item := range list {
				text += indent + "  - " + strings.NewReplacer("=", ": ", ",", "\n"+indent+"    ").Replace(item) + "\n"
			}
		default:
			text += strings.TrimRight(indent+name+": "+strings.ReplaceAll(value, "\n", "\n"+indent+"  "),
				" ") + pick(d, "", "", "", "", " # why") + "\n"
		}
	})
	return text
}

func (d generator) properties(entries []entry) (text string) {
	for _, e := range entries {
		name, equals := strings.Join(e.path, "."), pick(d, "=", "=", "=", "=", " = ", ": ")
		if d.chance(6) {
			text += "\n# about " + name + "\n"
		}
		list, isList := items(e.value)
		if !isList {
			text += name + equals + strings.Trim(e.value, `'"`) + "\n"
		} else if len(list) == 0 || (!strings.Contains(e.value, "=") && d.chance(50)) {
			text += name + equals + strings.Join(list, pick(d, ",", ",", ",\\\n  ")) + "\n"
			continue
		}
		for i, item := range list {
			for field := range strings.SplitSeq(item, ",") {
				text += fmt.Sprintf("%s[%d]%s%s\n",
					name, i, map[bool]string{true: ".", false: equals}[strings.Contains(field, "=")], field)
			}
		}
	}
	return text
}

var dash = regexp.MustCompile(`-[a-z]`)

func camelCase(name string) string {
	return dash.ReplaceAllStringFunc(name, func(s string) string { return strings.ToUpper(s[1:]) })
}

// dotted joins the first two levels of some entries, as in server.port: 80.
func (d generator) dotted(entries []entry, percent int, separator string) []entry {
	for i, e := range entries {
		if len(e.path) > 1 && e.path[1][0] != '[' && d.chance(percent) {
			entries[i].path = append([]string{e.path[0] + separator + e.path[1]}, e.path[2:]...)
		}
	}
	return entries
}

// windows gives some files CRLF.
func (d generator) windows(text string) string {
	if d.chance(8) {
		return strings.ReplaceAll(text, "\n", "\r\n")
	}
	return text
}
