package revert

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/threeway"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// To undo one revision of a list, a revert must find the revision's items in the current list. Their positions
// may have changed, so this file matches items by their content. It compares two versions, left and right. i
// indexes the left list, and j the right one.

// pairing says which items of two versions of a list are the same item.
type pairing struct {
	left, right []*tree.Node
	// toRight maps the index of each left item to its index in right, and toLeft is the reverse. An item without
	// a partner has threeway.NoMatch.
	toRight, toLeft []int
	// ambiguous marks a left item that has duplicates, and whose partner is therefore uncertain.
	ambiguous []bool
}

// pairItems pairs items by their content, then by their name, and then by field values that no other item has.
// An item without a partner was added or removed, or changed beyond recognition.
func pairItems(left, right []*tree.Node) *pairing {
	p := &pairing{
		left:      left,
		right:     right,
		toRight:   slices.Repeat([]int{threeway.NoMatch}, len(left)),
		toLeft:    slices.Repeat([]int{threeway.NoMatch}, len(right)),
		ambiguous: make([]bool, len(left)),
	}
	p.pairByContent()
	if slices.Contains(p.toRight, threeway.NoMatch) && slices.Contains(p.toLeft, threeway.NoMatch) {
		names, rightNames := describeEach(left, nameOf), describeEach(right, nameOf)
		p.pairByName(names, rightNames)
		p.pairByUniqueValues(names, rightNames)
	}
	return p
}

// pair pairs two items, unless one of them has a partner.
func (p *pairing) pair(i, j int) {
	if p.toRight[i] == threeway.NoMatch && p.toLeft[j] == threeway.NoMatch {
		p.toRight[i] = j
		p.toLeft[j] = i
	}
}

// pairByContent pairs equal items: first the items that kept their order, and then the items that moved.
func (p *pairing) pairByContent() {
	left, right := describeEach(p.left, digestOf), describeEach(p.right, digestOf)
	for i, j := range threeway.Align(left, right) {
		if j != threeway.NoMatch {
			p.pair(i, j)
		}
	}
	// free lists, by digest, the right items that still have no partner.
	free := map[string][]int{}
	for _, j := range unpaired(p.toLeft) {
		free[right[j]] = append(free[right[j]], j)
	}
	for _, i := range unpaired(p.toRight) {
		if moved := free[left[i]]; len(moved) > 0 {
			p.pair(i, moved[0])
			free[left[i]] = moved[1:]
		}
	}
	// Only their neighbours distinguish equal items, such as the two 2s in [--min, 2, --max, 2]. The partner of
	// such an item is therefore certain only if the number of equal items is unchanged, and the item still
	// follows the same neighbour.
	inLeft, inRight := threeway.PositionsOf(left), threeway.PositionsOf(right)
	for i, digest := range left {
		leftCopies, rightCopies := len(inLeft[digest]), len(inRight[digest])
		hasDuplicate := leftCopies > 1 || rightCopies > 1
		p.ambiguous[i] = hasDuplicate && (leftCopies != rightCopies || !p.followsSameItem(i))
	}
}

// followsSameItem reports whether a left item and its partner both come first, or have predecessors that are
// unambiguously paired.
func (p *pairing) followsSameItem(i int) bool {
	if i == 0 {
		return p.toRight[i] == 0
	}
	previousPartner := p.toRight[i-1]
	if previousPartner == threeway.NoMatch || p.ambiguous[i-1] {
		return false
	}
	return p.toRight[i] == previousPartner+1
}

// pairByName pairs the items whose name occurs exactly once in each version.
func (p *pairing) pairByName(names, rightNames []string) {
	inLeft, inRight := threeway.PositionsOf(names), threeway.PositionsOf(rightNames)
	for i, name := range names {
		if name != "" && len(inLeft[name]) == 1 && len(inRight[name]) == 1 {
			p.pair(i, inRight[name][0])
		}
	}
}

// pairByUniqueValues pairs each remaining left item with the right item that has its unique values, unless their
// names differ. For example, {host: a, port: 1} pairs with {host: a, port: 2} if no other item has the host a.
func (p *pairing) pairByUniqueValues(names, rightNames []string) {
	inLeft, inRight := indexValues(p.left), indexValues(p.right)
	for _, i := range unpaired(p.toRight) {
		unique := inLeft.uniqueValues(p.left[i])
		// The candidate is found through the first of these values that exactly one right item has.
		at := slices.IndexFunc(unique, func(value fieldValue) bool { return len(inRight[value]) == 1 })
		if at < 0 {
			continue
		}
		j := inRight[unique[at]][0]
		if inRight.matches(j, unique) && names[i] == rightNames[j] {
			p.pair(i, j)
		}
	}
}

// reorders reports whether two paired items have changed their order.
func (p *pairing) reorders() bool {
	partners := slices.DeleteFunc(slices.Clone(p.toRight), func(j int) bool { return j == threeway.NoMatch })
	return !slices.IsSorted(partners)
}

func describeEach(items []*tree.Node, describe func(*tree.Node) string) []string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = describe(item)
	}
	return texts
}

// digestOf returns a short text that is equal for nodes with the same value.
func digestOf(n *tree.Node) string {
	sum := fmt.Appendf(nil, "%d %q %q", n.Kind, n.Tag, n.Text)
	if n.Kind == tree.KindObject {
		members := membersOf(n)
		for _, name := range slices.Sorted(maps.Keys(members)) {
			sum = fmt.Appendf(sum, "%q%s", name, digestOf(members[name]))
		}
	} else {
		for _, item := range n.Children {
			sum = append(sum, digestOf(item)...)
		}
	}
	digest := sha256.Sum256(sum)
	return string(digest[:])
}

var (
	// namingField matches the fields that name an item by convention.
	namingField = regexp.MustCompile(`^(?i:name|id|key)$`)
	// leadingName matches the fields that name an item if they come first, such as job_name and userId.
	leadingName = regexp.MustCompile(`(?i:[_-](?:name|id))$|[a-z](?:Name|Id|ID)$`)
	// scopingField matches the fields that distinguish two items with the same name.
	scopingField = regexp.MustCompile(`^(?i:kind|namespace)$`)
)

// nameOf returns the fields that name an item as one text, or "" if it has no such fields. The documents of a file are
// matched like the items of a list. A document's name includes its Spring profiles, even if it has no profile, so it
// is never "".
func nameOf(item *tree.Node) string {
	if item.Kind != tree.KindObject {
		return ""
	}
	fields := item.Children
	// A Kubernetes object has its name under metadata.
	if metadata := item.Member("metadata"); metadata != nil && metadata.Kind == tree.KindObject {
		fields = slices.Concat(fields, metadata.Children)
	}
	var names, scopes []string
	for i, field := range fields {
		switch {
		// Only a scalar can name an item.
		case field.Kind >= tree.KindList:
		case namingField.MatchString(field.Name), i == 0 && leadingName.MatchString(field.Name):
			names = append(names, fmt.Sprintf("%q=%q", field.Name, field.Text))
		case scopingField.MatchString(field.Name):
			scopes = append(scopes, fmt.Sprintf("%q=%q", field.Name, field.Text))
		}
	}
	// The item is a whole document of its file.
	if item.From != nil && item.From.Root == item {
		isObject := func(n *tree.Node) bool { return n.Kind == tree.KindObject }
		profiles := slices.DeleteFunc(item.From.AllConditions(), isObject)
		names = append(names, fmt.Sprintf("profiles=%q", describeEach(profiles, digestOf)))
	}
	if len(names) == 0 {
		return ""
	}
	names = append(names, scopes...)
	slices.Sort(names)
	return strings.Join(names, ",")
}

// fieldValue is a string or number in a list item, with its path. Values in nested lists don't count.
type fieldValue struct {
	path, text string
	number     bool
	// anyText makes the fieldValue a wildcard for any value at its path.
	anyText bool
}

func (v fieldValue) wildcard() fieldValue { return fieldValue{path: v.path, anyText: true} }

// valueIndex maps each field value to the ascending indexes of the items that have it.
type valueIndex map[fieldValue][]int

func indexValues(items []*tree.Node) valueIndex {
	index := valueIndex{}
	for i, item := range items {
		for _, value := range appendValues(nil, "", item) {
			index.add(i, value)
			index.add(i, value.wildcard())
		}
	}
	return index
}

// appendValues appends the strings and numbers of an object and its nested objects. It recognizes booleans and
// numbers by their text, because properties and variables have no types.
func appendValues(values []fieldValue, path string, object *tree.Node) []fieldValue {
	if object.Kind != tree.KindObject {
		return values
	}
	for _, member := range object.Children {
		isBool := member.Text == "true" || member.Text == "false"
		switch {
		case member.Kind == tree.KindObject:
			values = appendValues(values, tree.MemberPath(path, member.Name), member)
		case member.Kind != tree.KindList && member.Kind != tree.KindNull && !isBool:
			number := member.Kind == tree.KindNumber || tree.JSONNumber.MatchString(member.Text)
			values = append(values, fieldValue{path: tree.MemberPath(path, member.Name), text: member.Text, number: number})
		}
	}
	return values
}

// uniqueValues returns the values that identify an indexed item: the strings that no other item has in the same
// field. If there are none, it returns the unique numbers.
func (x valueIndex) uniqueValues(item *tree.Node) []fieldValue {
	var texts, numbers []fieldValue
	for _, value := range appendValues(nil, "", item) {
		switch {
		case len(x[value]) > 1:
			// Another item has this value too.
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

// matches reports whether the item at position can be the item that had the unique values. It must have more
// than half of them. It may lack the other fields, but must not have a different value in one: any of those
// fields might be the one that identifies the item.
func (x valueIndex) matches(position int, unique []fieldValue) bool {
	shared := 0
	for _, value := range unique {
		if x.has(position, value) {
			shared++
		} else if x.has(position, value.wildcard()) {
			return false
		}
	}
	return 2*shared > len(unique)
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
