package commits

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
)

// Commit is one step of a history.
type Commit struct {
	// Subject begins with the kind of the change: install, add, edit, delete, split, rename, launch, reorder, retire or
	// revert.
	Subject string
	Tree
}

var environmentNames = []string{"dev", "staging", "prod"}

// author makes the commits of one history.
type author struct {
	*rand.Rand
	history []Commit
	// serial makes each name and value unique.
	serial int
}

// History returns a first commit, and count further ones. The last is a revert.
func History(seed uint64, count int) []Commit {
	a := &author{Rand: rand.New(rand.NewPCG(seed, 0))}
	first := Tree{
		Environments: []string{"staging", "prod"},
		files:        map[string]fields{"base/app.yaml": a.newFields(), "prod/app.yaml": {"a": a.next("v")}},
		listsFiles:   seed%2 == 1,
	}
	a.history = []Commit{{"install", first}}
	changes := []func(*Tree) string{a.add, a.edit, a.delete, a.split, a.rename, a.launch, a.reorder, a.retire, a.revert}
	for len(a.history) <= count {
		change := pick(a, changes)
		if len(a.history) == count {
			change = a.revert
		}
		tree := a.history[len(a.history)-1].clone()
		// A change returns "" if it doesn't apply to the tree.
		if subject := change(&tree); subject != "" && tree.isValid() {
			a.history = append(a.history, Commit{subject, tree})
		}
	}
	return a.history
}

func pick[T any](a *author, items []T) T { return items[a.IntN(len(items))] }

func (a *author) next(prefix string) string {
	a.serial++
	return fmt.Sprint(prefix, a.serial)
}

func (a *author) newFields() fields { return fields{"a": a.next("v"), a.next("b"): a.next("v")} }

// add adds a file with a new name, or with the name of a file in another folder.
func (a *author) add(t *Tree) string {
	name := pick(a, []string{a.next("f") + ".yaml", path.Base(pick(a, t.paths()))})
	file := pick(a, append([]string{base}, t.Environments...)) + "/" + name
	if t.files[file] != nil {
		return ""
	}
	t.files[file] = a.newFields()
	return "add " + file
}

func (a *author) edit(t *Tree) string {
	file := pick(a, t.paths())
	edited := maps.Clone(t.files[file])
	edited[pick(a, slices.Sorted(maps.Keys(edited)))] = a.next("v")
	t.files[file] = edited
	return "edit " + file
}

func (a *author) delete(t *Tree) string {
	file := pick(a, t.paths())
	delete(t.files, file)
	return "delete " + file
}

// split moves one field into a new file. The overrides of a base's field move with it.
func (a *author) split(t *Tree) string {
	file := pick(a, t.paths())
	rest := maps.Clone(t.files[file])
	if len(rest) < 2 {
		return ""
	}
	moved, name := pick(a, slices.Sorted(maps.Keys(rest))), a.next("f")+".yaml"
	for _, other := range t.paths() {
		value, hasField := t.files[other][moved]
		isOverlay := path.Dir(file) == base && path.Base(other) == path.Base(file)
		if !hasField || (other != file && !isOverlay) {
			continue
		}
		t.files[path.Dir(other)+"/"+name] = fields{moved: value}
		rest = maps.Clone(t.files[other])
		delete(rest, moved)
		t.files[other] = rest
		if len(rest) == 0 {
			delete(t.files, other)
		}
	}
	return "split " + file
}

// rename renames a file in all folders.
func (a *author) rename(t *Tree) string {
	old, name := path.Base(pick(a, t.paths())), a.next("f")+".yaml"
	for _, file := range t.paths() {
		if path.Base(file) == old {
			t.files[path.Dir(file)+"/"+name] = t.files[file]
			delete(t.files, file)
		}
	}
	return "rename " + old
}

// launch adds an environment, with or without a folder.
func (a *author) launch(t *Tree) string {
	name := pick(a, environmentNames)
	if slices.Contains(t.Environments, name) {
		return ""
	}
	t.Environments = slices.Insert(t.Environments, a.IntN(len(t.Environments)+1), name)
	if a.IntN(2) == 0 {
		t.files[name+"/"+path.Base(pick(a, t.paths()))] = a.newFields()
	}
	return "launch " + name
}

func (a *author) reorder(t *Tree) string {
	if len(t.Environments) < 2 {
		return ""
	}
	all, i := t.Environments, a.IntN(len(t.Environments)-1)
	all[i], all[i+1] = all[i+1], all[i]
	return fmt.Sprint("reorder ", all)
}

func (a *author) retire(t *Tree) string {
	name := pick(a, t.Environments)
	t.Environments = slices.DeleteFunc(t.Environments, func(other string) bool { return other == name })
	maps.DeleteFunc(t.files, func(file string, _ fields) bool { return path.Dir(file) == name })
	return "retire " + name
}

// revert takes back any earlier commit, unless it conflicts: a later commit has changed the same list of environments,
// or a file of the same name in any folder. The last commit never conflicts.
func (a *author) revert(t *Tree) string {
	if len(a.history) < 2 {
		return ""
	}
	n := 1 + a.IntN(len(a.history)-1)
	before, after := a.history[n-1].Tree, a.history[n].Tree
	if !slices.Equal(before.Environments, after.Environments) {
		if !slices.Equal(t.Environments, after.Environments) {
			return ""
		}
		t.Environments = before.Environments
	}
	later := changedPaths(after, *t)
	for _, file := range changedPaths(before, after) {
		if slices.ContainsFunc(later, func(other string) bool { return path.Base(other) == path.Base(file) }) {
			return ""
		}
		delete(t.files, file)
		if content := before.files[file]; content != nil {
			t.files[file] = content
		}
	}
	return fmt.Sprintf("revert %d (%s)", n, a.history[n].Subject)
}

func changedPaths(a, b Tree) []string {
	return slices.DeleteFunc(append(a.paths(), b.paths()...), func(file string) bool {
		return maps.Equal(a.files[file], b.files[file])
	})
}
