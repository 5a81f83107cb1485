package revert

import (
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/document/internal/listmatch"
	"github.com/conclave-dev/conclave/internal/document/internal/threeway"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// listRevert undoes a revision's change to a list that has changed again since. It works on three versions:
// Before and After the revision, and Current. For example, if the revision turned [a, b] into [a, c], and
// Current is [x, a, c], the result is [x, a, b].
type listRevert struct {
	// fields reverts the content of a single item.
	fields fieldRevert
	path   string
	items  threeway.Versions[[]*tree.Node]
	// afterVsBefore and afterVsCurrent pair the same items in two versions. After is the left side of both, so
	// afterVsCurrent.toRight[i] is the index in Current of After's item i, or threeway.NoMatch.
	afterVsBefore, afterVsCurrent *pairing
	// unmoved marks the items of After that the revision neither added nor moved.
	unmoved []bool
	// kept has the reverted form of each item of Current, or nil if the revert removes or moves the item.
	kept []*tree.Node
	// restored has, by index in Before, the items that return to their old position, and nil for the others.
	restored []*tree.Node
}

// revertList returns the reverted list at path, or an error if a later change conflicts.
func (f fieldRevert) revertList(path string, v threeway.Versions[*tree.Node]) (*tree.Node, error) {
	before := v.Before.Children
	after := v.After.Children
	current := v.Current.Children
	l := &listRevert{
		fields:         f,
		path:           path,
		items:          threeway.Versions[[]*tree.Node]{Before: before, After: after, Current: current},
		afterVsBefore:  pairItems(after, before),
		afterVsCurrent: pairItems(after, current),
		kept:           slices.Clone(current),
		restored:       make([]*tree.Node, len(before)),
	}
	if l.afterVsBefore.reorders() && l.afterVsCurrent.reorders() {
		return nil, fmt.Errorf("the order of %s changed again", describeField(path))
	}
	// The longest sequence of items that kept their order counts as unmoved.
	l.unmoved = listmatch.InOrder(l.afterVsBefore.toRight)
	hasNewItems, err := l.restoreRemoved()
	if err != nil {
		return nil, err
	}
	for i := range after {
		if err := l.revertItem(i, hasNewItems); err != nil {
			return nil, err
		}
	}
	return withChildren(v.Current, l.arrange()), nil
}

// restoreRemoved restores the items that the revision removed, unless a later change has added them again. It
// reports whether Current has new items, which neither Before nor After has.
func (l *listRevert) restoreRemoved() (hasNewItems bool, err error) {
	// removed has indexes of Before, and added has indexes of Current. An item in both was added again.
	removed := unpaired(l.afterVsBefore.toLeft)
	added := unpaired(l.afterVsCurrent.toLeft)
	readded := pairItems(pick(l.items.Before, removed), pick(l.items.Current, added))
	for i, beforeIndex := range removed {
		item := l.items.Before[beforeIndex]
		if readded.toRight[i] == threeway.NoMatch {
			l.restored[beforeIndex] = item
			continue
		}
		currentIndex := added[readded.toRight[i]]
		if !sameValue(item, l.items.Current[currentIndex]) {
			return false, changedSince(l.itemPath(currentIndex))
		}
	}
	return slices.Contains(readded.toLeft, threeway.NoMatch), nil
}

// revertItem undoes the revision's change to item i of After, and records the result in kept or restored.
func (l *listRevert) revertItem(i int, hasNewItems bool) error {
	beforeIndex := l.afterVsBefore.toRight[i]
	currentIndex := l.afterVsCurrent.toRight[i]
	addedByRevision := beforeIndex == threeway.NoMatch
	item := threeway.Versions[*tree.Node]{After: l.items.After[i]}
	if !addedByRevision {
		item.Before = l.items.Before[beforeIndex]
	}

	if l.unmoved[i] && sameValue(item.Before, item.After) {
		return nil // The revision didn't touch the item.
	}
	if l.afterVsCurrent.ambiguous[i] {
		return ambiguousItem(l.path) // The item can't be distinguished from its duplicates.
	}
	if currentIndex == threeway.NoMatch {
		if hasNewItems {
			// The item seems to be gone, but one of Current's new items might be its edited form.
			return ambiguousItem(l.path)
		}
		if addedByRevision && !l.removedAny() {
			return nil // A later change removed what the revision added.
		}
		return fmt.Errorf("the revision changed an item of %s that was removed since", describeField(l.path))
	}

	item.Current = l.items.Current[currentIndex]
	reverted, err := l.fields.revertValue(l.itemPath(currentIndex), item)
	if err != nil {
		return err
	}
	switch {
	case l.unmoved[i]:
		l.kept[currentIndex] = reverted
	case addedByRevision:
		l.kept[currentIndex] = nil
	default:
		// The revision moved the item, so it returns to its old position.
		l.kept[currentIndex] = nil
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
func (l *listRevert) arrange() (items []*tree.Node) {
	inGap := l.placeRestored()
	for i, item := range l.kept {
		items = append(items, inGap[i]...)
		if item != nil {
			items = append(items, item)
		}
	}
	return append(items, inGap[len(l.kept)]...)
}

// placeRestored returns, at index i, the restored items that go before item i of Current. One more element holds
// those that go at the end.
func (l *listRevert) placeRestored() [][]*tree.Node {
	firstGap, lastGap := l.gaps()
	inGap := make([][]*tree.Node, len(l.kept)+1)
	// Walk through Before. gapInAfter follows along: it counts the items of After that precede this position.
	gapInAfter := 0
	for beforeIndex, item := range l.restored {
		afterIndex := l.afterVsBefore.toLeft[beforeIndex]
		if afterIndex != threeway.NoMatch && l.unmoved[afterIndex] {
			gapInAfter = afterIndex + 1
		}
		if item == nil {
			continue
		}

		var gapInCurrent int
		switch {
		case gapInAfter < len(l.unmoved) && !l.unmoved[gapInAfter]:
			// The revision put another item at this position. The restored item takes that item's place.
			gapInAfter++
			gapInCurrent = firstGap[gapInAfter]
		case l.fields.laterFirst:
			gapInCurrent = lastGap[gapInAfter] // after any items that were added here since
		default:
			gapInCurrent = firstGap[gapInAfter] // before them
		}
		inGap[gapInCurrent] = append(inGap[gapInCurrent], item)
	}
	return inGap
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

func pick(items []*tree.Node, positions []int) []*tree.Node {
	picked := make([]*tree.Node, len(positions))
	for i, at := range positions {
		picked[i] = items[at]
	}
	return picked
}
