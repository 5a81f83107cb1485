package document

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document/internal/threeway"
)

// listRevert undoes a revision's change to a list that has changed again since. It works on three versions:
// Before and After the revision, and Current. For example, if the revision turned [a, b] into [a, c], and
// Current is [x, a, c], the result is [x, a, b].
type listRevert struct {
	// fields reverts the content of a single item.
	fields fieldRevert
	path   string
	items  threeway.Versions[[]*node]
	// afterVsBefore and afterVsCurrent pair the same items in two versions. After is the left side of both, so
	// afterVsCurrent.toRight[i] is the index in Current of After's item i, or threeway.NoMatch.
	afterVsBefore, afterVsCurrent *pairing
	// unmoved marks the items of After that the revision neither added nor moved.
	unmoved []bool
	// kept has the reverted form of each item of Current, or nil if the revert removes or moves the item.
	kept []*node
	// restored has, by index in Before, the items that return to their old position, and nil for the others.
	restored []*node
}

// revertList returns the reverted list at path, or an error if a later change conflicts.
func (f fieldRevert) revertList(path string, v threeway.Versions[*node]) (*node, error) {
	before, after, current := v.Before.children, v.After.children, v.Current.children
	l := &listRevert{
		fields:         f,
		path:           path,
		items:          threeway.Versions[[]*node]{Before: before, After: after, Current: current},
		afterVsBefore:  pairItems(after, before),
		afterVsCurrent: pairItems(after, current),
		kept:           slices.Clone(current),
		restored:       make([]*node, len(before)),
	}
	if l.afterVsBefore.reorders() && l.afterVsCurrent.reorders() {
		return nil, fmt.Errorf("the order of %s changed again", describeField(path))
	}
	// The longest sequence of items that kept their order counts as unmoved.
	l.unmoved = threeway.InOrder(l.afterVsBefore.toRight)
	hasNewItems, err := l.restoreRemoved()
	if err != nil {
		return nil, err
	}
	for i := range after {
		if err := l.revertItem(i, hasNewItems); err != nil {
			return nil, err
		}
	}
	return v.Current.withChildren(l.arrange()), nil
}

// restoreRemoved restores the items that the revision removed, unless a later change has added them again. It
// reports whether Current has new items, which neither Before nor After has.
func (l *listRevert) restoreRemoved() (hasNewItems bool, err error) {
	// removed has indexes of Before, and added has indexes of Current. An item in both was added again.
	removed, added := unpaired(l.afterVsBefore.toLeft), unpaired(l.afterVsCurrent.toLeft)
	readded := pairItems(pick(l.items.Before, removed), pick(l.items.Current, added))
	for i, at := range removed {
		item, again := l.items.Before[at], readded.toRight[i]
		if again == threeway.NoMatch {
			l.restored[at] = item
		} else if !sameValue(item, l.items.Current[added[again]]) {
			return false, changedSince(l.itemPath(added[again]))
		}
	}
	return slices.Contains(readded.toLeft, threeway.NoMatch), nil
}

// revertItem undoes the revision's change to item i of After, and records the result in kept or restored.
func (l *listRevert) revertItem(i int, hasNewItems bool) error {
	beforeIndex, currentIndex := l.afterVsBefore.toRight[i], l.afterVsCurrent.toRight[i]
	item := threeway.Versions[*node]{After: l.items.After[i]}
	if beforeIndex != threeway.NoMatch {
		item.Before = l.items.Before[beforeIndex]
	}
	switch {
	// The revision didn't touch the item.
	case l.unmoved[i] && sameValue(item.Before, item.After):
		return nil
	// The item can't be told from its duplicates. Or it seems to be gone, but one of Current's new items might
	// be its edited form.
	case l.afterVsCurrent.ambiguous[i], currentIndex == threeway.NoMatch && hasNewItems:
		return ambiguousItem(l.path)
	case currentIndex == threeway.NoMatch && beforeIndex == threeway.NoMatch && !l.removedAny():
		return nil // A later change removed what the revision added.
	case currentIndex == threeway.NoMatch:
		return fmt.Errorf("the revision changed an item of %s that was removed since", describeField(l.path))
	}
	item.Current = l.items.Current[currentIndex]
	reverted, err := l.fields.revertValue(l.itemPath(currentIndex), item)
	if err != nil {
		return err
	}
	// An unmoved item is reverted in place, a moved item returns to its old position, and an item that the
	// revision added is dropped.
	l.kept[currentIndex] = nil
	if l.unmoved[i] {
		l.kept[currentIndex] = reverted
	} else if beforeIndex != threeway.NoMatch {
		l.restored[beforeIndex] = reverted
	}
	return nil
}

// removedAny reports whether the revision removed an item. An item that it seems to have added may then be an
// edited form of the removed item.
func (l *listRevert) removedAny() bool {
	return slices.Contains(l.afterVsBefore.toLeft, threeway.NoMatch)
}

// arrange returns the kept items in their current order, with each restored item next to its former neighbour.
func (l *listRevert) arrange() (items []*node) {
	firstGap, lastGap := l.gaps()
	// inGap[i] holds the restored items that go before item i of Current.
	inGap := make([][]*node, len(l.kept)+1)
	passed := 0 // This counts the items of After that precede the position being restored.
	for beforeIndex, item := range l.restored {
		if afterIndex := l.afterVsBefore.toLeft[beforeIndex]; afterIndex != threeway.NoMatch && l.unmoved[afterIndex] {
			passed = afterIndex + 1
		}
		if item == nil {
			continue
		}
		gap := firstGap[passed]
		// If the revision put another item at this position, the restored item takes that item's place.
		// Otherwise, laterFirst decides whether it goes after or before any items that were added here since.
		if passed < len(l.unmoved) && !l.unmoved[passed] {
			passed++
			gap = firstGap[passed]
		} else if l.fields.laterFirst {
			gap = lastGap[passed]
		}
		inGap[gap] = append(inGap[gap], item)
	}
	for i, item := range l.kept {
		items = append(items, inGap[i]...)
		if item != nil {
			items = append(items, item)
		}
	}
	return append(items, inGap[len(l.kept)]...)
}

// gaps maps each gap between the items of After to a range of gaps in Current. Gap i is the position before item
// i. If After is [a, b] and Current is [a, x, b], the gap between a and b has become two gaps: firstGap[1] is
// between a and x, and lastGap[1] between x and b. If a neighbour is gone, the nearest surviving item takes its
// role.
func (l *listRevert) gaps() (firstGap, lastGap []int) {
	count := len(l.items.After)
	firstGap, lastGap = make([]int, count+1), make([]int, count+1)
	for i, currentIndex := range l.afterVsCurrent.toRight {
		firstGap[i+1] = firstGap[i]
		if currentIndex != threeway.NoMatch {
			firstGap[i+1] = currentIndex + 1
		}
	}
	lastGap[count] = len(l.items.Current)
	for i, currentIndex := range slices.Backward(l.afterVsCurrent.toRight) {
		lastGap[i] = lastGap[i+1]
		if currentIndex != threeway.NoMatch {
			lastGap[i] = currentIndex
		}
	}
	return firstGap, lastGap
}

func (l *listRevert) itemPath(currentIndex int) string {
	return fmt.Sprintf("%s[%d]", l.path, currentIndex)
}

func ambiguousItem(list string) error {
	return fmt.Errorf("it is unclear which item of %s the revision changed", describeField(list))
}

// unpaired returns the positions that have no partner.
func unpaired(partners []int) (positions []int) {
	for i, partner := range partners {
		if partner == threeway.NoMatch {
			positions = append(positions, i)
		}
	}
	return positions
}

func pick(items []*node, positions []int) []*node {
	picked := make([]*node, len(positions))
	for i, at := range positions {
		picked[i] = items[at]
	}
	return picked
}

// Numbered names can spell a list, as in flags[0].enabled, flags.0.enabled and FLAGS_0_ENABLED. A revert treats
// them as ordinary fields and renumbers nothing. The code below checks that the result equals the revert of a
// real list.

// maxNumbersInName limits how many levels of nested lists are recognized in one name.
const maxNumbersInName = 4

// itemNumber matches a number in a name, with the brackets or separators around it.
var itemNumber = regexp.MustCompile(`\[(\d{1,9})\]\.?|(?:^|[._]+)(\d{1,9})(?:[._]+|$)`)

// numberedItems maps each item's number to an object with that item's fields.
type numberedItems map[int]*node

// numberedListsOf returns the lists that an object's names spell, by the part of the name before the number.
func numberedListsOf(object *node) map[string]numberedItems {
	lists := map[string]numberedItems{}
	for _, member := range object.children {
		at := itemNumber.FindStringIndex(member.name)
		// Only scalars count, and their kinds are below kindList.
		if at == nil || member.kind >= kindList {
			continue
		}
		prefix := member.name[:at[0]]
		number, _ := strconv.Atoi(strings.Trim(member.name[at[0]:at[1]], "[]._")) // It has at most nine digits.
		if lists[prefix] == nil {
			lists[prefix] = numberedItems{}
		}
		if lists[prefix][number] == nil {
			lists[prefix][number] = &node{kind: kindObject}
		}
		item := lists[prefix][number]
		item.children = append(item.children, &node{
			kind: member.kind,
			name: member.name[at[1]:],
			text: member.text,
			tag:  member.tag,
		})
	}
	return lists
}

// checkNumberedItems refuses an object's result that mixes two items, or leaves a gap between their numbers. For
// example, the revision changed FLAGS_0_ENABLED, and a later change inserted a new first flag. A revert by name
// would then change the wrong flag.
func (f fieldRevert) checkNumberedItems(path string, v threeway.Versions[*node], result *node) error {
	if f.numberedDepth == maxNumbersInName {
		return nil
	}
	inner := fieldRevert{numberedDepth: f.numberedDepth + 1}
	before, after, current := numberedListsOf(v.Before), numberedListsOf(v.After), numberedListsOf(v.Current)
	reverted := numberedListsOf(result)
	for _, prefix := range slices.Sorted(maps.Keys(current)) {
		// Numbers with gaps are part of a name, as in ERROR_404_PAGE, and spell no list.
		if !after[prefix].isConsecutive() || !current[prefix].isConsecutive() {
			continue
		}
		name := strings.TrimSuffix(memberPath(path, prefix), ".")
		want, err := inner.revertValue(name, threeway.Versions[*node]{
			Before: before[prefix].list(), After: after[prefix].list(), Current: current[prefix].list(),
		})
		if err != nil {
			return err
		}
		leavesGap := before[prefix].isConsecutive() && !reverted[prefix].isConsecutive()
		if leavesGap || !sameValue(want, reverted[prefix].list()) {
			return fmt.Errorf("the items of %s would need other numbers", describeField(name))
		}
	}
	return nil
}

// isConsecutive reports whether the numbers run from 0 or 1 without a gap.
func (n numberedItems) isConsecutive() bool {
	first := 0
	if n[0] == nil {
		first = 1
	}
	for i := range len(n) {
		if n[first+i] == nil {
			return false
		}
	}
	return true
}

func (n numberedItems) list() *node {
	list := &node{kind: kindList}
	for _, number := range slices.Sorted(maps.Keys(n)) {
		list.children = append(list.children, n[number])
	}
	return list
}
