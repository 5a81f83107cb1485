package document

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document/internal/threeway"
)

// pairing says which items of two versions of a list are the same item.
type pairing struct {
	old, updated []*node
	// next has the position in updated of each old item, and previous the reverse.
	next, previous []int
	// doubtful marks an old item that can't be told from an equal one.
	doubtful []bool
}

// pairItems pairs items by their content, then by their name, and then by their marks.
// An item without a partner was added or removed, or changed beyond recognition.
func pairItems(old, updated []*node) *pairing {
	p := &pairing{
		old:      old,
		updated:  updated,
		next:     slices.Repeat([]int{threeway.NoMatch}, len(old)),
		previous: slices.Repeat([]int{threeway.NoMatch}, len(updated)),
		doubtful: make([]bool, len(old)),
	}
	p.pairByContent()
	if slices.Contains(p.next, threeway.NoMatch) && slices.Contains(p.previous, threeway.NoMatch) {
		names, namesNow := describeEach(old, nameOf), describeEach(updated, nameOf)
		p.pairByName(names, namesNow)
		p.pairByMarks(names, namesNow)
	}
	return p
}

// pair pairs two items, unless one of them has a partner.
func (p *pairing) pair(i, j int) {
	if p.next[i] == threeway.NoMatch && p.previous[j] == threeway.NoMatch {
		p.next[i] = j
		p.previous[j] = i
	}
}

func (p *pairing) pairByContent() {
	old, updated := describeEach(p.old, digestOf), describeEach(p.updated, digestOf)
	for i, j := range threeway.Align(old, updated) {
		if j != threeway.NoMatch {
			p.pair(i, j)
		}
	}
	free := map[string][]int{}
	for _, j := range unpaired(p.previous) {
		free[updated[j]] = append(free[updated[j]], j)
	}
	for _, i := range unpaired(p.next) {
		if moved := free[old[i]]; len(moved) > 0 {
			p.pair(i, moved[0])
			free[old[i]] = moved[1:]
		}
	}
	// Only their neighbours tell equal items apart, as the two 2s in [--min, 2, --max, 2].
	before, after := threeway.PositionsOf(old), threeway.PositionsOf(updated)
	for i, digest := range old {
		copies, copiesNow := len(before[digest]), len(after[digest])
		hasTwin := copies > 1 || copiesNow > 1
		p.doubtful[i] = hasTwin && (copies != copiesNow || !p.followsSameItem(i))
	}
}

// followsSameItem reports whether an old item and its partner surely follow the same item.
func (p *pairing) followsSameItem(i int) bool {
	if i == 0 {
		return p.next[i] == 0
	}
	return p.next[i-1] != threeway.NoMatch && !p.doubtful[i-1] && p.next[i] == p.next[i-1]+1
}

func (p *pairing) pairByName(names, namesNow []string) {
	before, after := threeway.PositionsOf(names), threeway.PositionsOf(namesNow)
	for i, name := range names {
		if name != "" && len(before[name]) == 1 && len(after[name]) == 1 {
			p.pair(i, after[name][0])
		}
	}
}

// pairByMarks pairs an item with the one that has its marks.
func (p *pairing) pairByMarks(names, namesNow []string) {
	before, after := indexValues(p.old), indexValues(p.updated)
	for _, i := range unpaired(p.next) {
		marks := before.marksOf(p.old[i])
		at := slices.IndexFunc(marks, func(mark fieldValue) bool { return len(after[mark]) == 1 })
		if at < 0 {
			continue
		}
		j := after[marks[at]][0]
		if after.bears(j, marks) && names[i] == namesNow[j] {
			p.pair(i, j)
		}
	}
}

// reorders reports whether two paired items have changed their order.
func (p *pairing) reorders() bool {
	return !slices.IsSorted(slices.DeleteFunc(slices.Clone(p.next), func(j int) bool { return j == threeway.NoMatch }))
}

func describeEach(items []*node, describe func(*node) string) []string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = describe(item)
	}
	return texts
}

// digestOf returns a short text that is equal for nodes with the same value.
func digestOf(n *node) string {
	sum := fmt.Appendf(nil, "%d %q %q", n.kind, n.tag, n.text)
	if n.kind == kindObject {
		members := n.members()
		for _, name := range slices.Sorted(maps.Keys(members)) {
			sum = fmt.Appendf(sum, "%q%s", name, digestOf(members[name]))
		}
	} else {
		for _, item := range n.children {
			sum = append(sum, digestOf(item)...)
		}
	}
	digest := sha256.Sum256(sum)
	return string(digest[:])
}

var (
	// namingField matches the fields that name an item by convention.
	namingField = regexp.MustCompile(`^(?i:name|id|key)$`)
	// leadingName matches those that do so if they come first, such as job_name and userId.
	leadingName = regexp.MustCompile(`(?i:[_-](?:name|id))$|[a-z](?:Name|Id|ID)$`)
	// scopingField matches those that tell two items of one name apart.
	scopingField = regexp.MustCompile(`^(?i:kind|namespace)$`)
)

// nameOf returns the fields that name an item as one text, or "" if it has none.
// The name of a file's document includes its Spring profile, so even a plain document has one.
func nameOf(item *node) string {
	if item.kind != kindObject {
		return ""
	}
	fields := item.children
	if metadata := item.member("metadata"); metadata != nil && metadata.kind == kindObject {
		fields = slices.Concat(fields, metadata.children)
	}
	var names, scopes []string
	for i, field := range fields {
		switch {
		case field.kind >= kindList:
		case namingField.MatchString(field.name), i == 0 && leadingName.MatchString(field.name):
			names = append(names, fmt.Sprintf("%q=%q", field.name, field.text))
		case scopingField.MatchString(field.name):
			scopes = append(scopes, fmt.Sprintf("%q=%q", field.name, field.text))
		}
	}
	if item.from != nil && item.from.root == item {
		profiles := slices.DeleteFunc(item.from.conditions(), func(n *node) bool { return n.kind == kindObject })
		names = append(names, fmt.Sprintf("profiles=%q", describeEach(profiles, digestOf)))
	}
	if len(names) == 0 {
		return ""
	}
	names = append(names, scopes...)
	slices.Sort(names)
	return strings.Join(names, ",")
}

// fieldValue is a text or number in an item, outside its lists.
type fieldValue struct {
	path, text string
	number     bool
	// anyText makes it stand for the field, whatever its value.
	anyText bool
}

func (v fieldValue) field() fieldValue { return fieldValue{path: v.path, anyText: true} }

// valueIndex has the ascending positions of the items that have a value.
type valueIndex map[fieldValue][]int

func indexValues(items []*node) valueIndex {
	index := valueIndex{}
	for i, item := range items {
		for _, value := range appendValues(nil, "", item) {
			index.add(i, value)
			index.add(i, value.field())
		}
	}
	return index
}

// appendValues goes by the text, because properties and variables have no types.
func appendValues(values []fieldValue, path string, object *node) []fieldValue {
	if object.kind != kindObject {
		return values
	}
	for _, member := range object.children {
		isSwitch := member.text == "true" || member.text == "false"
		switch {
		case member.kind == kindObject:
			values = appendValues(values, memberPath(path, member.name), member)
		case member.kind != kindList && member.kind != kindNull && !isSwitch:
			number := member.kind == kindNumber || jsonNumber.MatchString(member.text)
			values = append(values, fieldValue{path: memberPath(path, member.name), text: member.text, number: number})
		}
	}
	return values
}

// marksOf returns what sets an item of the index apart: the texts that no other item has in
// the same field. If there are none, it returns such numbers.
func (x valueIndex) marksOf(item *node) []fieldValue {
	var texts, numbers []fieldValue
	for _, value := range appendValues(nil, "", item) {
		switch {
		case len(x[value]) > 1:
		case value.number:
			numbers = append(numbers, value)
		default:
			texts = append(texts, value)
		}
	}
	if len(texts) > 0 {
		return texts
	}
	return numbers
}

// bears reports whether an item has most of the marks, and lacks the fields of the rest.
// Any mark may be what identifies an item, so another value in its field rules the item out.
func (x valueIndex) bears(position int, marks []fieldValue) bool {
	shared := 0
	for _, mark := range marks {
		if x.has(position, mark) {
			shared++
		} else if x.has(position, mark.field()) {
			return false
		}
	}
	return 2*shared > len(marks)
}

func (x valueIndex) add(position int, value fieldValue) {
	if !x.has(position, value) {
		x[value] = append(x[value], position)
	}
}

func (x valueIndex) has(position int, value fieldValue) bool {
	_, found := slices.BinarySearch(x[value], position)
	return found
}
