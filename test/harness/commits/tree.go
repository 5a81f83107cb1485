package commits

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

const base = "base"

// Tree is a service at one commit.
type Tree struct {
	// Environments is in the order of a rollout.
	Environments []string
	// files maps a path, such as base/f1.yaml, to the file's fields. A map of fields is never changed.
	files map[string]fields
	// listsFiles is set if each export names its files in export.keys.
	listsFiles bool
}

type fields map[string]string

func (t Tree) clone() Tree {
	t.Environments, t.files = slices.Clone(t.Environments), maps.Clone(t.files)
	return t
}

func (t Tree) paths() []string { return slices.Sorted(maps.Keys(t.files)) }

// merged returns the files that an environment gets, by name.
func (t Tree) merged(environment string) map[string]fields {
	all := map[string]fields{}
	for _, folder := range []string{base, environment} {
		for file, content := range t.files {
			if name := path.Base(file); path.Dir(file) == folder {
				if all[name] == nil {
					all[name] = fields{}
				}
				maps.Copy(all[name], content)
			}
		}
	}
	return all
}

// isValid reports whether each file has an environment, and each environment as many files as export.keys allows.
func (t Tree) isValid() bool {
	for file := range t.files {
		if folder := path.Dir(file); folder != base && !slices.Contains(t.Environments, folder) {
			return false
		}
	}
	return len(t.Environments) > 0 && !slices.ContainsFunc(t.Environments, func(environment string) bool {
		count := len(t.merged(environment))
		return count == 0 || count > 8
	})
}

// Want returns the content that the pods of an environment must run, in the form of Lines.
func (t Tree) Want(environment string) string {
	texts := map[string]string{}
	for name, content := range t.merged(environment) {
		texts[name] = content.String()
	}
	return Lines(texts)
}

// Lines returns a sorted line "FILE FIELD: VALUE" for each line of some files.
func Lines(files map[string]string) string {
	var lines []string
	for name, text := range files {
		for line := range strings.Lines(text) {
			lines = append(lines, name+" "+strings.TrimSpace(line))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// String returns the fields as YAML.
func (f fields) String() (text string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		text += name + ": " + f[name] + "\n"
	}
	return text
}

// Spec returns the prefix, data and environments of the ConfigSet with a name, as YAML for a flow mapping. Each
// environment restarts the Deployment NAME-ENVIRONMENT. channel has the fields of each entry's channel.
func (t Tree) Spec(name, channel string) string {
	data := map[string]string{}
	for file, content := range t.files {
		data[file] = content.String()
	}
	text, _ := json.Marshal(data) // Strings always have a JSON form.
	var entries []string
	for _, e := range t.Environments {
		entry := fmt.Sprintf("name: %s, restart: [{kind: Deployment, name: %s-%[1]s}], channel: {%[3]s}", e, name, channel)
		if t.listsFiles {
			entry += ", export: {keys: [" + strings.Join(slices.Sorted(maps.Keys(t.merged(e))), ", ") + "]}"
		}
		entries = append(entries, "{"+entry+"}")
	}
	return fmt.Sprintf("prefix: %s/, data: %s, environments: [%s]", name, text, strings.Join(entries, ", "))
}
