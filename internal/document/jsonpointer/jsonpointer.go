package jsonpointer

import (
	"strconv"
	"strings"
)

var (
	escaper   = strings.NewReplacer("~", "~0", "/", "~1")
	unescaper = strings.NewReplacer("~1", "/", "~0", "~")
)

// Child returns the pointer of a member or an item. parent is the pointer of its collection.
func Child(parent, name string) string { return parent + "/" + Escape(name) }

// Escape returns a name as a step of a pointer.
func Escape(name string) string { return escaper.Replace(name) }

// Unescape returns the name in a step of a pointer.
func Unescape(step string) string { return unescaper.Replace(step) }

// ValueAt returns the part of a decoded value at a pointer, or nil.
func ValueAt(value any, pointer string) any {
	for _, token := range strings.Split(pointer, "/")[1:] {
		list, _ := value.([]any)
		object, _ := value.(map[string]any)
		value = object[Unescape(token)]
		if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(list) {
			value = list[i]
		}
	}
	return value
}
