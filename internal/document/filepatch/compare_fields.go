package filepatch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/listmatch"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// This file compares two trees of JSON, field by field. A nil node is an absent field.

// itemNameBytes is the length of the longest name by which a difference identifies a list item.
const itemNameBytes = 80

// FieldDifference is a field that differs. A side is nil if it lacks the field.
type FieldDifference struct {
	// Field is a JSON pointer.
	Field  string          `json:"field"`
	Before json.RawMessage `json:"before,omitempty"`
	After  json.RawMessage `json:"after,omitempty"`
	// Item is the name or ID of the list item that holds the field.
	Item string `json:"item,omitempty"`
	// BeforeText and AfterText are set if the values are equal in JSON, but not to every program, such as no and
	// "no" in YAML.
	BeforeText string `json:"beforeText,omitempty"`
	AfterText  string `json:"afterText,omitempty"`
	// Note replaces the values. It describes a change of order or of encoding.
	Note string `json:"note,omitempty"`
}

// ChangedFields returns the sorted JSON pointers of the scalars and lists that differ between two JSON renders. It
// doesn't look into a list. An empty text stands for a missing file.
func ChangedFields(before, after []byte) (pointers []string, _ error) {
	old, oldErr := parseJSON(string(before))
	next, nextErr := parseJSON(string(after))
	if err := errors.Join(oldErr, nextErr); err != nil {
		return nil, err
	}
	comparison := &fieldComparison{keepsListsWhole: true}
	comparison.compare("", "", cmp.Or(old...), cmp.Or(next...))
	isScalarOrList := func(value json.RawMessage) bool { return len(value) > 0 && value[0] != '{' }
	for _, field := range comparison.fields {
		if isScalarOrList(field.Before) || isScalarOrList(field.After) {
			pointers = append(pointers, field.Field)
		}
	}
	slices.Sort(pointers)
	return pointers, nil
}

// fieldComparison collects the differences between two trees.
type fieldComparison struct {
	fields          []FieldDifference
	isDotenv        bool
	keepsListsWhole bool
	// hasOrderNote is set once the order of an object's members is reported. One such note is enough for a file.
	hasOrderNote bool
}

// compare adds the differences between two values. item is the name of the list item that holds them, if it has one.
func (c *fieldComparison) compare(pointer, item string, old, next *node) {
	areRootObjects := pointer == "" && old.is(kindObject) && next.is(kindObject)
	switch {
	case old.is(kindList) && next.is(kindList) && !c.keepsListsWhole:
		c.compareItems(pointer, item, old, next)
	case areRootObjects, old.hasMembers() && next.hasMembers():
		c.compareMembers(pointer, item, old, next)
	// An object that only one side has is listed field by field.
	case old.hasMembers():
		c.compareMembers(pointer, item, old, &node{})
		c.compareWhole(pointer, item, nil, next)
	case next.hasMembers():
		c.compareWhole(pointer, item, old, nil)
		c.compareMembers(pointer, item, &node{}, next)
	default:
		c.compareWhole(pointer, item, old, next)
	}
}

// compareWhole adds one difference, unless two values are equal.
func (c *fieldComparison) compareWhole(pointer, item string, old, next *node) {
	isEqual := equalValues(old, next)
	if isEqual && (old == nil || old.spelling == next.spelling) {
		return
	}
	field := FieldDifference{Field: pointer, Item: item, Before: old.encode(), After: next.encode()}
	if isEqual {
		field.BeforeText, field.AfterText = old.writtenForm(c.isDotenv), next.writtenForm(c.isDotenv)
	}
	c.fields = append(c.fields, field)
}

func (c *fieldComparison) compareMembers(pointer, item string, old, next *node) {
	var names []string
	for _, member := range slices.Concat(old.entries, next.entries) {
		names = append(names, member.name)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		c.compare(jsonpointer.Child(pointer, name), item, old.member(name), next.member(name))
	}
	if !c.hasOrderNote && !slices.Equal(old.namesAlsoIn(next), next.namesAlsoIn(old)) {
		c.hasOrderNote = true
		c.fields = append(c.fields, FieldDifference{Field: pointer, Item: item, Note: "the fields have another order"})
	}
}

// compareItems names a removed item by its old index, and any other item by its new index.
func (c *fieldComparison) compareItems(pointer, item string, old, next *node) {
	itemPointer := func(index int) string { return jsonpointer.Child(pointer, strconv.Itoa(index)) }
	oldItems, nextItems := old.describeItems((*node).shownName), next.describeItems((*node).shownName)
	for _, pair := range listmatch.Match(oldItems, nextItems) {
		if pair.New == listmatch.Absent {
			c.compareWhole(itemPointer(pair.Old), item, old.entries[pair.Old].value, nil)
			continue
		}
		value := next.entries[pair.New].value
		if pair.Old == listmatch.Absent {
			c.compareWhole(itemPointer(pair.New), item, nil, value)
			continue
		}
		name := cmp.Or(nextItems[pair.New].Name, item)
		if pair.Moved {
			note := "moved from " + itemPointer(pair.Old)
			c.fields = append(c.fields, FieldDifference{Field: itemPointer(pair.New), Item: name, Note: note})
		}
		c.compare(itemPointer(pair.New), name, old.entries[pair.Old].value, value)
	}
}

func (n *node) is(k kind) bool { return n != nil && n.kind == k }

func (n *node) hasMembers() bool { return n.is(kindObject) && !n.isEmpty() }

// namesAlsoIn returns the names of the members that other has too, in order.
func (n *node) namesAlsoIn(other *node) (names []string) {
	for _, member := range n.entries {
		if other.member(member.name) != nil {
			names = append(names, member.name)
		}
	}
	return names
}

// shownName returns the short name or ID by which a difference calls a list item, or "".
func (n *node) shownName() string {
	for _, field := range listmatch.NameFields {
		member := n.member(field)
		if member == nil || member.isCollection() {
			continue
		}
		if name := strings.Trim(string(member.encode()), `"`); len(name) <= itemNameBytes {
			return name
		}
	}
	return ""
}

// writtenForm returns a scalar's spelling, or else its JSON. A variable without a spelling is unquoted.
func (n *node) writtenForm(isVariable bool) string {
	if n.kind == kindString && isVariable {
		return cmp.Or(n.spelling, n.text, "(empty)")
	}
	return cmp.Or(n.spelling, string(n.encode()))
}

// encode returns the value as compact JSON with sorted members, or nil for an absent field.
func (n *node) encode() json.RawMessage {
	if n == nil {
		return nil
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(n.encodable()) // Parsed JSON always encodes.
	return bytes.TrimSpace(text.Bytes())
}

// encodable returns the value in a form that encoding/json writes.
func (n *node) encodable() any {
	switch n.kind {
	case kindString:
		return n.text
	case kindLiteral:
		return json.RawMessage(n.text)
	case kindList:
		items := make([]any, len(n.entries))
		for i, item := range n.entries {
			items[i] = item.value.encodable()
		}
		return items
	case kindObject:
		members := make(map[string]any, len(n.entries))
		for _, member := range n.entries {
			members[member.name] = member.value.encodable()
		}
		return members
	}
	return nil
}
